{{- if .Values.networkPolicy.enabled }}
# The probes need no rule, because a NetworkPolicy never blocks the kubelet of a pod's own host.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ .Release.Name }}
  labels: {{ include "pinyon.labels" . }}
spec:
  podSelector:
    matchLabels: {{ include "pinyon.labels" . }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 7946}]
      from:
        - podSelector:
            matchLabels: {{ include "pinyon.labels" . }}
        {{- range .Values.networkPolicy.dotnetClients }}
        - {{ toJson . }}
        {{- end }}
    {{- /* A rule with an empty list of sources would admit everyone. */}}
    {{- with .Values.networkPolicy.clients }}
    - ports: [{port: 8000}, {port: 6379}, {port: 8001}]
      from: {{ toJson . }}
    {{- end }}
{{- end }}
