// Package envoyextensions refuses every Envoy extension, so that none is accepted and then ignored.
package envoyextensions

import "errors"

func ValidateExtensions[T any](given []T) error {
	if len(given) > 0 {
		return errors.New("this build of Consul has no Envoy extensions: use the official image, or set CONSUL_BINARY")
	}
	return nil
}
