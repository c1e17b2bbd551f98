/** Deduplicates and stores the entries that replicators of other clusters send. */

import { firstEntries } from '../../core/replication/index.js';
import { type DedupSnapshot, DedupWindow, formatFloors, producerKey } from '../../modules/dedup-keys/internal.js';
import { formatSourcePosition, type SourcePosition } from '../../modules/entry/index.js';
import { admit, getOrCreate, RECREATED, SEALED, Sequence, watermarkIn } from '../../platform/index.js';
import type { CopySegment, CopyStore } from '../../ports/index.js';
import type { CopyCall, CopySend } from './copy-messages.js';

/** Idle timeout of a producer, in milliseconds. After it, another process can take over the producer name. */
const PRODUCER_EXPIRES_MS = 5_000;

const OTHER_WRITER = { type: 'fenced', reason: 'another process writes from the same source segment' } as const;

/** A placeholder for a deleted segment: sealed, with an empty dedup state. */
const GONE: CopySegment = { sealed: true, window: { producers: {} } };

export type LaneCall = Exclude<CopyCall, { type: 'layout' }>;

export class CopyReceiver {
  /** The id and last request time of each open producer, keyed by topic, segment and producer name. */
  private readonly producers = new Map<string, { readonly id: string; readonly calledAt: number }>();
  /** Requests for the same segment run one at a time. */
  private readonly running = new Map<string, Sequence>();

  /** Handles a replicator's request and returns the JSON response. */
  answer(from: string, topic: string, store: CopyStore, call: LaneCall, signal: AbortSignal): Promise<object> {
    const work = async () => {
      if (await isRecreated(store, call, signal))
        return call.type === 'store' ? call.sends.map(() => RECREATED) : RECREATED;
      return this.answerLane(topic, store, producerKey(from, call.source), call);
    };
    return call.type === 'watermark' ? work() : this.inTurn(`${call.segmentId} ${topic}`, work);
  }

  private async answerLane(topic: string, store: CopyStore, name: string, call: LaneCall): Promise<object> {
    const { segmentId } = call;
    const place = JSON.stringify([topic, segmentId, name]);
    if (call.type === 'close') {
      if (this.producers.get(place)?.id === call.producer) this.producers.delete(place);
      return {};
    }
    const { sealed, window: snapshot } = (await store.segment(segmentId)) ?? GONE;
    const window = DedupWindow.restore(snapshot);
    if (call.type === 'watermark') {
      if (snapshot === GONE.window) return { type: 'pruned' };
      const { watermark, checksum, floors } = watermarkIn(window, name);
      return { type: 'known', ...watermarkOf(watermark), checksum, floors: floors && formatFloors(floors) };
    }
    // With several receiving processes, this one may have missed the `close` of an earlier producer. So a producer that any of them
    // has opened may store here; `update` keeps its entries from being stored twice.
    if (call.type === 'store' && store.update !== undefined) this.producers.delete(place);
    const refusal = sealed ? SEALED : this.takeLane(place, call.producer) ? undefined : OTHER_WRITER;
    if (call.type === 'store')
      return refusal ? call.sends.map(() => refusal) : storeNew(store, segmentId, snapshot, name, call.sends);
    return refusal ?? { type: 'opened', ...watermarkOf(window.watermark(name)) };
  }

  private takeLane(place: string, id: string): boolean {
    const now = performance.now();
    // The map is in the order of the last requests, so the expired producers come first.
    for (const [other, { calledAt }] of this.producers) {
      if (now - calledAt < PRODUCER_EXPIRES_MS) break;
      this.producers.delete(other);
    }
    if ((this.producers.get(place)?.id ?? id) !== id) return false;
    this.producers.delete(place);
    this.producers.set(place, { id, calledAt: now });
    return true;
  }

  private inTurn<T>(key: string, work: () => Promise<T>): Promise<T> {
    const turns = getOrCreate(this.running, key, () => new Sequence());
    return turns
      .run(work)
      .finally(() => turns.size === 0 && this.running.get(key) === turns && this.running.delete(key));
  }
}

/** Stores the entries that the segment does not have yet, in as many writes as the store needs. Returns one result for each. */
async function storeNew(
  store: CopyStore,
  segmentId: number,
  snapshot: DedupSnapshot,
  name: string,
  sends: readonly CopySend[],
): Promise<object[]> {
  const all: object[] = [];
  let known = snapshot;
  while (all.length < sends.length) {
    const waiting = sends.slice(all.length);
    const some = store.writeLimits === undefined ? waiting : firstEntries(waiting, store.writeLimits);
    let results: object[] = [];
    const decide = (window: DedupSnapshot) => {
      const judged = admit(DedupWindow.restore(window), name, some, store.maxEntryBytes);
      [results, known] = [judged.results, judged.window];
      return judged;
    };
    // Another process may have moved the window since it was read, so `update` judges the entries while the segment is locked.
    const outcome = await (store.update?.(segmentId, decide) ?? storeUnlocked(store, segmentId, decide(known)));
    all.push(...(outcome === 'stored' ? results : waiting.map(() => SEALED)));
  }
  return all;
}

async function storeUnlocked(store: CopyStore, segmentId: number, { entries, window }: ReturnType<typeof admit>) {
  return entries.length === 0 ? 'stored' : store.store(segmentId, entries, window);
}

async function isRecreated(store: CopyStore, call: LaneCall, signal: AbortSignal): Promise<boolean> {
  if (call.createdAtMs === undefined || call.type === 'close') return false;
  for await (const { segments } of store.layouts(signal)) {
    return (segments.get(call.segmentId)?.createdAtMs ?? call.createdAtMs) !== call.createdAtMs;
  }
  throw new Error('the store has yielded no layout');
}

function watermarkOf(position: SourcePosition | undefined): { watermark?: string } {
  return position === undefined ? {} : { watermark: formatSourcePosition(position) };
}
