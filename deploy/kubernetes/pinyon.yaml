# The output of the chart deploy/helm/pinyon with tokensSecretName=pinyon-tokens, for clusters without Helm. A test
# checks that the two match.
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: pinyon
  labels: {app.kubernetes.io/name: pinyon, app.kubernetes.io/instance: "pinyon"}
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: pinyon, app.kubernetes.io/instance: "pinyon"}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 7946}]
      from:
        - podSelector:
            matchLabels: {app.kubernetes.io/name: pinyon, app.kubernetes.io/instance: "pinyon"}
    - ports: [{port: 8000}, {port: 6379}, {port: 8001}]
      from: [{"podSelector":{}}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: pinyon
  labels: {app.kubernetes.io/name: pinyon, app.kubernetes.io/instance: "pinyon"}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {app.kubernetes.io/name: pinyon, app.kubernetes.io/instance: "pinyon"}
---
# The Service for clients, which routes to any node that is ready.
apiVersion: v1
kind: Service
metadata:
  name: pinyon
  labels: {app.kubernetes.io/name: pinyon, app.kubernetes.io/instance: "pinyon"}
spec:
  selector: {app.kubernetes.io/name: pinyon, app.kubernetes.io/instance: "pinyon"}
  ports:
    - {name: http, port: 8000, targetPort: http}
    - {name: resp, port: 6379, targetPort: resp}
---
# The headless Service for member discovery. It includes unready pods, because a node must join before it is ready.
apiVersion: v1
kind: Service
metadata:
  name: pinyon-members
  labels: {app.kubernetes.io/name: pinyon, app.kubernetes.io/instance: "pinyon"}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: pinyon, app.kubernetes.io/instance: "pinyon"}
  ports:
    - {name: peers, port: 7946, targetPort: peers}
---
# Slots are assigned by node name, which is the pod's host name. A StatefulSet keeps those names stable.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: pinyon
  labels: {app.kubernetes.io/name: pinyon, app.kubernetes.io/instance: "pinyon"}
spec:
  replicas: 3
  serviceName: pinyon-members
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app.kubernetes.io/name: pinyon, app.kubernetes.io/instance: "pinyon"}
  template:
    metadata:
      labels: {app.kubernetes.io/name: pinyon, app.kubernetes.io/instance: "pinyon"}
    spec:
      terminationGracePeriodSeconds: 109
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        fsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: pinyon, app.kubernetes.io/instance: "pinyon"}
      containers:
        - name: pinyon
          image: "pinyon:0.4.0"
          ports:
            - {name: http, containerPort: 8000}
            - {name: peers, containerPort: 7946}
            - {name: resp, containerPort: 6379}
          env:
            - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
            - {name: PINYON__HTTP, value: "[::]:8000"}
            - {name: PINYON__RESP, value: "[::]:6379"}
            - {name: PINYON__PEER_ENDPOINT, value: "[::]:7946"}
            - {name: PINYON__ADVERTISED_ENDPOINT, value: "[$(POD_IP)]:7946"}
            - {name: PINYON__SEEDS, value: "pinyon-members:7946"}
            - {name: PINYON__CLUSTER_NAME, value: "pinyon"}
            - {name: PINYON__PEER_SECRET_FILE, value: /etc/pinyon/cluster/secret}
            - {name: PINYON__TOKENS, value: /etc/pinyon/tokens/tokens}
            - {name: PINYON__MIGRATION_TIMEOUT, value: 30s}
            - {name: PINYON__DRAIN_TIMEOUT, value: 5s}
            - {name: PINYON__MIN_MEMBERS, value: "2"}
            - {name: PINYON__ZONE, valueFrom: {fieldRef: {fieldPath: "spec.nodeName"}}}
            - {name: PINYON__MEMORY_BYTES, value: "256MB"}
          startupProbe:
            httpGet: {path: /healthz/live, port: http, scheme: HTTP}
            periodSeconds: 1
            failureThreshold: 60
          readinessProbe:
            httpGet: {path: /healthz/ready, port: http, scheme: HTTP}
            periodSeconds: 5
            timeoutSeconds: 3
          livenessProbe:
            httpGet: {path: /healthz/live, port: http, scheme: HTTP}
            periodSeconds: 10
            timeoutSeconds: 5
          # Kubernetes removes the pod from the Service during this hook. The node leaves the cluster on SIGTERM.
          lifecycle:
            preStop:
              sleep: {seconds: 5}
          resources:
            limits:
              memory: 768Mi
            requests:
              cpu: 250m
              memory: 768Mi
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: cluster, mountPath: /etc/pinyon/cluster, readOnly: true}
            - {name: tokens, mountPath: /etc/pinyon/tokens, readOnly: true}
      volumes:
        - name: cluster
          secret: {secretName: "pinyon", defaultMode: 0440}
        - name: tokens
          secret: {secretName: "pinyon-tokens", defaultMode: 0440, items: [{key: tokens, path: tokens}]}
