// Print the records that external-dns wants to publish, as JSON. This is external-dns with its flags and its sources,
// but without its providers: the SDKs of about 25 DNS services would take longer to compile than everything else.
package main

import (
	"context"
	"encoding/json"
	"log"
	"os"

	"sigs.k8s.io/external-dns/pkg/apis/externaldns"
	"sigs.k8s.io/external-dns/source"
	"sigs.k8s.io/external-dns/source/annotations"
	"sigs.k8s.io/external-dns/source/wrappers"
)

func main() {
	flags := externaldns.NewConfig()
	check(flags.ParseFlags(os.Args[1:]))
	annotations.SetAnnotationPrefix(flags.AnnotationPrefix)
	config, err := source.NewSourceConfig(flags)
	check(err)
	sources, err := wrappers.Build(context.Background(), config)
	check(err)
	records, err := sources.Endpoints(context.Background())
	check(err)
	check(json.NewEncoder(os.Stdout).Encode(records))
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
