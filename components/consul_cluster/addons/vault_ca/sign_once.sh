# A function that has the leader sign a certificate of the mesh, and discards it. It uses gRPC, because agents may refuse the HTTP route.
# The messages are those of proto-public/pbconnectca/ca.proto in Consul's source.

# A request for spiffe://any.consul/agent/client/dc/any/id/consul-cluster-check, whose key was not kept. Consul accepts the request of
# an agent with any trust domain.
CSR='-----BEGIN CERTIFICATE REQUEST-----
MIIBGjCBwgIBADAAMFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAE0+Q7AVT46fRv
svvltoyATM1upId4zETAO56O/yCM07P5a5X0zumkPVmOM96TLWFc1CbjfRHqKUrH
ZLZI2D4YzqBgMF4GCSqGSIb3DQEJDjFRME8wTQYDVR0RAQH/BEMwQYY/c3BpZmZl
Oi8vYW55LmNvbnN1bC9hZ2VudC9jbGllbnQvZGMvYW55L2lkL2NvbnN1bC1jbHVz
dGVyLWNoZWNrMAoGCCqGSM49BAMCA0cAMEQCIHzg+/RN8AnAQd1bQS1VUhyjxDPo
BvM9bz8QCCdeALrvAiArp92SABNccvYyfxgl2KVkEHOV6RUBwrck199xsplziA==
-----END CERTIFICATE REQUEST-----'

# `sign_once URL`: fail with the leader's reason, in one line.
sign_once() {
    local size=${#CSR} start said
    # gRPC's flag and length, and then protobuf's field 1, whose length needs two groups of seven bits.
    start=$(printf '\\%03o' 0 0 0 $(((size + 3) / 256)) $(((size + 3) % 256)) 10 $((size % 128 + 128)) $((size / 128)))
    # shellcheck disable=SC2059 # The format has the bytes.
    said=$(printf "$start%s" "$CSR" | request "$1/hashicorp.consul.connectca.ConnectCAService/Sign" --max-time 20 \
        --header 'Content-Type: application/grpc' --data-binary @/dev/fd/3 --dump-header - --output /dev/null 2>&1 | tr -d '\r')
    ! echo "$said" | grep -qx 'grpc-status: 0' || return 0
    said=$(one_line "$(echo "$said" | grep -e ^grpc-message: -e ^curl: | sed 's/^grpc-message: //; s/%0[9A]/ /g')")
    fail "${said:-no answer}"
}
