# All values with their defaults. values.schema.json defines their types and rejects unknown names.

# Image of the operator and of the Jobs for backups. Each QuorateCluster can name another image for its members.
image:
  # No image is published under the default name: build one and name its repository, as docs/kubernetes.md shows.
  repository: ghcr.io/quorate/quorate
  # Empty: appVersion of the chart.
  tag: ""
  # Used instead of the tag: sha256:…
  digest: ""
  # Empty: IfNotPresent, but Never for the default repository, under which anyone could publish an image. If a mirror of yours
  # serves that repository, set IfNotPresent. Members and Jobs then pull from it too.
  pullPolicy: ""
# Secrets in the release's namespace, as in a Pod: [{name: registry}].
imagePullSecrets: []

# Replaces the chart's name in the names of objects.
nameOverride: ""
# Name of the Deployment, and first part of the names of all other objects.
fullnameOverride: ""
# Added to every object of the chart and to the operator's pods, but not to what the operator creates for a cluster.
commonLabels: {}
commonAnnotations: {}

# One replica works. The others wait to take over its Lease.
replicas: 2
leaderElection:
  # How long another replica waits after the last renewal of the Lease before it takes over.
  leaseDuration: 15s
  renewDeadline: 10s
  retryPeriod: 2s

# Namespaces to watch, with a Role in each. Empty: all namespaces, with a ClusterRole.
watchNamespaces: []

# DNS domain of the Kubernetes cluster. Empty: taken from the pod's resolv.conf.
clusterDomain: ""
# trace, debug, info, warn, error or fatal.
logLevel: info
# Additional flags of `quorate-operator`, one string each.
extraArgs: []
# Additional environment variables, as in a Pod.
extraEnv: []
extraEnvFrom: []

crds:
  # Install and upgrade the CustomResourceDefinitions with the release, unless another release in this Kubernetes has them.
  enabled: true
  # Keep them, and so all clusters, when the release is uninstalled.
  keep: true

serviceAccount:
  create: true
  # Empty: full name of the release.
  name: ""
  annotations: {}

rbac:
  create: true
  # Permission to read nodes, volumes and storage classes, which are cluster-scoped. Without it the operator cannot see that a
  # node was lost for good with a member's local volume, and waits for you to replace the member. New clusters then get
  # ReadWriteOnce volumes unless they set storage.accessMode.
  clusterReads: true
  # Add permissions for the custom resources to the ClusterRoles view, edit and admin.
  aggregate: true

# The operator's memory grows with the number of clusters. docs/performance.md has the measurements.
resources:
  requests: {cpu: 50m, memory: 256Mi}
  limits: {memory: 1Gi}
nodeSelector: {}
tolerations: []
affinity: {}
# Empty: the replicas are spread over nodes if possible.
topologySpreadConstraints: []
priorityClassName: ""
podAnnotations: {}
podLabels: {}
# The Pod Security profile `restricted`, and a read-only root file system. Null removes a field. The user is that of the image
# (65532), or on OpenShift one that the namespace has.
podSecurityContext:
  runAsNonRoot: true
  seccompProfile: {type: RuntimeDefault}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
extraVolumes: []
extraVolumeMounts: []
extraContainers: []
# Any other fields of the pod's spec, such as dnsConfig, hostAliases or initContainers.
podSpec: {}

podDisruptionBudget:
  # Created only with more than one replica.
  enabled: true

metrics:
  port: 8080
  podMonitor:
    # Needs the Prometheus operator's CustomResourceDefinitions.
    enabled: false
    interval: 30s
    labels: {}
  rules:
    # A PrometheusRule with alerts for Quorate clusters.
    enabled: false
    labels: {}
dashboards:
  # ConfigMaps with Grafana dashboards. Grafana's sidecar finds them by the label.
  enabled: false
  labels: {grafana_dashboard: "1"}
  annotations: {}

networkPolicy:
  # Allow only connections to the port of metrics and probes.
  enabled: false
  # Clients that may connect, as the `from` of an ingress rule. Empty: all.
  metricsFrom: []

test:
  # `helm test` creates a cluster with one member and writes to it. These settings are for its volume.
  storageClassName: ""
  size: 1Gi

# Further objects to install with the release. Templates in them are rendered.
extraObjects: []

# Earlier names of imagePullSecrets (names only) and extraEnv. Both work.
pullSecrets: []
env: []
