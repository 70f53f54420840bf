# The functions that say which objects of Kubernetes matter, and which names they may have. sync.sh describes the variables.

def is_registered: .metadata.annotations["consul-cluster/service"] // "false" | trimmed | ascii_downcase != "false";

def may_be_used_in($namespace): . as $name | [env.OWNERS | split(" ")[] | select(endswith("/" + $name))]
    | . == [] or any(. == "\($namespace)/\($name)");

def service_paths: env.NAMESPACES | split(" ")[] | "/api/v1/namespaces/\(.)/services?";

# The input is a list of Services.
def slice_paths: [.items[] | select(is_registered).metadata] | select(. != [])
    | "/apis/discovery.k8s.io/v1/namespaces/\(.[0].namespace)/endpointslices?labelSelector="
        + "kubernetes.io/service-name+in+(\(map(.name) | join(",")))&";
