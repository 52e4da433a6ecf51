{{- /* The memory for entries in MB: settings.memory-bytes, or else the container's memory limit, or else 8 GB. */}}
{{- define "pinyon.megabytes" -}}
{{- $limit := dig "limits" "memory" "8GB" (.Values.resources | default dict) }}
{{- $size := get .Values.settings "memory-bytes" | default $limit | toJson | lower }}
{{- $unit := get (dict "" 1 "k" 1024 "m" 1048576 "g" 1073741824 "t" 1099511627776) (regexFind "[kmgt]" $size) }}
{{- divf (mulf (regexFind "[0-9.]+" $size) $unit) 1048576 | int }}
{{- end }}

{{- define "pinyon.gracePeriod" -}}
{{- $migration := divf (include "pinyon.megabytes" .) .Values.migrationMegabytesPerSecond | ceil | int }}
{{- add .Values.preStopSeconds $migration .Values.migrationSeconds .Values.drainSeconds 5 }}
{{- end }}
