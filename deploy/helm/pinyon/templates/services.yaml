# The Service for clients, which routes to any node that is ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
  labels: {{ include "pinyon.labels" . }}
spec:
  selector: {{ include "pinyon.labels" . }}
  ports:
    - {name: http, port: 8000, targetPort: http}
    {{- if .Values.resp }}
    - {name: resp, port: 6379, targetPort: resp}
    {{- end }}
    {{- if .Values.grpc }}
    - {name: grpc, port: 8001, targetPort: grpc}
    {{- end }}
---
# The headless Service for member discovery. It includes unready pods, because a node must join before it is ready.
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
