# Alert rules for Prometheus. They expect that the program is scraped as the job "isthmus".
# The program decides what is a problem; the rules say only how long it may last. Each code belongs to exactly one rule.
# docs/reference/problems.md lists the alerts, and says what to do for each code.
groups:
  - name: isthmus
    rules:
      - alert: IsthmusDown
        expr: absent(up{job="isthmus"} == 1)
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: No process of isthmus answers, so nothing is replicated
          runbook: docs/reference/problems.md#isthmusdown

      - alert: IsthmusMessagesLost
        expr: >-
          max by (code, namespace, topic, cluster, remote_cluster)
          (isthmus_problem{code=~"messagesLost|messagesGivenUp"})
        labels: { severity: critical }
        annotations: &problem
          summary: >-
            {{ $labels.code }}:{{ with or $labels.topic $labels.namespace }} {{ . }}{{ end }} {{ $labels.cluster }}
            {{- with $labels.remote_cluster }} -> {{ . }}{{ end }}
          runbook: docs/reference/problems.md#{{ $labels.code | toLower }}

      # A quota can fill within minutes, so this alert does not wait.
      - alert: IsthmusStandbyNearQuota
        expr: >-
          max by (code, namespace, topic, cluster, remote_cluster)
          (isthmus_problem{code="standbyNearQuota"})
        labels: { severity: critical }
        annotations: *problem

      - alert: IsthmusNotReplicated
        expr: >-
          max by (code, namespace, topic, cluster, remote_cluster)
          (isthmus_problem{code=~"clusterUnreachable|clusterUnusable|namespaceUnreadable|topicUnusable"})
        for: 5m
        labels: { severity: critical }
        annotations: *problem

      - alert: IsthmusTopicMissing
        expr: >-
          max by (code, namespace, topic, cluster, remote_cluster)
          (isthmus_problem{code="topicMissing"})
        for: 10m
        labels: { severity: critical }
        annotations: *problem

      - alert: IsthmusBlocked
        expr: >-
          max by (code, namespace, topic, cluster, remote_cluster)
          (isthmus_problem{code=~"directionBlocked|sourceUnreadable|destinationUnwritable|stalled|replicatorStalled|replicatorMissing"})
        for: 5m
        labels: { severity: critical }
        annotations: *problem

      - alert: IsthmusSegmentStopped
        expr: >-
          max by (code, namespace, topic, cluster, remote_cluster)
          (isthmus_problem{code=~"entryHeld|segmentStopped|segmentFailed"})
        for: 5m
        labels: { severity: critical }
        annotations: *problem

      # A slow link raises only this warning. A catch-up of many topics is one alert, without the label `topic`.
      - alert: IsthmusLagging
        expr: >-
          max by (code, namespace, topic, cluster, remote_cluster)
          (isthmus_problem{code="lagging"})
        for: 10m
        labels: { severity: warning }
        annotations: *problem

      - alert: IsthmusLayoutRefused
        expr: >-
          max by (code, namespace, topic, cluster, remote_cluster)
          (isthmus_problem{code="layoutRefused"})
        for: 15m
        labels: { severity: warning }
        annotations: *problem

      - alert: IsthmusLayoutUnknown
        expr: >-
          max by (code, namespace, topic, cluster, remote_cluster)
          (isthmus_problem{code="layoutUnknown"})
        for: 5m
        labels: { severity: warning }
        annotations: *problem

      # All other codes, also those of later versions.
      - alert: IsthmusCritical
        expr: >-
          max by (code, namespace, topic, cluster, remote_cluster)
          (isthmus_problem{severity="critical",
          code!~"messagesLost|messagesGivenUp|standbyNearQuota|topicMissing|entryHeld|segmentStopped|segmentFailed",
          code!~"clusterUnreachable|clusterUnusable|namespaceUnreadable|topicUnusable",
          code!~"directionBlocked|sourceUnreadable|destinationUnwritable|stalled|replicatorStalled|replicatorMissing"})
        for: 5m
        labels: { severity: critical }
        annotations: *problem

      - alert: IsthmusWarning
        expr: >-
          max by (code, namespace, topic, cluster, remote_cluster)
          (isthmus_problem{severity="warning",
          code!~"lagging|layoutRefused|layoutUnknown"})
        for: 10m
        labels: { severity: warning }
        annotations: *problem

      # Choose a number that your consumers can repeat without harm. It is infinite while the program does not know it.
      - alert: IsthmusManyRepeats
        expr: max by (topic, subscription, cluster, remote_cluster) (isthmus_subscription_repeats) > 10000
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: >-
            If {{ $labels.cluster }} was lost now, {{ $value }} messages of {{ $labels.topic }}
            would be redelivered to {{ $labels.subscription }} on {{ $labels.remote_cluster }}
          runbook: docs/reference/problems.md#isthmusmanyrepeats

      # Set this to your recovery point objective, in seconds.
      - alert: IsthmusRecoveryPoint
        expr: max by (topic, subscription, cluster, remote_cluster) (isthmus_subscription_recovery_point_seconds) > 300
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: >-
            A failover of {{ $labels.subscription }} to {{ $labels.remote_cluster }} would miss messages of {{ $labels.topic }}
            that are up to {{ $value | humanizeDuration }} old
          runbook: docs/reference/problems.md#isthmusrecoverypoint

      - alert: IsthmusFailoverSkips
        expr: max by (topic, subscription, cluster, remote_cluster) (isthmus_subscription_skips) > 0
        for: 10m
        labels: { severity: critical }
        annotations:
          summary: >-
            A failover of {{ $labels.subscription }} to {{ $labels.remote_cluster }} would skip {{ $value }} messages of {{ $labels.topic }}
          runbook: docs/reference/problems.md#isthmusfailoverskips
