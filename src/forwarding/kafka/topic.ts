/** Opens a topic, runs the loop on it, and closes it. */
import { setTimeout as wait } from 'node:timers/promises';
import { IsthmusError } from '../../modules/errors.js';
import { orAborted, systemClock, withTimeLimit } from '../../platform/index.js';
import {
  type ForwardingReport,
  forwardTopic,
  type ShardStatus,
  type TopicDestination,
  type TopicShard,
} from '../core/index.js';
import { ConsumerGroup } from './consumer-group.js';
import type { BatchCodecs } from './decide/batches.js';
import { checkForwardOptions, refuse, type Settings, settingsOf } from './decide/options.js';
import type { StoredSource } from './decide/orphans.js';
import { hashOf } from './decide/positions.js';
import { inOffsets } from './decide/reports.js';
import { type Observed, Stalls } from './decide/stalls.js';
import { EndWatch } from './end-watch.js';
import { GroupWatch } from './group-watch.js';
import { IdentityCheck } from './identity-check.js';
import { LastRecords } from './last-records.js';
import { type CopyHistory, Partitions } from './partitions.js';
import { repeat } from './repeat.js';
import { Reporter } from './reporter.js';
import { TombstoneWatch } from './tombstone-watch.js';
import type { KafkaForwardOptions, KafkaRecord, KafkaTopic, KafkaTopicOptions } from './types.js';
import { windowsIn, windowsOf } from './windows.js';
import { type Client, loadClient } from './wire/client.js';
import { type Connected, connect } from './wire/connect.js';
import { codecsOf } from './wire/decompression.js';
import { gateOf } from './write-gate.js';

/** A member that cannot leave in this time loses its partitions when its session expires. */
const LEAVE_MS = 1_000;
const WATCH_GROUP_EVERY_MS = 5_000;
const RENEW_MARKS_EVERY_MS = 10_000;
const STORE_LAST_EVERY_MS = 1_000;
/** If the destination does not take the last marks in this time, the earlier ones stay. */
const LAST_MARKS_MS = 1_000;
const CHECK_END_EVERY_MS = 300;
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
  return openTopicWith(await loadClient(), settings);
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

/** @internal */
export function topicOf(codecs: BatchCodecs, settings: Settings, kafka: Connected): KafkaTopic {
  const { cluster, leaders, coordinator } = kafka;
  const closing = new AbortController();
  const stalls = new Stalls();
  const reporter = new Reporter(settings.topic, settings.onError, closing, (report) => stalls.take(report));
  const group =
    coordinator && new ConsumerGroup(coordinator, leaders, (error) => reporter.failure(error), closing.signal);
  const watch = coordinator && new GroupWatch(coordinator, settings.restartAt, reporter);
  const identity = new IdentityCheck(settings, (topicId) => cluster.isAbsent(topicId), reporter);
  const tombstones = new TombstoneWatch(() => cluster.deleteRetentionMs(settings.topic), reporter);
  const lastRecords = new LastRecords();
  const history: CopyHistory = {
    storedRecord: (source) => lastRecords.read(source, windows),
    fromTimeMs: () => identity.times.fromTimeMs,
    checkGap: (log, gap) => tombstones.checkGap(log, gap, identity.times.beganMs),
  };
  const partitions = new Partitions(settings, leaders, codecs, history, reporter, closing.signal);
  const storedAtStart = new Map<string, bigint>();
  let windows = windowsIn(storedAtStart);
  const closed = new Promise((resolve) => closing.signal.addEventListener('abort', resolve)).then(disconnect);
  let isForwarding = false;

  /** The destination of `forwardTo`, without the gate of `untilEnd`. */
  let target: TopicDestination<KafkaRecord> | undefined;

  async function disconnect(): Promise<void> {
    await Promise.all([leaveGroup(), storeLastMarks()]);
    await kafka.close();
  }

  async function leaveGroup(): Promise<void> {
    if (group !== undefined)
      await withTimeLimit(systemClock, LEAVE_MS, (signal) => orAborted(group.leave(), signal)).catch(() => undefined);
  }

  async function storeLastMarks(): Promise<void> {
    const destination = target;
    if (destination === undefined || !lastRecords.hasUnstored) return;
    const store = (signal: AbortSignal) => orAborted(lastRecords.store(windowsOf(destination, signal)), signal);
    await withTimeLimit(systemClock, LAST_MARKS_MS, store).catch(() => undefined);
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
    await leaders.refreshIfOld();
    const { layout } = leaders;
    await identity.check(layout, windows).catch((error: unknown) => {
      // The loop retries a failed list, but a retry cannot fix this error.
      if (error instanceof IsthmusError && error.code === 'invalidLayout') reporter.fail(error);
      throw error;
    });
    checkOpen();
    if (!identity.hasPassed(layout)) return partitions.list(layout, []);
    if (group === undefined) return partitions.list(layout, 'all');
    group.start();
    return partitions.list(layout, [...new Set([...(group.partitions ?? []), ...(watch?.adopted ?? [])])]);
  }

  async function onStored(stored: readonly StoredSource[]): Promise<void> {
    identity.takeStored(stored);
    for (const { source, position } of stored) storedAtStart.set(source, position);
  }

  async function watchGroup(): Promise<void> {
    const { layout } = leaders;
    if (group?.partitions !== undefined && identity.hasPassed(layout))
      await watch?.check(layout, group.partitions, windows);
  }

  function observe(all: readonly ShardStatus[]): Observed[] {
    const { layout } = leaders;
    if (identity.hasPassed(layout)) return partitions.observe(all);
    const stop = identity.stopOf(layout);
    if (stop === undefined && group !== undefined) return [];
    const state = stop === undefined ? 'starting' : 'stopped';
    return layout.leaders.map((_, partition) => ({
      status: { partition, state, nextOffset: undefined, lag: undefined, stop },
    }));
  }

  function takeReport(ofLoop: ForwardingReport): void {
    const report = inOffsets(settings.topic, ofLoop);
    if (report !== undefined && !partitions.isWaitForTransaction(report)) reporter.pass(report);
  }

  /** Runs the loop until the topic closes. */
  async function copy(
    destination: TopicDestination<KafkaRecord>,
    options: KafkaForwardOptions,
    endWatch?: EndWatch,
  ): Promise<void> {
    const { onStatus, checkEveryMs } = options;
    function takeStatus(all: readonly ShardStatus[]): void {
      group?.confirm(all);
      if (onStatus === undefined && endWatch === undefined) return;
      const observed = observe(all);
      onStatus?.(stalls.statusOf(observed, performance.now()));
      endWatch?.take(observed);
    }
    windows = windowsOf(destination, closing.signal);
    identity.reset();
    void repeat(RENEW_MARKS_EVERY_MS, () => identity.renew(windows), reporter, closing.signal);
    void repeat(STORE_LAST_EVERY_MS, () => lastRecords.store(windows), reporter, closing.signal);
    void repeat(WATCH_GROUP_EVERY_MS, watchGroup, reporter, closing.signal);
    await forwardTopic(shards, destination, {
      wait,
      signal: closing.signal,
      onError: takeReport,
      onStatus: (group ?? onStatus ?? endWatch) === undefined ? undefined : takeStatus,
      maxBytesInFlight: options.maxBytesInFlight ?? MAX_BYTES_IN_FLIGHT,
      maxJoinedBytes: options.maxJoinedBytes ?? MAX_JOINED_BYTES,
      checkEveryMs,
    });
    reporter.rethrow();
  }

  async function copyUntilEnd(destination: TopicDestination<KafkaRecord>, options: KafkaForwardOptions): Promise<void> {
    const gate = gateOf(destination);
    // The status does not wait for the window of a segment without new records. If that window lags, the next copy can stop as `trimmed`.
    const { haveAll } = windowsOf(gate.destination, closing.signal);
    const endWatch = new EndWatch(settings.topic, leaders, haveAll, closing.signal);
    void repeat(CHECK_END_EVERY_MS, () => endWatch.check(), reporter, closing.signal);
    // The loop runs until the writes have ended, so that it reports a hung write, and the signal can end the wait.
    const copying = copy(gate.destination, options, endWatch);
    const end = await Promise.race([copying, endWatch.ended.then((found) => gate.shut().then(() => found))]);
    await close();
    await copying;
    if (end?.type === 'complete') return;
    if (end?.type === 'stopped') throw end.stop;
    if (options.signal?.aborted) throw options.signal.reason;
    throw new IsthmusError('invalidOperation', `topic ${settings.topic} was closed before the copy reached its end`);
  }

  async function forwardTo(
    destination: TopicDestination<KafkaRecord>,
    options: KafkaForwardOptions = {},
  ): Promise<void> {
    const { signal, untilEnd } = options;
    checkOpen();
    if (isForwarding)
      throw new IsthmusError(
        'invalidOperation',
        `topic ${settings.topic} has a destination: open it again for another`,
      );
    checkForwardOptions(options, settings);
    isForwarding = true;
    signal?.addEventListener('abort', close);
    try {
      if (signal?.aborted && untilEnd) throw signal.reason;
      if (signal?.aborted) return;
      target = lastRecords.watch(destination);
      await (untilEnd ? copyUntilEnd(target, options) : copy(target, options));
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
