# The image of deploy/Containerfile, where your cluster can pull it.
image: pinyon:0.1.0
imagePullSecrets: []

nodes: 3

# A Secret that you make, with the cluster's secret under the key "secret".
secretName: pinyon

# Any setting of docs/operations/configuration.md, by its key in kebab case.
settings:
  memory-bytes: 256MB
  # This replaces the groups of a config file: set it to "" to use those.
  groups: default;replicas=1

# How long a pod that is deleted serves on, so that the Service stops sending clients before the node leaves.
preStopSeconds: 5
# How long it then brings its entries to the others at most, and how long it finishes requests.
handoffSeconds: 30
drainSeconds: 5
# The pause between two pods of an upgrade, after the new one has its entries back: replicas catch up in it.
minReadySeconds: 30

# settings.memory-bytes, 128 MB for the process, and room for large requests and messages.
resources:
  requests: {cpu: 250m, memory: 768Mi}
  limits: {memory: 768Mi}

# A Secret with further files, which settings name as /etc/pinyon/files/KEY: tokens, http-cert, http-key, config.
filesSecretName: ""

nodeSelector: {}
tolerations: []
