#!/usr/bin/env bash
# The manual's first steps on the stack $1, whose settings it changes: a write, a rolling update, and a call through the mesh.
# The workflow Tests runs it on kind, after `make up` and in the shell of `make env`.
set -euxo pipefail

consul() { kubectl -n consul exec consul-0 -- consul "$@"; }
stack=${1:?name the stack, such as dev}
token=-token-file=/consul/acl/management-token

[ "$(consul members | grep -c ' alive ')" = 6 ]
consul kv put "$token" hello world

pulumi config set logLevel warn --stack "$stack"
pulumi config set clientNamespaces '["shop"]' --stack "$stack"
pulumi config set registerPods true --stack "$stack"
pulumi config set meshNamespaces '["shop"]' --stack "$stack"
pulumi config set intentions '{"db": ["web"]}' --stack "$stack"
pulumi up --stack "$stack" --yes
[ "$(consul kv get "$token" hello)" = world ]

kubectl -n shop apply -f examples/mesh/shop.yaml
kubectl -n shop rollout status deployments --timeout=5m
kubectl -n shop exec deployment/web -c web -- curl -sS --max-time 5 --retry 5 --retry-all-errors 127.0.0.1:5432 | grep '^db-'
consul-cluster status "$stack"
kubectl -n shop delete -f examples/mesh/shop.yaml
