# The image built from the repository's Dockerfile, in a registry that your cluster can pull from.
image: pinyon:0.4.0
imagePullSecrets: []

# A starting pod is ready only after it has reached a majority of the nodes. Scaling that changes the majority restarts
# the pods one at a time. To avoid that, set settings.min-members to a fixed number.
# A pod that is cut off from the majority refuses updates, such as INCR. With two nodes, a dead host has that effect.
nodes: 3

# Whether the nodes serve Redis clients, on port 6379 of the Service.
resp: true

# Whether the nodes also serve gRPC, on port 8001 of the Service.
grpc: false

# A key's replicas are stored in other zones than its owner, and the pods are spread over the zones. By default, each
# Kubernetes node is a zone. To use availability zones, set topologyKey to topology.kubernetes.io/zone, and fieldPath to
# metadata.labels['topology.kubernetes.io/zone'] if your cluster copies that label to pods.
zone:
  # The pod field that holds the zone's name (downward API), or "" for no zones.
  fieldPath: spec.nodeName
  # The node label by which the scheduler spreads the pods.
  topologyKey: kubernetes.io/hostname

# The name of a Secret that you create, which holds the cluster secret under the key "secret".
secretName: pinyon

# Whether clients need a token. The chart generates the Secret RELEASE-tokens, whose keys "app" (read and write) and
# "admin" (metrics, the dashboard and "pinyon doctor") hold one token each, and keeps them across upgrades.
# Without tokens, clients with public addresses, such as IPv6 pods, need allow-public: "on" in settings.
tokens: true
# The name of a Secret that you create instead, which holds a token file under the key "tokens". Set it if you deploy
# the output of "helm template", as Argo CD does, because that command generates new tokens each time.
tokensSecretName: ""

# Who may connect to the nodes, as lists of NetworkPolicy peers. The members always reach each other.
networkPolicy:
  enabled: true
  # The sources that may use the HTTP, Redis and gRPC ports. The default is every pod in the release's namespace.
  clients: [{podSelector: {}}]
  # The .NET clients, which use the peer port.
  dotnetClients: []

# Node settings. Use any key from docs/reference/configuration.md, written in kebab case.
settings:
  memory-bytes: 256MB

# How long a deleted pod continues to serve, so that the Service stops routing to it before the node leaves.
preStopSeconds: 5
# The pod's grace period lets a leaving node migrate all of settings.memory-bytes at this rate, which suits tiny entries
# on a slow core. The pod exits as soon as its migration is complete.
migrationMegabytesPerSecond: 4
# How long a leaving node waits for a migration that makes no progress, and then for in-flight requests.
migrationSeconds: 30
drainSeconds: 5

# The memory covers settings.memory-bytes, 128 MB for the process, and headroom for large requests and messages.
resources:
  requests: {cpu: 250m, memory: 768Mi}
  limits: {memory: 768Mi}

# The name of an optional Secret with more files, such as tokens, http-cert, http-key or config. Refer to them in
# settings as /etc/pinyon/files/KEY.
filesSecretName: ""

# Further variables, volumes and mounts in the format of a pod, as for the secrets of an origin. The configuration refers
# to them as {env:NAME} and {file:PATH}. A node notices a changed file, unless it is mounted with a subPath.
extraEnv: []
extraVolumes: []
extraVolumeMounts: []

nodeSelector: {}
tolerations: []
