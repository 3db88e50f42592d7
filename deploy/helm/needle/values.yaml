# docs/kubernetes.md explains how to install the chart.

image:
  # Required. No image is published: build deploy/Dockerfile, and push it to your registry.
  repository: ""
  # By default the appVersion of the chart. A digest may follow: 0.4.0@sha256:...
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# `single` is one pod with a volume. `cluster` is three roles over an object store and PostgreSQL.
mode: single

# How long records are kept, such as 30d. The units are w, d, h, m (minutes) and s.
# By default forever.
retention: ""
# The address under which people reach the UI, such as https://needle.example.
externalUrl: ""
# What is replaced before a record is stored: any of email, card, secret.
redact: []
# Any other settings, as the text of a settings file (docs/settings.md). It is kept in a Secret.
settings: ""
# Or a Secret of your own with that file, for example if it has the address of a webhook. Restart the
# pods after you change it.
settingsSecret: { name: "", key: needle.toml }
# Alert rules on your records, as the text of a rule file (docs/alerts.md).
alertRules: ""

tokens:
  # A Secret with the keys admin, ingest and read, and in a cluster peer. Each is a random text of
  # at least 32 characters. By default the chart generates one.
  existingSecret: ""

tls:
  # Turn it off only if a service mesh or the network encrypts. Tokens are required either way.
  enabled: true
  # A Secret with tls.crt, tls.key and ca.crt. By default the chart generates a CA and a certificate.
  existingSecret: ""
  # Further host names of the generated certificate.
  extraNames: []

# Sign-in by OpenID Connect (docs/access.md). It needs all of these, and externalUrl.
oidc:
  issuer: ""
  clientId: ""
  clientSecret: { name: "", key: client-secret }
  # For example: [{ name: payments-team, roles: [payments] }], with the role in `settings`.
  groups: []

# `single` and each role of `cluster` also take nodeSelector, tolerations and affinity.
# needle derives the sizes of its buffers from the memory limit.
single:
  resources:
    requests: { cpu: 500m, memory: 2Gi }
    limits: { memory: 2Gi }
  # Beyond this size the oldest records are deleted, such as 40GiB. Without it, a full volume stops
  # the senders. Keep it below 90 % of persistence.size: the chart does not check that.
  diskLimit: ""
  # Keeps the pod and its volume, but runs no server (docs/kubernetes.md#maintenance).
  maintenance: false
  persistence:
    size: 50Gi
    # By default that of the Kubernetes cluster. Use a block device, not NFS.
    storageClass: ""
    existingClaim: ""

cluster:
  store:
    # Such as s3://BUCKET/PREFIX?region=eu-west-1 (docs/cluster.md).
    url: ""
    # A Secret with variables such as AWS_ACCESS_KEY_ID. By default the pod's identity is used.
    existingSecret: ""
  catalog:
    # Such as postgres://needle@db:5432/needle?sslmode=verify-full, without a password.
    url: ""
    passwordSecret: { name: "", key: password }
    # The CA of the database (PEM). By default those of the system.
    ca: ""
  # The limit of a pod's cache folder. Keep it above the setting cluster.cache_bytes_max (10 GiB).
  # Each index and query pod requests as much ephemeral storage of its node.
  cacheSize: 12Gi

  ingest:
    replicas: 2
    # Overrides image.tag, to upgrade one role at a time.
    imageTag: ""
    # Pods with a lower number keep their version during an upgrade (docs/upgrading.md).
    partition: 0
    # How many pods a drain of nodes may evict at a time.
    maxUnavailable: 1
    # Scales from `replicas` up. cpuPercent refers to the requested CPU.
    autoscaling: { enabled: false, maxReplicas: 8, cpuPercent: 60 }
    resources:
      requests: { cpu: "1", memory: 1Gi }
      limits: { memory: 1Gi }
  index:
    replicas: 2
    imageTag: ""
    partition: 0
    maxUnavailable: 1
    autoscaling: { enabled: false, maxReplicas: 8, cpuPercent: 60 }
    resources:
      requests: { cpu: "1", memory: 2Gi }
      limits: { memory: 2Gi }
  query:
    replicas: 2
    imageTag: ""
    partition: 0
    maxUnavailable: 1
    autoscaling: { enabled: false, maxReplicas: 8, cpuPercent: 60 }
    resources:
      requests: { cpu: "1", memory: 2Gi }
      limits: { memory: 2Gi }

# A DaemonSet that sends the logs of all pods.
agent:
  enabled: false
  # It reads the logs as a member of the group root. Set 0 where only their owner may read them.
  runAsUser: 10001
  resources:
    requests: { cpu: 50m, memory: 128Mi }
    limits: { memory: 512Mi }
  nodeSelector: { kubernetes.io/os: linux }
  tolerations: [{ operator: Exists }]
  priorityClassName: ""

services:
  # The UI and the API.
  query: { type: ClusterIP, annotations: {} }
  # OTLP, and the protocols on the port of the API.
  ingest: { type: ClusterIP, annotations: {} }

# Routes the host and the path of externalUrl to the UI.
ingress:
  enabled: false
  className: ""
  # With tls.enabled, the controller must speak HTTPS to the pods. Most need an annotation for it.
  annotations: {}
  tlsSecret: ""

networkPolicy:
  enabled: true
  # Who may reach the UI, the API, the metrics and OTLP. By default the pods of all namespaces.
  # A load balancer outside of Kubernetes needs an ipBlock.
  clients: [{ namespaceSelector: {} }]
  # Lets the servers reach only DNS, each other, the ports of the store, the catalog and the OIDC
  # provider, and extraEgress.
  restrictEgress: false
  # Rules for Kafka, Alertmanager, webhooks, or an agent that gives pods their cloud identity.
  extraEgress: []

monitoring:
  # These two need the Prometheus Operator. Set the labels that your Prometheus selects.
  podMonitor: { enabled: false, labels: {} }
  rules:
    enabled: false
    labels: {}
    # Where your people read the folder docs. The links of the alerts begin with it.
    manualUrl: docs
  # A ConfigMap for the sidecar of Grafana's chart.
  dashboard: { enabled: false, labels: { grafana_dashboard: "1" } }

serviceAccount:
  create: true
  # By default the name of the other objects.
  name: ""
  annotations: {}

# The rest applies to the pods of the servers. For IPv6, listen on "[::]".
listenAddress: 0.0.0.0
clusterDomain: cluster.local
# Keep it 10 seconds above the setting shutdown_timeout_ms.
terminationGracePeriodSeconds: 60
priorityClassName: ""
podAnnotations: {}
podLabels: {}
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
# Commands of `kubectl exec` do not see these flags. Prefer settings or extraEnv.
extraArgs: []
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
