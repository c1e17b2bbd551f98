"""The judge's application with the Python client. application.ts describes the commands, and program.ts their form."""
import contextlib
import datetime
import hashlib
import json
import os
import queue
import sys
import threading
import time

import pulsar
from pulsar.schema import AvroSchema, BytesSchema, StringSchema

# The native library writes to standard output, which must have only the answers.
answers = os.fdopen(os.dup(1), 'w')
os.dup2(2, 1)
lock = threading.Lock()
clients, senders, listeners = {}, {}, {}


def connect(call):
    return pulsar.Client(
        call['serviceUrl'],
        authentication=pulsar.AuthenticationToken(call['token']) if 'token' in call else None,
        operation_timeout_seconds=max(1, call.get('timeoutMs', 30_000) // 1000),
        logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Warn))


def shared(call):
    key = (call['serviceUrl'], call.get('token'), call.get('timeoutMs'))
    with lock:
        if key not in clients:
            clients[key] = connect(call)
        return clients[key]


def schema_of(call):
    schema = call.get('schema')
    return AvroSchema(None, schema) if isinstance(schema, dict) else StringSchema() if schema else BytesSchema()


def open_producer(call):
    """Each producer has its own client, because a broker closes the whole connection of a fenced producer."""
    client = connect(call)
    producer = client.create_producer(
        call['topic'],
        schema=schema_of(call),
        producer_name=call.get('name'),
        access_mode=getattr(pulsar.ProducerAccessMode, call.get('access', 'Shared')),
        batching_enabled='batchMessages' in call,
        batching_max_messages=max(2, call.get('batchMessages', 2)),
        batching_max_publish_delay_ms=1000,
        chunking_enabled='chunkBytes' in call,
        send_timeout_millis=call.get('timeoutMs', 30_000),
        block_if_queue_full=True)
    senders[call['producer']] = client, producer
    return producer.last_sequence_id()


def send(call):
    producer, results = senders[call['producer']][1], queue.Queue()
    for one in call['messages']:
        value = one['value']
        if 'bytes' in one:
            value = ((value + '|') * (one['bytes'] // (len(value) + 1) + 1))[:one['bytes']]
        producer.send_async(
            value.encode() if isinstance(value, str) and 'schema' not in call else value,
            lambda result, _: results.put(result),
            partition_key=one.get('key'),
            properties=one.get('properties'),
            event_timestamp=one.get('eventTimeMs'),
            sequence_id=one.get('sequenceId'),
            deliver_after=datetime.timedelta(milliseconds=one['delayMs']) if 'delayMs' in one else None)
    if 'batchMessages' in call:
        producer.flush()
    for _ in call['messages']:
        result = results.get()
        if result != pulsar.Result.Ok:
            raise type(result.name, (Exception,), {})('the send has failed')


def close_producer(call):
    senders.pop(call['producer'])[0].close()


def consume(call):
    limit = call.get('maxRedeliveries')
    consumer = shared(call).subscribe(
        call['topic'],
        call['subscription'],
        schema=schema_of(call),
        consumer_type=getattr(pulsar.ConsumerType, call['type'].replace('_', '')),
        initial_position=getattr(pulsar.InitialPosition, call.get('from', 'Earliest')),
        is_read_compacted=call.get('isCompacted', False),
        negative_ack_redelivery_delay_ms=100,
        batch_index_ack_enabled=True,
        dead_letter_policy=None if limit is None else pulsar.ConsumerDeadLetterPolicy(limit))

    def handle(message, label):
        if label in call.get('rejects', ()):
            consumer.negative_acknowledge(message)
        elif label in call.get('acknowledges', (label,)):
            consumer.acknowledge(message)
    return collect(call, consumer, consumer.receive, handle)


def listen(call):
    heard = []

    def handle(own, message):
        text = message.data().decode()
        heard.append({'text': text, 'atMs': round(time.time() * 1000)})
        if call.get('isCumulative'):
            own.acknowledge_cumulative(message)
        elif text not in call.get('leavesOpen', ()):
            own.acknowledge(message)
    listeners[call['listener']] = heard, shared(call).subscribe(
        call['topic'],
        call['subscription'],
        consumer_type=getattr(pulsar.ConsumerType, call['type'].replace('_', '')),
        initial_position=pulsar.InitialPosition.Earliest,
        replicate_subscription_state_enabled=call.get('isReplicated', False),
        message_listener=handle)


def leave(call):
    heard, consumer = listeners.pop(call['listener'])
    with contextlib.suppress(pulsar.PulsarException):
        consumer.close()
    return heard


def replay(call):
    reader = shared(call).create_reader(
        call['topic'], pulsar.MessageId.earliest, schema=schema_of(call), is_read_compacted=call.get('isCompacted', False))
    return collect(call, reader, reader.read_next, lambda *_: None)


def table(call):
    view, found = shared(call).create_table_view(call['topic'], schema=schema_of(call)), {}
    view.for_each(lambda key, value: found.update({key: shown(value)}))
    view.close()
    return found


def collect(call, source, receive, handle):
    seen = []
    try:
        if 'seekToMs' in call:
            source.seek(call['seekToMs'])
        while len(seen) < call.get('atMost', float('inf')):
            message = receive(call['patienceMs' if len(seen) < call['atLeast'] else 'quietMs'])
            value = None if message.has_null_value() else shown(message.value())
            version = message._message.int_schema_version()
            seen.append({
                'topic': message.topic_name(),
                'key': message.partition_key() or None,
                'value': value,
                'properties': message.properties(),
                'eventTimeMs': message.event_timestamp(),
                'schemaVersion': None if version < 0 else version,
                'publishedAtMs': message.publish_timestamp()})
            handle(message, str(value.get('id') if isinstance(value, dict) else value).split('|')[0])
    except pulsar.Timeout:
        pass
    finally:
        source.close()
    return seen


def shown(value):
    if isinstance(value, dict):
        return value
    data = value if isinstance(value, bytes) else value.encode()
    text = data.decode(errors='replace')
    return text if len(data) <= 200 else f"{text[:100].split('|')[0]}|{len(data)}|{hashlib.sha256(data).hexdigest()[:16]}"


COMMANDS = {
    'open': open_producer, 'send': send, 'close': close_producer, 'consume': consume, 'listen': listen, 'leave': leave,
    'replay': replay, 'table': table}


def answer(call):
    try:
        if 'transaction' in call or 'retries' in call or (call['do'] == 'consume' and 'properties' in call):
            raise NotImplementedError('the Python client has no transactions, retry topics or properties of subscriptions')
        outcome = {'result': COMMANDS[call['do']](call)}
    except Exception as error:
        outcome = {'error': type(error).__name__, 'text': str(error)}
    with lock:
        print(json.dumps({'id': call['id'], **outcome}), file=answers, flush=True)


for line in sys.stdin.buffer:
    threading.Thread(target=answer, args=(json.loads(line),), daemon=True).start()
os._exit(0)
