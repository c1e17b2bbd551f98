# Alert rules for Prometheus, for a broker that calls `observeCluster` of isthmus/replication.
# docs/library/replicate-cluster.md says what to do for each alert.
# Each node of a cluster reports its share of the topics, and the stored counts of all nodes, so the rules take the maximum.
# The gauges of a removed peer and of an ended replication stay at 0, so no rule may fire for a 0.
groups:
  - name: isthmus-cluster
    rules:
      # An unknown lag is infinite, so it fires this alert too. Some exporters add the unit to the name, and others do not.
      - alert: IsthmusPeerLags
        expr: max by (cluster, remote_cluster) ({__name__=~"isthmus_replication_lag(_seconds)?"}) > 60
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.cluster }} -> {{ $labels.remote_cluster }}: the lag is above a minute, or unknown"
          runbook: &runbook docs/library/replicate-cluster.md#alerts

      - alert: IsthmusPeerBlocked
        expr: max by (cluster, remote_cluster) (isthmus_peer_topics{state="blocked"}) > 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.cluster }} -> {{ $labels.remote_cluster }}: a batch blocks a segment"
          runbook: *runbook

      # The count is stored, and a new process can show a higher count in its first scrape, which `increase` would miss.
      # So the first part compares with the last count before this hour, or with 0. The second part serves a peer that has joined again.
      - alert: IsthmusPeerLostBatches
        expr: >-
          max by (cluster, remote_cluster) (isthmus_replication_lost_at_source_total)
          > (
            max by (cluster, remote_cluster) (last_over_time(isthmus_replication_lost_at_source_total[7d] offset 1h))
            or 0 * max by (cluster, remote_cluster) (isthmus_replication_lost_at_source_total)
          )
          or max by (cluster, remote_cluster) (increase(isthmus_replication_lost_at_source_total[1h])) > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.cluster }} -> {{ $labels.remote_cluster }}: batches were deleted before the peer had them"
          runbook: *runbook

      - alert: IsthmusPeerSkippedBatches
        expr: max by (cluster, remote_cluster) (increase(isthmus_replication_skipped_total{reason="operator"}[1h])) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.cluster }} -> {{ $labels.remote_cluster }}: an operator has skipped a batch"
          runbook: *runbook

      - alert: IsthmusClusterNotHealthy
        expr: max by (cluster) (isthmus_cluster_health{state!="healthy"}) == 1
        for: 20m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.cluster }}: the replication is not healthy, and status().problems says why"
          runbook: *runbook

      - alert: IsthmusClusterSilent
        expr: >-
          group by (cluster) (max_over_time(isthmus_cluster_health[1d]) == 1)
          unless group by (cluster) (isthmus_cluster_health == 1)
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.cluster }}: no process reports the replication, so perhaps none sends"
          runbook: *runbook

      # A load balancer can give all requests to one process, so the newest time of all processes counts, also of those that have ended.
      # Only the replication knows the removed peers. While no replication runs, its last day counts.
      - alert: IsthmusSenderSilent
        expr: >-
          time() - max by (cluster, remote_cluster) (last_over_time({__name__=~"isthmus_sender_last_heard(_seconds)?"}[1d])) > 60
          and on (cluster) isthmus_receiver_up == 1
          unless on (cluster, remote_cluster) (
            isthmus_peer_removed == 1
            or (max_over_time(isthmus_peer_removed[1d]) == 1 unless on (cluster) isthmus_cluster_health == 1)
          )
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.remote_cluster }} -> {{ $labels.cluster }}: the sender is silent, so its new messages do not arrive"
          runbook: *runbook
