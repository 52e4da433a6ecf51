# An application with an embedded Pinyon cache. See docs/dotnet/hosts.md#kubernetes.
---
# The headless Service through which the pods find each other. It includes unready pods, because a pod is ready
# only after it has reached Pinyon__MinMembers pods.
apiVersion: v1
kind: Service
metadata:
  name: shop-cache
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: shop}
  ports:
    - {name: peers, port: 7946, targetPort: peers}
---
# The Service for the application's own clients.
apiVersion: v1
kind: Service
metadata:
  name: shop
spec:
  selector: {app: shop}
  ports:
    - {name: http, port: 80, targetPort: http}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: shop
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: shop}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: shop
spec:
  replicas: 3
  # Start a new pod before stopping an old one, so that the old pod's entries have somewhere to go.
  strategy:
    rollingUpdate: {maxSurge: 1, maxUnavailable: 0}
  # Give cached DNS responses time to expire, so that the next pod finds a running member.
  minReadySeconds: 30
  selector:
    matchLabels: {app: shop}
  template:
    metadata:
      labels: {app: shop}
    spec:
      # 5 seconds for preStop, and 30 for the host's shutdown, which includes the migration of the entries.
      terminationGracePeriodSeconds: 45
      securityContext:
        runAsNonRoot: true
        runAsUser: 1654
        fsGroup: 1654
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: shop
          image: registry.example/shop:1.0.0
          ports:
            - {name: http, containerPort: 8080}
            - {name: peers, containerPort: 7946}
          env:
            - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
            - {name: POD_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: Pinyon__Name, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: Pinyon__Zone, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
            - {name: Pinyon__AdvertisedEndpoint, value: "[$(POD_IP)]:7946"}
            - {name: Pinyon__Dns, value: "shop-cache:7946"}
            - {name: Pinyon__ClusterName, value: "shop.$(POD_NAMESPACE)"}
            - {name: Pinyon__PeerSecretFile, value: "/etc/pinyon/secret"}
            - {name: Pinyon__MinMembers, value: "2"}
            - {name: Pinyon__MemoryBytes, value: "128MB"}
          startupProbe:
            httpGet: {path: /healthz/live, port: http}
            periodSeconds: 1
            failureThreshold: 60
          readinessProbe:
            httpGet: {path: /healthz/ready, port: http}
            periodSeconds: 2
          # Kubernetes removes the pod from the Service shop during this hook. The node leaves the cluster on SIGTERM.
          lifecycle:
            preStop:
              sleep: {seconds: 5}
          resources:
            requests: {cpu: 250m, memory: 512Mi}
            limits: {memory: 512Mi}
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: pinyon, mountPath: /etc/pinyon, readOnly: true}
      volumes:
        - name: pinyon
          secret: {secretName: shop-cache, defaultMode: 0440}
