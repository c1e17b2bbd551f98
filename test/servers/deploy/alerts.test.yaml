# Unit tests of deploy/alerts.yaml: promtool test rules test/servers/deploy/alerts.test.yaml
# tools.deploy.ts also runs the rules on metrics that the program has given.
rule_files: [../../../deploy/alerts.yaml]
tests:
  - name: no alert during short outages
    interval: 1m
    input_series:
      - { series: 'up{job="isthmus",instance="1"}', values: "1x30" }
      - { series: 'up{job="isthmus",instance="2"}', values: "0x30" }
      - { series: 'isthmus_problem{code="clusterUnreachable",severity="critical",cluster="west"}', values: "1x3 stale" }
      - { series: 'isthmus_problem{code="lagging",severity="warning",topic="t"}', values: "1x8 stale" }
    promql_expr_test:
      - { expr: 'ALERTS{alertstate="firing"}', eval_time: 3m }
      - { expr: 'ALERTS{alertstate="firing"}', eval_time: 8m }
      - { expr: 'ALERTS{alertstate="firing"}', eval_time: 30m }

  - name: no process answers
    interval: 1m
    input_series:
      - { series: 'up{job="isthmus",instance="1"}', values: "1x5 0x10" }
    alert_rule_test:
      - { alertname: IsthmusDown, eval_time: 6m }
      - alertname: IsthmusDown
        eval_time: 9m
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations:
              summary: No process of isthmus answers, so nothing is replicated
              runbook: docs/reference/problems.md#isthmusdown

  - name: a problem of two processes is one alert, which names its place and its entry in the manual
    interval: 1m
    input_series:
      - series: 'isthmus_problem{instance="1",code="messagesLost",severity="critical",topic="t",cluster="east",remote_cluster="west"}'
        values: "1x9"
      - series: 'isthmus_problem{instance="2",code="messagesLost",severity="critical",topic="t",cluster="east",remote_cluster="west"}'
        values: "1x9"
      - { series: 'isthmus_problem{code="ofALaterVersion",severity="critical",cluster="west"}', values: "1x9" }
    alert_rule_test:
      - alertname: IsthmusMessagesLost
        eval_time: 0m
        exp_alerts:
          - exp_labels: { severity: critical, code: messagesLost, topic: t, cluster: east, remote_cluster: west }
            exp_annotations:
              summary: "messagesLost: t east -> west"
              runbook: docs/reference/problems.md#messageslost
      - alertname: IsthmusCritical
        eval_time: 6m
        exp_alerts:
          - exp_labels: { severity: critical, code: ofALaterVersion, cluster: west }
            exp_annotations:
              summary: "ofALaterVersion: west"
              runbook: docs/reference/problems.md#ofalaterversion

  - name: after the loss of a cluster, many messages would be redelivered to one of two subscriptions
    interval: 1m
    input_series:
      - {
          series: 'isthmus_subscription_repeats{instance="1",topic="t",subscription="billing",cluster="east",remote_cluster="west"}',
          values: "20000x20",
        }
      - {
          series: 'isthmus_subscription_repeats{instance="1",topic="t",subscription="audit",cluster="east",remote_cluster="west"}',
          values: "200x20",
        }
    alert_rule_test:
      - alertname: IsthmusManyRepeats
        eval_time: 11m
        exp_alerts:
          - exp_labels: { severity: warning, topic: t, subscription: billing, cluster: east, remote_cluster: west }
            exp_annotations:
              summary: If east was lost now, 20000 messages of t would be redelivered to billing on west
              runbook: docs/reference/problems.md#isthmusmanyrepeats

  - name: a failover would miss old messages, and skip others
    interval: 1m
    input_series:
      - series: 'isthmus_subscription_recovery_point_seconds{topic="t",subscription="billing",cluster="east",remote_cluster="west"}'
        values: "0+60x20"
      - series: 'isthmus_subscription_skips{topic="t",subscription="billing",cluster="east",remote_cluster="west"}'
        values: "0 100x20"
    alert_rule_test:
      - { alertname: IsthmusRecoveryPoint, eval_time: 5m }
      - { alertname: IsthmusFailoverSkips, eval_time: 10m }
      - alertname: IsthmusRecoveryPoint
        eval_time: 7m
        exp_alerts:
          - exp_labels: { severity: critical, topic: t, subscription: billing, cluster: east, remote_cluster: west }
            exp_annotations:
              summary: A failover of billing to west would miss messages of t that are up to 7m 0s old
              runbook: docs/reference/problems.md#isthmusrecoverypoint
      - alertname: IsthmusFailoverSkips
        eval_time: 12m
        exp_alerts:
          - exp_labels: { severity: critical, topic: t, subscription: billing, cluster: east, remote_cluster: west }
            exp_annotations:
              summary: A failover of billing to west would skip 100 messages of t
              runbook: docs/reference/problems.md#isthmusfailoverskips
