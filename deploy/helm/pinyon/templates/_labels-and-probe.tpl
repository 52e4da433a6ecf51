{{- define "pinyon.labels" -}}
{app.kubernetes.io/name: pinyon, app.kubernetes.io/instance: {{ .Release.Name | quote }}}
{{- end }}

{{- define "pinyon.health" -}}
port: http, scheme: {{ hasKey .Values.settings "http-cert" | ternary "HTTPS" "HTTP" }}
{{- end }}
