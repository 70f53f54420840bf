# A bookshop of four services at one port, as input for `consul-cluster convert`: docs/how-to/convert.md
apiVersion: v1
kind: ConfigMap
metadata: { name: bookshop }
data:
  # Each service answers with $ANSWER, followed by the answers of the URLs in $CALLS.
  HANDLER: |
    read -r _ path _ || exit
    while read -r header && [ ${#header} -gt 1 ]; do :; done
    body=$ANSWER
    [ "$path" = /ready ] || for url in $CALLS; do body="$body $(curl -sS --max-time 5 "$url" 2>&1)"; done
    printf 'HTTP/1.1 200 OK\r\nContent-Length: %s\r\nConnection: close\r\n\r\n%s\n' $((${#body} + 1)) "$body"
---
# The page of a book shows its details and its reviews.
apiVersion: v1
kind: Service
metadata: { name: page }
spec:
  selector: { app: page }
  ports: [{ name: http, port: 9080 }]
---
apiVersion: v1
kind: ServiceAccount
metadata: { name: page }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: page }
spec:
  selector: { matchLabels: { app: page } }
  template:
    metadata:
      labels: { app: page }
      annotations:
        consul.hashicorp.com/connect-inject: "true" # it calls others by their Services
    spec:
      serviceAccountName: page
      securityContext: { runAsNonRoot: true, runAsUser: 10200 }
      containers:
        - name: page
          image: hashicorp/consul:1.22.7
          command: [sh, -c, 'trap "exit 0" TERM; nc -ll -p 9080 -e sh -c "$HANDLER" & wait']
          envFrom: [{ configMapRef: { name: bookshop } }]
          env:
            - { name: ANSWER, value: page }
            - { name: CALLS, value: "http://details:9080 http://reviews:9080" }
          ports: [{ containerPort: 9080 }]
          readinessProbe: { httpGet: { path: /ready, port: 9080 }, periodSeconds: 2, timeoutSeconds: 3 }
---
# Author, year and price.
apiVersion: v1
kind: Service
metadata: { name: details }
spec:
  selector: { app: details }
  ports: [{ name: http, port: 9080 }]
---
apiVersion: v1
kind: ServiceAccount
metadata: { name: details }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: details }
spec:
  selector: { matchLabels: { app: details } }
  template:
    metadata:
      labels: { app: details }
      annotations:
        consul.hashicorp.com/connect-inject: "true"
    spec:
      serviceAccountName: details
      securityContext: { runAsNonRoot: true, runAsUser: 10200 }
      containers:
        - name: details
          image: hashicorp/consul:1.22.7
          command: [sh, -c, 'trap "exit 0" TERM; nc -ll -p 9080 -e sh -c "$HANDLER" & wait']
          envFrom: [{ configMapRef: { name: bookshop } }]
          env:
            - { name: ANSWER, value: details }
          ports: [{ containerPort: 9080 }]
          readinessProbe: { httpGet: { path: /ready, port: 9080 }, periodSeconds: 2, timeoutSeconds: 3 }
---
# Two versions run side by side.
apiVersion: v1
kind: Service
metadata: { name: reviews }
spec:
  selector: { app: reviews }
  ports: [{ name: http, port: 9080 }]
---
apiVersion: v1
kind: ServiceAccount
metadata: { name: reviews }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: reviews-v1 }
spec:
  selector: { matchLabels: { app: reviews, version: v1 } }
  template:
    metadata:
      labels: { app: reviews, version: v1 }
      annotations:
        consul.hashicorp.com/connect-inject: "true" # it calls others by their Services
        consul.hashicorp.com/service-meta-version: v1
    spec:
      serviceAccountName: reviews
      securityContext: { runAsNonRoot: true, runAsUser: 10200 }
      containers:
        - name: reviews
          image: hashicorp/consul:1.22.7
          command: [sh, -c, 'trap "exit 0" TERM; nc -ll -p 9080 -e sh -c "$HANDLER" & wait']
          envFrom: [{ configMapRef: { name: bookshop } }]
          env:
            - { name: ANSWER, value: reviews-v1 }
            - { name: CALLS, value: "http://ratings:9080" }
          ports: [{ containerPort: 9080 }]
          readinessProbe: { httpGet: { path: /ready, port: 9080 }, periodSeconds: 2, timeoutSeconds: 3 }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: reviews-v2 }
spec:
  selector: { matchLabels: { app: reviews, version: v2 } }
  template:
    metadata:
      labels: { app: reviews, version: v2 }
      annotations:
        consul.hashicorp.com/connect-inject: "true" # it calls others by their Services
        consul.hashicorp.com/service-meta-version: v2
    spec:
      serviceAccountName: reviews
      securityContext: { runAsNonRoot: true, runAsUser: 10200 }
      containers:
        - name: reviews
          image: hashicorp/consul:1.22.7
          command: [sh, -c, 'trap "exit 0" TERM; nc -ll -p 9080 -e sh -c "$HANDLER" & wait']
          envFrom: [{ configMapRef: { name: bookshop } }]
          env:
            - { name: ANSWER, value: reviews-v2 }
            - { name: CALLS, value: "http://ratings:9080" }
          ports: [{ containerPort: 9080 }]
          readinessProbe: { httpGet: { path: /ready, port: 9080 }, periodSeconds: 2, timeoutSeconds: 3 }
---
# The stars of a review.
apiVersion: v1
kind: Service
metadata: { name: ratings }
spec:
  selector: { app: ratings }
  ports: [{ name: http, port: 9080 }]
---
apiVersion: v1
kind: ServiceAccount
metadata: { name: ratings }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: ratings }
spec:
  selector: { matchLabels: { app: ratings } }
  template:
    metadata:
      labels: { app: ratings }
      annotations:
        consul.hashicorp.com/connect-inject: "true"
    spec:
      serviceAccountName: ratings
      securityContext: { runAsNonRoot: true, runAsUser: 10200 }
      containers:
        - name: ratings
          image: hashicorp/consul:1.22.7
          command: [sh, -c, 'trap "exit 0" TERM; nc -ll -p 9080 -e sh -c "$HANDLER" & wait']
          envFrom: [{ configMapRef: { name: bookshop } }]
          env:
            - { name: ANSWER, value: ratings }
          ports: [{ containerPort: 9080 }]
          readinessProbe: { httpGet: { path: /ready, port: 9080 }, periodSeconds: 2, timeoutSeconds: 3 }
---
apiVersion: consul.hashicorp.com/v1alpha1
kind: ServiceDefaults
metadata: { name: page }
spec:
  protocol: http
---
apiVersion: consul.hashicorp.com/v1alpha1
kind: ServiceDefaults
metadata: { name: details }
spec:
  protocol: http
---
apiVersion: consul.hashicorp.com/v1alpha1
kind: ServiceDefaults
metadata: { name: reviews }
spec:
  protocol: http
---
apiVersion: consul.hashicorp.com/v1alpha1
kind: ServiceDefaults
metadata: { name: ratings }
spec:
  protocol: http
---
# Only page may call details.
apiVersion: consul.hashicorp.com/v1alpha1
kind: ServiceIntentions
metadata: { name: details }
spec:
  destination: { name: details }
  sources: [{ name: page, action: allow }]
---
# Only page may call reviews.
apiVersion: consul.hashicorp.com/v1alpha1
kind: ServiceIntentions
metadata: { name: reviews }
spec:
  destination: { name: reviews }
  sources: [{ name: page, action: allow }]
---
# Only reviews may call ratings.
apiVersion: consul.hashicorp.com/v1alpha1
kind: ServiceIntentions
metadata: { name: ratings }
spec:
  destination: { name: ratings }
  sources: [{ name: reviews, action: allow }]
---
apiVersion: consul.hashicorp.com/v1alpha1
kind: ServiceResolver
metadata: { name: reviews }
spec:
  subsets:
    v1: { filter: Service.Meta.version == v1 }
    v2: { filter: Service.Meta.version == v2 }
---
# Half of the readers get the second version.
apiVersion: consul.hashicorp.com/v1alpha1
kind: ServiceSplitter
metadata: { name: reviews }
spec:
  splits:
    - { weight: 50, serviceSubset: v1 }
    - { weight: 50, serviceSubset: v2 }
