name: consul-consumer
description: An application whose pods register with the Consul cluster of another stack
runtime:
  name: python
  options:
    # In a repository of your own, use a virtualenv with pulumi and pulumi-kubernetes.
    virtualenv: ../../.venv
# Compare with the objects in Kubernetes, not with the state: somebody may have created the Kubernetes cluster again.
options:
  refresh: always
config:
  consulStack:
    type: string
    description: The Consul cluster's stack, <organization>/<project>/<stack>
  namespace:
    type: string
    description: The namespace that this stack creates; one of the Consul stack's clientNamespaces
    default: web
  replicas:
    type: integer
    description: The number of the application's pods
    default: 3
  image:
    type: string
    description: The application's image; it must contain BusyBox, whose httpd is the application
    default: busybox:1.37.0
