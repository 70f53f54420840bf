name: consul-cluster
description: A HashiCorp Consul cluster on Kubernetes
requiredPulumiVersion: ">=3.259.0"
runtime:
  name: python
  options:
    virtualenv: .venv
# Compare with what really runs, so that an update sees what others changed, and what an interrupted update left behind.
options:
  refresh: always
# generated: settings
# Do not edit: `make docs` writes this block from the settings; docs/reference/settings.md says more.
# Only strings have a type here. The engine checks types before the program runs, and its error does not name the value.
config:
  environment:
    type: string
    description: 'The profile: production enforces redundancy, ACLs and protection against deletion'
    default: ''
  namespace:
    type: string
    description: The cluster's namespace
    default: consul
  createNamespace:
    description: Whether the stack creates the namespace. If false, it must exist, and may contain other objects; the stack then creates no namespace for an add-on either
    default: true
  lockEnabled:
    description: Whether Kubernetes refuses the destroy of another stack, and in production the deletion of the data. Turn it off if somebody who updates the stack may not manage admission policies
    default: true
  datacenter:
    type: string
    description: The name of the Consul datacenter
    default: dc1
  domain:
    type: string
    description: The DNS domain that Consul serves
    default: consul
  clusterDomain:
    type: string
    description: The DNS domain of the Kubernetes cluster. The agents' certificates contain the names of their Services with and without it
    default: cluster.local
  image:
    type: string
    description: The Consul image
    default: ''
  serverReplicas:
    description: The number of servers
    default: 3
  serverResources:
    description: A server's resource requests and limits, which replace the default as a whole
    default: ''
  storageSize:
    type: string
    description: The size of a server's volume
    default: 10Gi
  storageClass:
    type: string
    description: 'The StorageClass of the servers'' volumes. Without it and without storageNodes, a development stack chooses once: nodes with the label consul-cluster/local-disk=true, or else the default StorageClass'
    default: ''
  storageNodes:
    description: 'The nodes whose disks hold the servers'' data: the first for consul-0, the second for consul-1, …'
    default: []
  storagePath:
    type: string
    description: The directory below which the data lies on each of storageNodes
    default: /mnt/disks/local
  allowDegraded:
    description: Whether an update may restart or remove servers of a degraded cluster. Set it for one update only, to repair the cluster
    default: false
  clientReplicas:
    description: The number of clients
    default: 3
  clientKind:
    type: string
    description: How Kubernetes runs the clients. A StatefulSet runs `clientReplicas` of them. A DaemonSet runs one on every node, and ignores `clientReplicas`
    default: StatefulSet
  clientMaxUnavailable:
    type: string
    description: How many clients a rolling update restarts at a time. For a StatefulSet, values other than 1 need Kubernetes 1.37, or its feature gate MaxUnavailableStatefulSet
    default: '1'
  clientMinReadySeconds:
    description: How long a client must be ready before a rolling update restarts the next one. Set it if programs register themselves, and need time to do so again after their client has restarted
    default: 0
  clientResources:
    description: A client's resource requests and limits, which replace the default as a whole
    default: ''
  caValidityHours:
    description: 'The validity of the CA certificate, in hours (default: 10 years)'
    default: 87600
  certificateValidityHours:
    description: 'The validity of the agents'' certificates, in hours (default: 1 year)'
    default: 8760
  certificateRenewalHours:
    description: 'How many hours before a certificate expires its renewal is overdue, and alerts fire (default: 30 days). An update renews it in these hours, and in the whole second half of its validity'
    default: 720
  serverDnsNames:
    description: Further names in the servers' certificate, such as those that external-dns publishes
    default: []
  caKeys:
    description: The generations of the CA's key. The first one signs certificates; agents trust the CA of each
    default:
    - 1
  caCertificates:
    description: CA certificates of your own, by generation in caKeys. The program makes the CAs of the other generations
    default: {}
  caPrivateKeys:
    description: The private keys of caCertificates, by generation in caKeys
    default: {}
  caIssuers:
    description: The ClusterIssuers of cert-manager that sign for the CAs in caCertificates, by generation in caKeys
    default: {}
  certificateKeys:
    description: The generation of the private keys of the agents' certificates
    default:
    - 1
  gossipKeys:
    description: The generations of the gossip key. Agents encrypt with the first one, and accept messages with each
    default:
    - 1
  managementKeys:
    description: The generations of the management token, the one in use first. The tokens of all listed generations are valid
    default:
    - 1
  agentKeys:
    description: The generations of the tokens of agents, DNS, Jobs and the pods of add-ons, the one in use first. The tokens of all listed generations are valid
    default:
    - 1
  metricsKeys:
    description: The generations of the metrics token, the one in use first. The tokens of all listed generations are valid
    default:
    - 1
  serviceKeys:
    description: The generations of the tokens for other projects, such as serviceTokens, accessTokens and outsideAgents, the one in use first. The tokens of all listed generations are valid
    default:
    - 1
  snapshotKey:
    description: The generation of the password that encrypts the snapshots
    default: 1
  aclEnabled:
    description: Whether Consul's ACLs deny what no token allows
    default: true
  clientNamespaces:
    description: The namespaces whose pods may connect to the clients and query Consul's DNS
    default: []
  serviceTokens:
    description: 'The services of other projects: each gets a token that may register it. If a service has several entries, such as `web/2` and `web`, the output has the token of the first one'
    default: []
  serviceLogins:
    description: The Kubernetes ServiceAccounts of other projects whose pods may log in to Consul. They get a token that may register the service with the name of the ServiceAccount. Only the listed namespaces may use this name, also for a Service
    default: []
  accessTokens:
    description: The tokens of other programs, by name, each with its rules, and with the ServiceAccounts whose pods may log in for a token with these rules
    default: {}
  dnsAddresses:
    description: The addresses at which the cluster's pods may reach port 53, besides the pods in kube-system and 169.254.20.10. Without them, the pods may reach this port at any address
    default: []
  nodeAddresses:
    description: The nodes' addresses. Set them if the ingress controller, Prometheus or a DNS cache uses the host network. Every program in the host network can then connect to the ports that are open to them
    default: []
  checkAddresses:
    description: The addresses outside clientNamespaces whose health the clients may check, at any port
    default: []
  serverAddresses:
    description: 'The addresses at which agents outside Kubernetes reach the servers: the first for consul-0, the second for consul-1, … A load balancer assigns them, and the servers advertise them'
    default: []
  outsideAgents:
    description: The clients outside Kubernetes that may join the cluster, with their addresses
    default: {}
  ingressEnabled:
    description: Whether an Ingress, or with uiGateway an HTTPRoute, exposes the web UI outside Kubernetes
    default: false
  ingressHost:
    type: string
    description: The host name of the Ingress or the HTTPRoute
    default: ''
  ingressPort:
    description: The port at which browsers reach the ingress controller over HTTPS, for the output uiUrl
    default: 443
  ingressClass:
    type: string
    description: The IngressClass of the Ingress; empty for the default class
    default: ''
  ingressAnnotations:
    description: Annotations for the ingress controller
    default: {}
  ingressNamespace:
    type: string
    description: The namespace of the ingress controller's pods, which may connect to the servers' HTTPS port
    default: ''
  ingressTlsSecret:
    type: string
    description: The TLS Secret of the Ingress; empty for a certificate signed by the cluster's own CA
    default: ''
  ingressAwait:
    description: Whether an update waits, at most 10 minutes, until the ingress controller reports an address
    default: false
  uiGateway:
    type: string
    description: The Gateway of Kubernetes' Gateway API through which an HTTPRoute exposes the web UI, instead of an Ingress. ingressHost, ingressPort and ingressNamespace then describe this Gateway
    default: ''
  uiServiceType:
    type: string
    description: The type of the web UI's Service. With NodePort or LoadBalancer, anybody may connect to the servers' HTTPS port
    default: ClusterIP
  priority:
    description: The priority of the cluster's pods. The stack creates a PriorityClass with this value
    default: 0
  priorityClass:
    type: string
    description: The PriorityClass of the agents' pods; empty for the default class
    default: ''
  zoneSpread:
    type: string
    description: Whether an even spread over zones is preferred or required. If it is required, a pod that would break it stays Pending
    default: preferred
  nodeSelector:
    description: Labels that a node must have to run agents
    default: {}
  tolerations:
    description: Node taints that the agents' pods tolerate
    default: []
  openshift:
    description: Whether the cluster runs on OpenShift, which assigns the pods' user and group
    default: false
  imagePullSecrets:
    description: The Secrets with the credentials for the image registries
    default: []
  extraMetadata:
    description: Additional labels and annotations for pods, Services and ServiceAccounts
    default:
      pods:
        labels: {}
        annotations: {}
      services:
        labels: {}
        annotations: {}
      serviceAccounts:
        labels: {}
        annotations: {}
  serviceMetadata:
    description: Additional labels and annotations for single Services. They take precedence over extraMetadata
    default: {}
  extraEnvironment:
    description: Additional environment variables for the agents
    default: {}
  extraVolumes:
    description: Secrets and ConfigMaps to mount in the agents and their sidecars
    default: []
  sidecars:
    description: Additional containers in each agent's pod. They share its network, and mount extraVolumes
    default: []
  raftMultiplier:
    description: The factor by which Raft's timeouts are scaled (Consul's performance.raft_multiplier)
    default: 1
  logLevel:
    type: string
    description: The agents' log level
    default: info
  logJson:
    description: Whether the agents log in JSON
    default: false
  recursors:
    description: The DNS servers that the agents ask for names outside Consul's domain
    default: []
  metricsSinks:
    description: Servers to which the agents send metrics, in addition to the Prometheus endpoint
    default: {}
  uiMetricsUrl:
    type: string
    description: The URL of the Prometheus server whose service metrics the web UI shows
    default: ''
  maxValueSize:
    type: string
    description: The largest value that agents accept in the key-value store. Large values slow down all writes
    default: 512Ki
  serverConfig:
    description: Additional keys for the servers' configuration file
    default: {}
  clientConfig:
    description: Additional keys for the clients' configuration file
    default: {}
  registerPods:
    description: Whether pods in `clientNamespaces` with the annotation `consul-cluster/port` become instances of the service with the name of their ServiceAccount. Needs Kubernetes 1.36
    default: false
  registrationResources:
    description: The resource requests and limits of the sidecar that registers a pod, which replace the default as a whole. Set them if a LimitRange refuses the default
    default:
      requests:
        cpu: 20m
        memory: 16Mi
      limits:
        cpu: 500m
        memory: 64Mi
  registerServices:
    description: Whether the endpoints of Services in `clientNamespaces` with the annotation `consul-cluster/service` become instances in Consul
    default: false
  validateServices:
    description: Whether, with `registerServices`, Kubernetes refuses a Service with a wrong annotation
    default: true
  serviceNamespaceSuffix:
    description: Whether a Service is registered as `NAME-NAMESPACE`, unless its annotation gives it a name
    default: false
  externalServices:
    description: Services outside Kubernetes, with the addresses of their instances. Their names are reserved. Nobody checks their health
    default: {}
  chartNamespace:
    type: string
    description: The namespace of HashiCorp's Helm chart, for the Gateway API. Its pods may connect to the servers, and it gets a Secret with the CA certificate and a token that may change ACLs, which `serviceKeys` rotates
    default: ''
  meshNamespaces:
    description: The namespaces whose pods may join the service mesh by the annotation `consul-cluster/mesh`. Each is created if it is missing and `createNamespace` is true, and gets a NetworkPolicy that closes such pods except for their Envoy
    default: []
  allowOpenMesh:
    description: Whether the mesh may run although the network plug-in ignores NetworkPolicies. Any pod can then bypass the intentions
    default: false
  connectNativeApi:
    type: string
    description: Whether agents serve `/v1/agent/connect/`, where Connect-native programs get their certificates. Before version 2.1, Consul gives the mesh's private keys to anybody there, so `auto` closes it for these versions, and for `outsideAgents`, whose version is unknown
    default: auto
  envoyImage:
    type: string
    description: The image of the Envoy in the pods of the mesh
    default: ''
  envoyResources:
    description: Envoy's resource requests and limits, which replace the default as a whole. Envoy has a worker thread for each core of the limit, or two without one
    default:
      requests:
        cpu: 50m
        memory: 48Mi
      limits:
        cpu: '1'
        memory: 256Mi
  envoyReconnectSeconds:
    description: The time over which the Envoys of a lost or restarted server connect to the other servers. Set it to 2 for every 100 pods in the mesh. A deleted pod keeps serving for this time plus 6 s, but for at most half of its grace period
    default: 1
  intentions:
    description: Which services may connect to a service through the mesh. All other traffic is denied
    default: {}
  configEntries:
    description: Consul's config entries, such as service defaults, resolvers, splitters and routers
    default: []
  meshAccessLogs:
    description: Whether the mesh's proxies log each connection or request
    default: false
  monitoring:
    type: string
    description: How Prometheus finds the agents' metrics and alerts
    default: none
  monitoringNamespace:
    type: string
    description: The namespace of Prometheus' pods, which may connect to the agents' HTTPS port
    default: ''
  teamRules:
    description: Whether ConfigMaps with the label `consul-cluster/rules` in `meshNamespaces` carry intentions and other config entries, for the services that `serviceLogins` reserves for their namespace
    default: false
  syncImage:
    type: string
    description: The image in which the syncs run. Only a cluster with `registerServices`, `externalServices` or `meshNamespaces` pulls it
    default: python:3.14.8-slim
  peers:
    description: The other Consul clusters with which this one shares services, by their names in DNS. `consul-cluster peer` then connects the two
    default: {}
  failover:
    description: 'The peers that answer for a service if it has no healthy instance here: for `NAME.query.consul`, and in the mesh'
    default: {}
  peerSilenceSeconds:
    description: After how many seconds without a connection to a peer its instances count as unhealthy here. With 0, they keep their last status
    default: 0
  apiGateways:
    description: The gateways that route traffic from outside into the mesh. Each gets the intentions for its routes
    default: {}
  terminatingGateway:
    description: The services outside the mesh that its pods may connect to, through a gateway that checks intentions
    default: {}
  meshGatewayAddress:
    type: string
    description: The address of a load balancer in front of the mesh gateway. The meshes of peers then need no route to pods here
    default: ''
  gatewayPods:
    description: The number and the size of each gateway's pods, and how slowly a rollout replaces them
    default: {}
  clusterDns:
    type: string
    description: 'Who makes Kubernetes'' DNS forward Consul''s names, so that every pod resolves them: the stack (coredns; coredns-custom on AKS and k3s), you (manual), or nobody (none)'
    default: none
  snapshotSchedule:
    type: string
    description: The schedule for snapshots of all data; empty turns them off
    default: ''
  snapshotTestSchedule:
    type: string
    description: The schedule for tests, which restore the last snapshot in a temporary Consul server
    default: 30 3 * * *
  snapshotMaxAgeHours:
    description: The maximum age of the last tested snapshot, in hours. An alert fires later, and the test refuses older snapshots
    default: 48
  snapshotsKept:
    description: How many of the latest snapshots are kept, in addition to 7 daily ones, 8 weekly ones, and those before the last 3 changes of image
    default: 30
  snapshotClaim:
    type: string
    description: The PersistentVolumeClaim for the snapshots, which you create
    default: ''
  snapshotUrl:
    type: string
    description: The S3-compatible bucket for the snapshots, which you create
    default: ''
  snapshotCredentials:
    type: string
    description: The Secret with the credentials for snapshotUrl
    default: ''
  snapshotImage:
    type: string
    description: The image with the program restic, which encrypts and stores the snapshots
    default: restic/restic:0.18.1
  vaultCa:
    description: 'The Vault that signs the certificates of the service mesh instead of Consul''s built-in CA. The servers log in with their ServiceAccount. `enabled: false` moves the mesh back to the built-in CA'
    default:
      address: ''
      role: ''
      rootPkiPath: ''
      intermediatePkiPath: ''
      authPath: kubernetes
      caCertificate: ''
      enabled: true
# end
  # Take over objects that exist: what an interrupted update has created, and what `pulumi destroy` keeps.
  kubernetes:upsertExistingObjects:
    value: true
  # Replace no object because of a new kubeconfig. The program itself refuses one for another Kubernetes cluster.
  kubernetes:clusterIdentifier:
    value: consul-cluster
