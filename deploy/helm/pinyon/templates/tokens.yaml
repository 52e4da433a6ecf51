{{- $name := include "pinyon.tokensSecret" . }}
{{- if and $name (not .Values.tokensSecretName) }}
{{- $existing := dig "data" dict (lookup "v1" "Secret" .Release.Namespace $name) }}
{{- $app := get $existing "app" | b64dec | default (randAlphaNum 48) }}
{{- $admin := get $existing "admin" | b64dec | default (randAlphaNum 48) }}
{{- $file := printf "app read,write %s\nadmin admin %s\n" (sha256sum $app) (sha256sum $admin) }}
# The nodes mount only the key "tokens", which holds the hashes.
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  labels: {{ include "pinyon.labels" . }}
data:
  app: {{ b64enc $app }}
  admin: {{ b64enc $admin }}
  tokens: {{ b64enc $file }}
{{- end }}
