"""The application of index.ts with the Python client."""
import functools
import os
import select
import sys

import pulsar

url, pause_ms, names, topics = sys.argv[1:]


def say(*words):
    os.write(1, (' '.join(map(str, words)) + '\n').encode())


def on_message(topic, name, consumer, message):
    say('received', topic, message.data().decode(), name)
    consumer.acknowledge(message)


def on_sent(topic, number, result, _):
    say('confirmed' if result == pulsar.Result.Ok else f'failed {result}', topic, number)


client = pulsar.Client(url, logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error))
producers = {}
for topic in topics.split(','):
    for name in names.split(','):
        kind = getattr(pulsar.ConsumerType, name.replace('_', ''))
        client.subscribe(topic, name, consumer_type=kind, message_listener=functools.partial(on_message, topic, name))
    producers[topic] = client.create_producer(topic, send_timeout_millis=0, block_if_queue_full=True)

count = 0
while not select.select([sys.stdin], [], [], int(pause_ms) / 1000)[0]:
    for topic, producer in producers.items():
        producer.send_async(str(count).encode(), functools.partial(on_sent, topic, count), partition_key=f'key-{count % 7}')
    count += 1
say('sent all', count)
sys.stdin.read()
os._exit(0)
