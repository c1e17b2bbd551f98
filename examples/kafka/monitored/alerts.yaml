groups:
  - name: kafka-copy
    rules:
      - alert: KafkaCopyStopped
        expr: kafka_copy_stopped == 1
        annotations:
          summary: Partition {{ $labels.partition }} of {{ $labels.topic }} is stopped, and /health says why

      # Choose a time above the longest transaction of your producers.
      - alert: KafkaCopyStalled
        expr: kafka_copy_stalled_seconds > 300 unless kafka_copy_stopped == 1
        annotations:
          summary: Partition {{ $labels.partition }} of {{ $labels.topic }} does not move, and /health has its failure

      # Repeat this rule for each of your topics.
      - alert: KafkaCopyMissing
        expr: absent(kafka_copy_stalled_seconds{topic="orders"})
        for: 5m
        annotations:
          summary: No process copies {{ $labels.topic }}
