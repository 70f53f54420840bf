#!/usr/bin/env bash
# The manual's first steps on the stack $1, whose settings it changes: a write, a rolling update, and a call through the mesh.
# If the stack sets an image of Consul, also an upgrade to the default.
# The workflow Tests runs it on kind, after `make up` and in the shell of `make env`.
set -euxo pipefail

consul() { kubectl -n consul exec consul-0 -- consul "$@"; }
# web reaches db, and no client gives a caller without a token the private key of db.
check_mesh() {
    kubectl -n shop exec deployment/web -c web -- curl -sS --max-time 5 --retry 5 --retry-all-errors 127.0.0.1:5432 | grep '^db-'
    for client in consul-client-{0..2}; do
        [ "$(kubectl -n consul exec "$client" -- \
            curl -sS --output /dev/null --write-out '%{http_code}' 127.0.0.1:8500/v1/agent/connect/ca/leaf/db)" = 403 ]
    done
}
stack=${1:?name the stack, such as dev}
token=-token-file=/consul/acl/management-token

[ "$(consul members | grep -c ' alive ')" = 6 ]
consul kv put "$token" hello world

pulumi config set logLevel warn --stack "$stack"
pulumi config set maxValueSize 1Mi --stack "$stack"
pulumi config set clientNamespaces '["shop"]' --stack "$stack"
pulumi config set registerPods true --stack "$stack"
pulumi config set meshNamespaces '["shop"]' --stack "$stack"
pulumi config set intentions '{"db": ["web"]}' --stack "$stack"
pulumi up --stack "$stack" --yes
[ "$(consul kv get "$token" hello)" = world ]

kubectl -n shop apply -f examples/mesh/shop.yaml
kubectl -n shop rollout status deployments --timeout=5m
check_mesh
if grep -q ":image:" "Pulumi.$stack.yaml"; then
    pulumi config rm image --stack "$stack"
    pulumi up --stack "$stack" --yes
    [ "$(consul kv get "$token" hello)" = world ]
    kubectl -n shop rollout restart deployments
    kubectl -n shop rollout status deployments --timeout=5m
    check_mesh
fi
consul-cluster status "$stack"
kubectl -n shop delete -f examples/mesh/shop.yaml
