/** Deduplicates and stores the entries that replicators of other clusters send. */

import { DedupWindow, formatFloors, producerKey } from '../../../modules/dedup-keys/internal.js';
import { formatSourcePosition, type SourcePosition } from '../../../modules/entry/index.js';
import { isRecreated, KeyTurns, RECREATED, SEALED, storeNew, watermarkIn } from '../../copies/index.js';
import type { CopySegment, CopyStore } from '../../ports/index.js';
import type { CopyCall } from './copy-messages.js';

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
  private readonly running = new KeyTurns<string>();

  /** Handles a replicator's request and returns the JSON response. */
  answer(from: string, topic: string, store: CopyStore, call: LaneCall, signal: AbortSignal): Promise<object> {
    const work = async () => {
      if (call.type !== 'close' && (await isRecreated(store, call, signal)))
        return call.type === 'store' ? call.sends.map(() => RECREATED) : RECREATED;
      return this.answerLane(topic, store, producerKey(from, call.source), call);
    };
    return call.type === 'watermark' ? work() : this.running.run(`${call.segmentId} ${topic}`, work);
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
      const { watermark, checksum, floors, last, stamp } = watermarkIn(window, name);
      const known = { type: 'known', ...watermarkOf(watermark), checksum, floors: floors && formatFloors(floors) };
      return { ...known, stamp, last: last && { ...watermarkOf(last.position), checksum: last.checksum } };
    }
    // With several receiving processes, this one may have missed the `close` of an earlier producer. So a producer that any of them
    // has opened may store here; `update` keeps its entries from being stored twice.
    if (call.type === 'store') this.producers.delete(place);
    const refusal = sealed ? SEALED : this.takeLane(place, call.producer) ? undefined : OTHER_WRITER;
    if (call.type === 'store')
      return refusal ? call.sends.map(() => refusal) : storeNew(store, segmentId, name, call.sends);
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
}

function watermarkOf(position: SourcePosition | undefined): { watermark?: string } {
  return position === undefined ? {} : { watermark: formatSourcePosition(position) };
}
