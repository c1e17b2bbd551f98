"""librdkafka.py BROKERS TOPIC: with each codec, writes 50 plain, 50 aborted and 50 committed records."""
import sys

from confluent_kafka import Producer

brokers, topic = sys.argv[1:]


def write(producer, label):
    errors = []
    for number in range(50):
        producer.produce(
            topic,
            key=f"librdkafka-{number % 20}",
            # librdkafka compresses only a batch that gets smaller.
            value=None if number % 10 == 0 else f"{label} {number} " * number,
            headers=[("label", label), ("empty", b""), ("label", None)][: number % 4],
            on_delivery=lambda error, _: errors.append(error),
        )
    producer.flush()
    if errors != [None] * 50:
        sys.exit(f"{label}: {errors}")


for codec in ["none", "gzip", "snappy", "lz4", "zstd"]:
    settings = {"bootstrap.servers": brokers, "compression.type": codec, "linger.ms": 100, "enable.idempotence": True}
    write(Producer(settings), f"plain {codec}")
    producer = Producer({**settings, "transactional.id": f"librdkafka {codec}"})
    producer.init_transactions()
    for label, finish in [("aborted", producer.abort_transaction), ("committed", producer.commit_transaction)]:
        producer.begin_transaction()
        write(producer, f"{label} {codec}")
        finish()
