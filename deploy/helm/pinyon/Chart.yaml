apiVersion: v2
name: pinyon
description: A distributed read-through cache.
version: 0.4.0
appVersion: 0.4.0
# Kubernetes 1.30 is required for the preStop sleep action, because the image has no shell.
kubeVersion: ">=1.30.0-0"
