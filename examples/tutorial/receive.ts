/** The destination's side: stores each copy once. */
import { DedupWindow, type Offer } from 'isthmus/dedup-keys';
import type { Message, Store } from './store.js';

/** A whole batch or a part of a batch, on its way to one segment of the destination. */
export interface Copy {
  readonly segmentId: number;
  /** The producer key, which names the source segment. */
  readonly producer: string;
  readonly offer: Offer;
  readonly messages: readonly Message[];
}

export class Refusal extends Error {}

/** Returns when the destination has the copy. Throws a `Refusal` if the sender must plan the batch again. */
export function receive(destination: Store, copy: Copy): 'stored' | 'duplicate' {
  return destination.transaction((segments) => {
    const segment = segments[copy.segmentId];
    if (segment === undefined || segment.isSealed) throw new Refusal(`segment ${copy.segmentId} is sealed or unknown`);

    // 1. Restore the window inside the transaction. A window kept in memory would be wrong after a rollback.
    const window = DedupWindow.restore(segment.window);

    // 2. Offer the copy.
    const answer = window.offer(copy.producer, copy.offer);
    if (answer.type === 'duplicate') return 'duplicate';
    if (answer.type !== 'accept') throw new Refusal(`segment ${copy.segmentId} refuses the copy: ${answer.type}`);

    // 3. Advance the window. This must come before `snapshot()`.
    answer.commit();

    // 4. Store the messages and the window together.
    segment.batches.push(copy.messages);
    segment.window = window.snapshot();
    return 'stored';
  });
}
