/** Connects the logic of a ready store to its database. */
import { checkFunction, IsthmusError, show } from '../../modules/errors.js';
import type { ClusterFormat, MessageHashes, SegmentRead, TopicReads, Write } from '../index.js';
import { Appends, type RunAppend } from './appends.js';
import type { Database } from './database.js';
import { checkFields, checkText } from './input.js';
import { joinedCalls, TOPICS_AT_ONCE } from './joined.js';
import { ParsedLayouts } from './layouts.js';
import { OpenCalls } from './open-calls.js';
import { readsOf } from './reads.js';
import { deleteOldBatches, sweep } from './retention.js';
import { TopicTransactions } from './transactions.js';
import type { BatchCodec, ReadOptions, ReadyStore } from './types.js';

const CONSUMER_READ = { maxBatches: 1_000, maxBytes: 4 * 2 ** 20 };

export interface StoreOnDatabase<Message extends MessageHashes> {
  readonly store: ReadyStore<Message>;
  /** Appends within a transaction of the caller. */
  appendWith(topic: string, batches: readonly Uint8Array[], run: RunAppend): Promise<Write[]>;
}

export function storeOn<Message extends MessageHashes>(
  database: Database,
  codec: BatchCodec<Message> | undefined,
): StoreOnDatabase<Message> {
  const open = new OpenCalls();
  const calls = joinedCalls(database);
  const layouts = new ParsedLayouts(codec !== undefined);
  const watchers = new Set<(topic: string) => void>();
  const appends = new Appends(database, calls, layouts, codec, (topic) => {
    // A watcher that throws must not fail an append that is committed.
    for (const onWrite of watchers) queueMicrotask(() => onWrite(topic));
  });
  // After a failure, the retention deletes the rest.
  const sweepSoon = () => void open.follow(() => sweep(database)).catch(() => undefined);
  const transactions = new TopicTransactions(database, calls, layouts, sweepSoon);
  const unguarded = { topic: (name: string) => readsOf(calls, layouts, name) };
  let closing: Promise<void> | undefined;

  const store: ReadyStore<Message> = {
    format: formatOf(codec),
    topicsAtOnce: TOPICS_AT_ONCE,
    keepsTags: true,
    append: (topic, batches) => open.run(() => appends.append(topic, batches)),
    read: (topic, options = {}) => open.run(() => readForConsumer(topic, unguarded.topic(topic), options)),
    deleteOldBatches: (options) => open.run(() => deleteOldBatches(database, unguarded, options)),
    topic(name) {
      const reads = unguarded.topic(name);
      return {
        facts: () => open.run(reads.facts),
        get: (key) => open.run(() => reads.get(key)),
        read: (segmentId, after, limit) => open.run(() => reads.read(segmentId, after, limit)),
        lastPosition: (segmentId) => open.run(() => reads.lastPosition(segmentId)),
        backlog: (segmentId, after) => open.run(() => reads.backlog(segmentId, after)),
      };
    },
    transaction: (name, work) => open.run(() => transactions.run(name, work)),
    listTopics: () => open.run(() => database.listTopics()),
    listGenerations: () => open.run(() => database.listGenerations()),
    changes: (since) => open.run(() => database.changes(since)),
    loadState: () => open.run(async () => (await database.loadState()) ?? undefined),
    saveState: (text) => open.run(() => database.saveState(checkedState(text))),
    replaceState: (previous, text) =>
      open.run(() => database.replaceState(previous === undefined ? null : checkedState(previous), checkedState(text))),
    watch(onWrite) {
      checkFunction('onWrite', onWrite);
      const watcher = (topic: string): void => onWrite(topic);
      watchers.add(watcher);
      const stopListening = database.listen?.(watcher);
      return () => {
        watchers.delete(watcher);
        stopListening?.();
      };
    },
    close() {
      closing ??= open.close().then(() => database.close());
      return closing;
    },
  };
  return { store, appendWith: (topic, batches, run) => open.run(() => appends.append(topic, batches, run)) };
}

function formatOf<Message extends MessageHashes>(
  codec: BatchCodec<Message> | undefined,
): ClusterFormat<Uint8Array, Message> {
  const sizeOf = (batch: Uint8Array): number => batch.length;
  if (codec === undefined) return { sizeOf };
  return { sizeOf, decode: (batch) => codec.decode(batch), encode: (messages) => codec.encode(messages) };
}

/** A consumer that does not know of a split would miss all later messages, so it gets an error. */
async function readForConsumer(
  topic: string,
  reads: TopicReads<Uint8Array>,
  options: ReadOptions,
): Promise<SegmentRead<Uint8Array>> {
  checkFields(options, ['after', 'segmentId', 'maxBatches']);
  const { after, segmentId, maxBatches = CONSUMER_READ.maxBatches } = options;
  const { batches, deletedUpTo, factsAtEnd } = await reads.read(segmentId ?? 0, after, {
    ...CONSUMER_READ,
    maxBatches,
  });
  const facts = segmentId === undefined ? (factsAtEnd ?? (await reads.facts())) : undefined;
  const segmentIds = [...(facts?.layout?.segments.keys() ?? [])];
  if (segmentIds.every((id) => id === 0)) return { batches, deletedUpTo };
  const found = `the topic ${show(topic)} has the segments ${show(segmentIds)}`;
  throw new IsthmusError(
    'invalidOperation',
    `${found}: give options.segmentId, and read parents before their children`,
  );
}

function checkedState(text: string): string {
  checkText('the state', text);
  return text;
}
