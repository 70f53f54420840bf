package main

import (
	"example.com/pulumi-consul-cluster/sdk/go/consulcluster"
	"github.com/pulumi/pulumi/sdk/v3/go/pulumi"
)

func main() {
	pulumi.Run(func(ctx *pulumi.Context) error {
		consul, err := consulcluster.NewConsulCluster(ctx, "consul", &consulcluster.ConsulClusterArgs{
			Environment:      pulumi.String("development"),
			StorageClass:     pulumi.String("standard"),
			ClientNamespaces: pulumi.ToStringArray([]string{"web"}),
			ServiceTokens:    pulumi.ToStringArray([]string{"web"}),
			AccessTokens: consulcluster.AccessTokenMap{
				"worker": consulcluster.AccessTokenArgs{Keys: pulumi.StringMap{"worker/": pulumi.String("write")}, Sessions: pulumi.String("write")},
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
