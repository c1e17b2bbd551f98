# Lets the Prometheus Operator scrape the pods of kubernetes.yaml. Apply it only where that operator is installed.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata: { name: isthmus }
spec:
  # The value of this label is the name of the job, which the alerts and the dashboard expect.
  jobLabel: app
  selector: { matchLabels: { app: isthmus } }
  # The metrics have the label namespace, that of the topic.
  podMetricsEndpoints: [{ port: http, honorLabels: true }]
---
# Admits Prometheus to the port of the metrics, which also has the status page. Put in the namespace in which Prometheus runs.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: isthmus-prometheus }
spec:
  podSelector: { matchLabels: { app: isthmus } }
  policyTypes: [Ingress]
  ingress:
    - from:
        - namespaceSelector: { matchLabels: { kubernetes.io/metadata.name: monitoring } }
          podSelector: { matchLabels: { app.kubernetes.io/name: prometheus } }
      ports: [{ port: http }]
