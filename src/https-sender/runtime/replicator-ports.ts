/**
 * Makes the sender's folder the remote topic of a replicator. The topic has one segment with one bucket, so each source entry
 * comes whole and in order. Its messages become records. They are stored together with the dedup state, so an entry that the
 * replicator sends again after a crash is not stored twice.
 */

import { DedupWindow, producerKey } from '../../modules/dedup-keys/index.js';
import { type Codecs, joinBuffers } from '../../modules/entry/index.js';
import { checkInteger, IsthmusError, messageOf, show } from '../../modules/errors.js';
import { createLayout } from '../../modules/layout/index.js';
import { defaultCodecs, detached, Notifier } from '../../platform/index.js';
import { queuedProducer, unavailable, withoutReadBack } from '../../supervisor/copies/index.js';
import { formatCursor, laterSession, parseCursor } from '../../supervisor/core/replication/index.js';
import type {
  CursorRecord,
  CursorStore,
  OpenResult,
  RemoteTopic,
  Send,
  SendResult,
} from '../../supervisor/ports/index.js';
import type { SenderStore, TopicRecord } from '../store/index.js';
import { plainRecord, recordsOf } from './entry-records.js';
import { OUTBOX, type Outbox } from './outbox.js';
import type { SenderReplicationOptions } from './replication-options.js';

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
  const { maxUnsent, toRecord } = settings;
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
      for (const record of recordsOf(joinBuffers(send.buffers), codecs, toRecord)) records.push(record);
      answer.commit();
      results.push({ type: 'stored' });
    } catch (error) {
      results.push({ type: 'rejected', reason: messageOf(error) });
    }
  }
  await store.topics.appendAll(OUTBOX, 0, records, new Map([[windowKey(name), window.snapshot()]]));
  return results;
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
