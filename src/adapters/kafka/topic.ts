/** Opens a topic, runs the loop on it, and closes it. */
import { setTimeout as wait } from 'node:timers/promises';
import { IsthmusError } from '../../modules/errors.js';
import {
  forwardTopic,
  type ShardStatus,
  type TopicDestination,
  type TopicShard,
} from '../../modules/forwarding/index.js';
import { orAborted, systemClock, withTimeLimit } from '../../platform/index.js';
import type { BatchCodecs } from './decide/batches.js';
import { refuse, type Settings, settingsOf } from './decide/options.js';
import { formerTopicIds, type StoredSource, unreadText } from './decide/orphans.js';
import { hashOf } from './decide/positions.js';
import { inOffsets } from './decide/reports.js';
import { Group } from './group.js';
import { Partitions } from './partitions.js';
import { Reporter } from './reporter.js';
import type { KafkaForwardOptions, KafkaRecord, KafkaTopic, KafkaTopicOptions } from './types.js';
import { type Client, codecsOf, loadClient } from './wire/client.js';
import { type Connected, connect } from './wire/connect.js';

/** A member that cannot leave in this time loses its partitions when its session expires. */
const LEAVE_MS = 1_000;
const MAX_BYTES_IN_FLIGHT = 8 * 2 ** 20;
const MAX_JOINED_BYTES = 2 * 2 ** 20;

/**
 * Opens a Kafka topic for forwarding. It rejects if no broker responds, the credentials are wrong, or the user cannot see the topic.
 * All later failures are reported and retried.
 *
 * @example
 * ```ts
 * async function copy(bootstrapBrokers: string[], destination: TopicDestination<KafkaRecord>, signal: AbortSignal) {
 *   const orders = await openKafkaTopic({ topic: 'orders', client: { bootstrapBrokers }, onError: console.error });
 *   await orders.forwardTo(destination, { signal });
 * }
 * ```
 */
export async function openKafkaTopic(options: KafkaTopicOptions): Promise<KafkaTopic> {
  const settings = settingsOf(options, Date.now());
  return openTopicWith(await loadClient(process.versions.node), settings);
}

/** @internal */
export async function openTopicWith(client: Client, settings: Settings): Promise<KafkaTopic> {
  const kafka = await connect(client, settings);
  const count = kafka.leaders.layout.leaders.length;
  const missing = [...settings.fromOffsets.keys()].find((partition) => partition >= count);
  if (missing !== undefined) {
    await kafka.close();
    refuse('a key of from', missing, `topic ${settings.topic} has the partitions 0 to ${count - 1}`);
  }
  return topicOf(await codecsOf(client), settings, kafka);
}

function topicOf(codecs: BatchCodecs, settings: Settings, kafka: Connected): KafkaTopic {
  const { cluster, leaders, coordinator } = kafka;
  const closing = new AbortController();
  const reporter = new Reporter(settings.topic, settings.onError, closing);
  const partitions = new Partitions(settings, leaders, codecs, reporter, closing.signal);
  const group =
    coordinator &&
    new Group(
      coordinator,
      () => leaders.layout.leaders.length,
      (error) => reporter.failure(error),
      closing.signal,
    );
  const closed = new Promise((resolve) => closing.signal.addEventListener('abort', resolve)).then(disconnect);
  let isForwarding = false;

  async function disconnect(): Promise<void> {
    if (group !== undefined)
      await withTimeLimit(systemClock, LEAVE_MS, (signal) => orAborted(group.leave(), signal)).catch(() => undefined);
    await kafka.close();
  }

  function close(): Promise<void> {
    closing.abort();
    return closed;
  }

  function checkOpen(): void {
    reporter.rethrow();
    if (closing.signal.aborted) throw new IsthmusError('invalidOperation', `topic ${settings.topic} is closed`);
  }

  async function shards(): Promise<TopicShard<KafkaRecord>[]> {
    checkOpen();
    group?.start();
    await leaders.refreshIfOld();
    return partitions.list(group === undefined ? 'all' : (group.partitions ?? []));
  }

  async function onStored(stored: readonly StoredSource[]): Promise<void> {
    const { topicId } = leaders.layout;
    const start = settings.fromOffsets.size > 0 ? '. The offsets of `from` now apply to the new topic' : '';
    for (const formerId of formerTopicIds(stored, topicId)) {
      // Several topics can share a destination.
      if (!(await cluster.isDeleted(formerId))) continue;
      const problem = `its id ${topicId} is new to the destination, which has records of a deleted topic`;
      reporter.report(`${problem}. ${unreadText(stored, formerId)}${start}`, { code: 'recreated' });
    }
    reporter.rethrow();
  }

  function takeStatus(all: readonly ShardStatus[], onStatus: KafkaForwardOptions['onStatus']): void {
    const status = partitions.statusOf(all);
    const offsets = new Map<number, bigint>();
    for (const { partition, nextOffset } of status) if (nextOffset !== undefined) offsets.set(partition, nextOffset);
    group?.confirm(offsets);
    onStatus?.(status);
  }

  async function forwardTo(
    destination: TopicDestination<KafkaRecord>,
    options: KafkaForwardOptions = {},
  ): Promise<void> {
    const { signal, onStatus, checkEveryMs } = options;
    checkOpen();
    if (isForwarding)
      throw new IsthmusError(
        'invalidOperation',
        `topic ${settings.topic} has a destination: open it again for another`,
      );
    if (signal !== undefined && typeof signal?.addEventListener !== 'function')
      refuse('signal', signal, 'must be an AbortSignal');
    if (onStatus !== undefined && typeof onStatus !== 'function') refuse('onStatus', onStatus, 'must be a function');
    isForwarding = true;
    signal?.addEventListener('abort', close);
    try {
      if (signal?.aborted) return;
      await forwardTopic(shards, destination, {
        wait,
        signal: closing.signal,
        onError: (report) => reporter.pass(inOffsets(settings.topic, report)),
        onStatus: group === undefined && onStatus === undefined ? undefined : (all) => takeStatus(all, onStatus),
        maxBytesInFlight: options.maxBytesInFlight ?? MAX_BYTES_IN_FLIGHT,
        maxJoinedBytes: options.maxJoinedBytes ?? MAX_JOINED_BYTES,
        checkEveryMs,
      });
      reporter.rethrow();
    } finally {
      signal?.removeEventListener('abort', close);
      await close();
    }
  }

  return {
    forwardTo,
    shards,
    positionOf: ({ position }) => position,
    hashOf,
    describe: ({ partition, offset }) => `partition ${partition}, offset ${offset}`,
    onStored,
    close,
  };
}
