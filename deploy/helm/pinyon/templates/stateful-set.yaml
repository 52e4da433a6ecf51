# Slots are assigned by node name, which is the pod's host name. A StatefulSet keeps those names stable.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}
  labels: {{ include "pinyon.labels" . }}
spec:
  replicas: {{ .Values.nodes }}
  serviceName: {{ .Release.Name }}-members
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{ include "pinyon.labels" . }}
  template:
    metadata:
      labels: {{ include "pinyon.labels" . }}
    spec:
      terminationGracePeriodSeconds: {{ include "pinyon.gracePeriod" . }}
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        fsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        {{- range list .Values.zone.topologyKey "kubernetes.io/hostname" | compact | uniq }}
        - topologyKey: {{ . }}
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{ include "pinyon.labels" $ }}
        {{- end }}
      {{- range $key, $value := pick .Values "imagePullSecrets" "nodeSelector" "tolerations" }}
      {{- if $value }}
      {{ $key }}: {{ toJson $value }}
      {{- end }}
      {{- end }}
      containers:
        - name: pinyon
          image: {{ .Values.image | quote }}
          ports:
            - {name: http, containerPort: 8000}
            - {name: peers, containerPort: 7946}
            {{- if .Values.resp }}
            - {name: resp, containerPort: 6379}
            {{- end }}
            {{- if .Values.grpc }}
            - {name: grpc, containerPort: 8001}
            {{- end }}
          env:
            {{- range .Values.extraEnv }}
            - {{ toJson . }}
            {{- end }}
            - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
            - {name: PINYON__HTTP, value: "[::]:8000"}
            - {name: PINYON__RESP, value: "{{ if .Values.resp }}[::]:6379{{ end }}"}
            {{- if .Values.grpc }}
            - {name: PINYON__GRPC, value: "[::]:8001"}
            {{- end }}
            - {name: PINYON__PEER_ENDPOINT, value: "[::]:7946"}
            {{- if not (hasKey .Values.settings "advertised-endpoint") }}
            - {name: PINYON__ADVERTISED_ENDPOINT, value: "[$(POD_IP)]:7946"}
            {{- end }}
            - {name: PINYON__SEEDS, value: "{{ .Release.Name }}-members:7946"}
            - {name: PINYON__CLUSTER_NAME, value: {{ .Release.Name | quote }}}
            - {name: PINYON__PEER_SECRET_FILE, value: /etc/pinyon/cluster/secret}
            {{- if include "pinyon.tokensSecret" . }}
            - {name: PINYON__TOKENS, value: /etc/pinyon/tokens/tokens}
            {{- else if not (or .Values.settings.tokens (hasKey .Values.settings "allowed-hosts")) }}
            {{- $hosts := list .Release.Name (printf "%s.%s" .Release.Name .Release.Namespace) "*.svc" }}
            - {name: PINYON__ALLOWED_HOSTS, value: "{{ join "," $hosts }},*.svc.cluster.local"}
            {{- end }}
            - {name: PINYON__MIGRATION_TIMEOUT, value: {{ .Values.migrationSeconds }}s}
            - {name: PINYON__DRAIN_TIMEOUT, value: {{ .Values.drainSeconds }}s}
            {{- if not (hasKey .Values.settings "min-members") }}
            - {name: PINYON__MIN_MEMBERS, value: "{{ add1 (div .Values.nodes 2) }}"}
            {{- end }}
            {{- with .Values.zone.fieldPath }}
            - {name: PINYON__ZONE, valueFrom: {fieldRef: {fieldPath: {{ quote . }}}}}
            {{- end }}
            {{- $own := list "name" "zone" "http" "peer-endpoint" "seeds" "cluster-name" "peer-secret-file" }}
            {{- range $key, $value := .Values.settings }}
            {{- if has $key (concat $own (list "grpc" "resp" "migration-timeout" "drain-timeout")) }}
            {{- fail (printf "settings.%s is set by the chart; see values.yaml" $key) }}
            {{- end }}
            {{- $text := kindIs "string" $value | ternary $value (toJson $value) }}
            {{- if kindIs "bool" $value }}{{ $text = ternary "on" "off" $value }}{{ end }}
            - {name: PINYON__{{ $key | upper | replace "-" "_" }}, value: {{ quote $text }}}
            {{- end }}
          startupProbe:
            httpGet: {path: /healthz/live, {{ include "pinyon.health" . }}}
            periodSeconds: 1
            failureThreshold: 60
          readinessProbe:
            httpGet: {path: /healthz/ready, {{ include "pinyon.health" . }}}
            periodSeconds: 5
            timeoutSeconds: 3
          livenessProbe:
            httpGet: {path: /healthz/live, {{ include "pinyon.health" . }}}
            periodSeconds: 10
            timeoutSeconds: 5
          # Kubernetes removes the pod from the Service during this hook. The node leaves the cluster on SIGTERM.
          lifecycle:
            preStop:
              sleep: {seconds: {{ .Values.preStopSeconds }}}
          resources: {{- toYaml .Values.resources | nindent 12 }}
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: cluster, mountPath: /etc/pinyon/cluster, readOnly: true}
            {{- if include "pinyon.tokensSecret" . }}
            - {name: tokens, mountPath: /etc/pinyon/tokens, readOnly: true}
            {{- end }}
            {{- if .Values.filesSecretName }}
            - {name: files, mountPath: /etc/pinyon/files, readOnly: true}
            {{- end }}
            {{- range .Values.extraVolumeMounts }}
            - {{ toJson . }}
            {{- end }}
      volumes:
        - name: cluster
          secret: {secretName: {{ .Values.secretName | quote }}, defaultMode: 0440}
        {{- with include "pinyon.tokensSecret" . }}
        - name: tokens
          secret: {secretName: {{ quote . }}, defaultMode: 0440, items: [{key: tokens, path: tokens}]}
        {{- end }}
        {{- with .Values.filesSecretName }}
        - name: files
          secret: {secretName: {{ quote . }}, defaultMode: 0440}
        {{- end }}
        {{- range .Values.extraVolumes }}
        - {{ toJson . }}
        {{- end }}
