# For clients: any node that is ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
  labels: {{ include "pinyon.labels" . }}
spec:
  selector: {{ include "pinyon.labels" . }}
  ports:
    - {name: http, port: 8000, targetPort: http}
---
# For members: all pods, also those that are starting, since a node is ready only when it has looked for the others.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-members
  labels: {{ include "pinyon.labels" . }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{ include "pinyon.labels" . }}
  ports:
    - {name: peers, port: 7946, targetPort: peers}
