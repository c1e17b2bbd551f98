/**
 * Makes the sender's folder the remote topic of a replicator. The topic has one segment with one bucket, so each source entry
 * comes whole and in order. Its messages become records. They are stored together with the dedup state, so an entry that the
 * replicator sends again after a crash is not stored twice.
 */

import { formatCursor, laterSession, parseCursor } from '../../core/replication/index.js';
import { DedupWindow, producerKey } from '../../modules/dedup-keys/index.js';
import { type Codecs, joinBuffers, type Message, parseEntry, readEntry } from '../../modules/entry/index.js';
import { checkInteger, IsthmusError, messageOf, show } from '../../modules/errors.js';
import { createLayout } from '../../modules/layout/index.js';
import {
  defaultCodecs,
  detached,
  Notifier,
  queuedProducer,
  unavailable,
  withoutReadBack,
} from '../../platform/index.js';
import type { CursorRecord, CursorStore, OpenResult, RemoteTopic, Send, SendResult } from '../../ports/index.js';
import { checkRecord, type SenderStore, type TopicRecord } from '../store/index.js';
import { OUTBOX, type Outbox } from './outbox.js';

/** How the messages of a replicated topic become the records of a sender. */
export interface SenderReplicationOptions {
  /** A name for the source topic, 1 to 500 characters. The folder keeps the progress under it, so each topic needs its own. */
  readonly source: string;
  /** The target's name in the replicator's status, and for messages that list their destinations; default `narad`. */
  readonly cluster?: string;
  /**
   * Makes the record for a message; undefined leaves the message out. If it throws, the replicator holds the entry. Default: the
   * payload, with the message's key or else its ordering key. Properties and all other fields are dropped.
   */
  readonly toRecord?: (message: Message) => TopicRecord | undefined;
  /** While the folder has this many unsent records, it takes no more, and messages stay in the source topic; default 100,000. */
  readonly maxUnsent?: number;
  /** The codecs that open compressed entries. Default: those of `defaultCodecs`. */
  readonly codecs?: Codecs;
}

/** With an `EntrySource`, these are all the ports that `createReplicator` needs. */
export interface SenderReplicationPorts {
  readonly remote: RemoteTopic;
  readonly cursors: CursorStore;
}

type Settings = Required<Pick<SenderReplicationOptions, 'maxUnsent' | 'toRecord'>> & {
  readonly codecs: Codecs | Promise<Codecs>;
};

const MAX_NAME_LENGTH = 500;
/** A commit takes no further entry once it has this many records. */
const COMMIT_RECORDS = 4_096;
/** The limit applies to each message, and the target server checks it. Entries are never divided. */
const MAX_ENTRY_BYTES = 2 ** 30;

export function replicatorPorts(outbox: Outbox, options: SenderReplicationOptions): SenderReplicationPorts {
  const { source, cluster = 'narad', maxUnsent = 100_000, toRecord = plainRecord } = options;
  for (const [name, value] of Object.entries({ source, cluster })) {
    if (typeof value === 'string' && /^\P{Cc}+$/u.test(value) && value.length <= MAX_NAME_LENGTH) continue;
    throw new IsthmusError(
      'invalidArgument',
      `${name} ${show(value)}: it must be 1 to ${MAX_NAME_LENGTH} printable characters`,
    );
  }
  checkInteger('maxUnsent', maxUnsent, 1);
  if (typeof toRecord !== 'function')
    throw new IsthmusError('invalidArgument', `toRecord ${show(toRecord)}: it must be a function`);
  const settings = { maxUnsent, toRecord, codecs: options.codecs ?? defaultCodecs() };
  const { epoch, active, segments } = createLayout({ buckets: 1, nowMs: 1 });
  const remote: RemoteTopic = {
    cluster,
    maxEntryBytes: MAX_ENTRY_BYTES,
    supports: { dedup: 'window', failStop: true },
    async *layouts(signal) {
      yield { cluster, epoch, active, segments };
      // The layout never changes.
      await new Notifier().changed(signal).catch(() => undefined);
    },
    open: (segment, _segmentId, onResult) => {
      const name = producerKey(source, segment);
      const open = (store: SenderStore): OpenResult => {
        const watermark = windowOf(store, name).watermark(name);
        const producer = queuedProducer(
          (waiting) => outbox.step((now) => commit(now, settings, name, waiting)),
          onResult,
        );
        return (
          fullness(store, maxUnsent) ?? { type: 'opened', producer, ...(watermark !== undefined && { watermark }) }
        );
      };
      return outbox.step(open).catch(unavailable);
    },
    watermark: (segment) =>
      outbox.step((store) => {
        const name = producerKey(source, segment);
        const window = windowOf(store, name);
        const watermark = window.watermark(name);
        const details = { checksum: window.checksum(name), floors: undefined, last: undefined };
        return { type: 'known', ...(watermark !== undefined && { watermark }), ...details };
      }),
    readBack: withoutReadBack,
  };
  return { remote, cursors: outboxCursors(outbox, `replicator/${source}`) };
}

/** Stores the first waiting entries, and returns their results. After a refused entry, the dedup window refuses later ones. */
async function commit(
  store: SenderStore,
  settings: Settings,
  name: string,
  waiting: readonly Send[],
): Promise<SendResult[]> {
  const { maxUnsent } = settings;
  const codecs = await settings.codecs;
  const full = fullness(store, maxUnsent);
  if (full !== undefined) return waiting.map(() => full);
  const window = windowOf(store, name);
  const records: TopicRecord[] = [];
  const results: SendResult[] = [];
  for (const send of waiting) {
    if (records.length >= Math.min(COMMIT_RECORDS, maxUnsent)) break;
    const answer = window.offer(name, send);
    if (answer.type !== 'accept') {
      results.push(answer);
      continue;
    }
    try {
      for (const record of recordsOf(send, codecs, settings)) records.push(record);
      answer.commit();
      results.push({ type: 'stored' });
    } catch (error) {
      results.push({ type: 'rejected', reason: messageOf(error) });
    }
  }
  await store.topics.appendAll(OUTBOX, 0, records, new Map([[windowKey(name), window.snapshot()]]));
  return results;
}

/** Throws if the entry cannot be opened, or `toRecord` fails for one of its messages. */
function recordsOf({ buffers }: Send, codecs: Codecs, { toRecord }: Settings): TopicRecord[] {
  const bytes = joinBuffers(buffers);
  if (parseEntry(bytes).metadata.chunk !== undefined) {
    throw new Error('the entry is a chunk of a large message, and the HTTPS sender does not join chunks');
  }
  const records = readEntry(bytes, codecs).flatMap((message) => toRecord(message) ?? []);
  for (const record of records) checkRecord(record);
  return records;
}

function plainRecord({ partitionKey, partitionKeyB64, orderingKey, payload }: Message): TopicRecord {
  if (partitionKey === undefined) return { key: orderingKey ?? '', payload };
  return { key: partitionKeyB64 === true ? Buffer.from(partitionKey, 'base64') : partitionKey, payload };
}

const windowKey = (producer: string) => `window/${producer}`;

function windowOf({ tables }: SenderStore, producer: string): DedupWindow {
  const snapshot = tables.get(windowKey(producer));
  return snapshot === undefined ? new DedupWindow() : DedupWindow.restore(snapshot);
}

/** The failure with which a full folder refuses entries; undefined if it has room. The replicator retries after a backoff. */
function fullness({ topics }: SenderStore, maxUnsent: number): { type: 'throttled'; reason: string } | undefined {
  const unsent = topics.count(OUTBOX, 0, 0);
  if (unsent < maxUnsent) return undefined;
  return {
    type: 'throttled',
    reason: `the sender has ${unsent} unsent records, and maxUnsent is ${maxUnsent}: see its status`,
  };
}

/** Keeps the replicator's cursors in the folder, as one value under `key`. */
function outboxCursors(outbox: Outbox, key: string): CursorStore {
  const load = ({ tables }: SenderStore): Map<number, CursorRecord> => {
    const stored = (tables.get(key) ?? []) as readonly (readonly [number, unknown])[];
    return new Map(stored.map(([segmentId, record]) => [segmentId, parseCursor(record)]));
  };
  return {
    load: () => outbox.step(load),
    write(given) {
      const changes = detached(given);
      return outbox.step(async (store) => {
        const stored = load(store);
        const session = laterSession(stored, changes);
        if (session !== undefined) return { type: 'fenced', session };
        const records = [...new Map([...stored, ...changes])].flatMap(([segmentId, record]) =>
          record === undefined ? [] : [[segmentId, formatCursor(record)]],
        );
        await store.tables.write(new Map([[key, records]]));
        return { type: 'written' };
      });
    },
  };
}
