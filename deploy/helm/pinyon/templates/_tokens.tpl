{{- /* The name of the Secret with the token file, or nothing if tokens are off or settings.tokens names a file. */}}
{{- define "pinyon.tokensSecret" -}}
{{- if and .Values.tokens (not .Values.settings.tokens) }}
{{- .Values.tokensSecretName | default (printf "%s-tokens" .Release.Name) }}
{{- end }}
{{- end }}
