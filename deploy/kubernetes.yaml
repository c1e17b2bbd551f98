# Put your clusters and topics into the ConfigMap, and the name of your image into the Deployment.
# If the clusters need tokens, remove the comment signs before `token`, and run:
#   kubectl create secret generic isthmus-tokens --from-file=east.token --from-file=west.token
# No pod can reach the status page until you name it in a NetworkPolicy. To see the page yourself, run:
#   kubectl port-forward service/isthmus 8085
apiVersion: v1
kind: ConfigMap
metadata: { name: isthmus }
data:
  isthmus.yaml: |
    clusters:
      east:
        serviceUrls: pulsar+ssl://pulsar-east.example:6651
        adminUrls: https://pulsar-east.example:8443
        # token: { file: /run/secrets/isthmus/east.token }
      west:
        serviceUrls: pulsar+ssl://pulsar-west.example:6651
        adminUrls: https://pulsar-west.example:8443
        # token: { file: /run/secrets/isthmus/west.token }
    topics:
      public/default/orders:
    http:
      host: 0.0.0.0
      port: 8085
      names:
        - isthmus
        - isthmus.${POD_NAMESPACE}
        - isthmus.${POD_NAMESPACE}.svc
        - isthmus.${POD_NAMESPACE}.svc.cluster.local
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: isthmus }
spec:
  replicas: 2
  selector: { matchLabels: { app: isthmus } }
  template:
    metadata: { labels: { app: isthmus } }
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        seccompProfile: { type: RuntimeDefault }
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: { matchLabels: { app: isthmus } }
      containers:
        - name: isthmus
          image: isthmus
          env:
            - { name: POD_NAMESPACE, valueFrom: { fieldRef: { fieldPath: metadata.namespace } } }
          ports: [{ name: http, containerPort: 8085 }]
          resources:
            requests: { cpu: 500m, memory: 512Mi }
            limits: { memory: 2Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          # The thread that replicates answers the probes too, so a busy process can need seconds.
          livenessProbe: { httpGet: { path: /healthz, port: http }, timeoutSeconds: 10, failureThreshold: 6 }
          readinessProbe: { httpGet: { path: /readyz, port: http }, timeoutSeconds: 10 }
          volumeMounts:
            - { name: config, mountPath: /etc/isthmus, readOnly: true }
            - { name: tokens, mountPath: /run/secrets/isthmus, readOnly: true }
      volumes:
        - { name: config, configMap: { name: isthmus } }
        - { name: tokens, secret: { secretName: isthmus-tokens, optional: true } }
---
apiVersion: v1
kind: Service
metadata: { name: isthmus }
spec:
  selector: { app: isthmus }
  ports: [{ name: http, port: 8085, targetPort: http }]
  # The status page is needed most while the program is not ready.
  publishNotReadyAddresses: true
---
# The status page has no login, so this policy admits no pod. Probes and `kubectl port-forward` do not pass through it.
# It has an effect only if the network plugin of your cluster enforces policies.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: isthmus }
spec:
  podSelector: { matchLabels: { app: isthmus } }
  policyTypes: [Ingress]
