package main

import (
	"example.com/pulumi-consul-cluster/sdk/go/consulcluster"
	"github.com/pulumi/pulumi/sdk/v3/go/pulumi"
)

func main() {
	pulumi.Run(func(ctx *pulumi.Context) error {
		consul, err := consulcluster.NewConsulCluster(ctx, "consul", &consulcluster.ConsulClusterArgs{
			Environment:      "development",
			StorageClass:     pulumi.StringRef("standard"),
			ClientNamespaces: []string{"web"},
			ServiceTokens:    []string{"web"},
			AccessTokens: map[string]consulcluster.AccessTokenInput{
				"worker": consulcluster.AccessTokenArgs{Keys: map[string]string{"worker/": "write"}, Sessions: "write"},
			},
		})
		if err != nil {
			return err
		}
		ctx.Export("clientAddress", consul.ClientAddress)
		ctx.Export("webToken", consul.ServiceTokens.MapIndex(pulumi.String("web"))) // a secret, as the output is
		return nil
	})
}
