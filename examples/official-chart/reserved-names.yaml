# The chart's programs log in to Consul by the names of their ServiceAccounts, whatever the namespace. This policy keeps these
# names to the chart's namespace. It needs Kubernetes 1.30. See docs/how-to/addons/official-chart.md.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: { name: consul-gateways-reserved-names }
spec:
  matchConstraints:
    namespaceSelector:
      matchExpressions:
        - { key: kubernetes.io/metadata.name, operator: NotIn, values: [consul-gateways] } # the stack's `chartNamespace`
    resourceRules:
      - { apiGroups: [""], apiVersions: [v1], resources: [serviceaccounts], operations: [CREATE, UPDATE] }
  validations:
    # For Consul, this annotation replaces the name. The prefix is `global.name` in values.yaml.
    - expression: >-
        [string(object.metadata.name), string(object.metadata.?annotations[?'consul.hashicorp.com/service-name'].orValue(''))]
        .all(name, !name.startsWith('consul-gateways-'))
      message: names that begin with consul-gateways- are reserved for Consul's chart; choose another name
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: { name: consul-gateways-reserved-names }
spec:
  policyName: consul-gateways-reserved-names
  validationActions: [Deny]
