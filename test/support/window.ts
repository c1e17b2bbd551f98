/** Test helper that checks an entry against the dedup state, and immediately records it if it is accepted. */
import type { DedupWindow, Offer } from '../../src/modules/dedup-keys/index.js';

/** The result of the duplicate check for an entry. `partial` means that only some of the entry's messages are new. */
export type Answer = 'accept' | 'duplicate' | 'gap' | { readonly partial: number };

/** An offer without `previous` is a first send. */
export function storeIn(window: DedupWindow, producer: string, offer: Offer | Omit<Offer, 'previous'>): Answer {
  const answer = window.offer(producer, { previous: undefined, ...offer });
  if (answer.type === 'accept') answer.commit();
  return answer.type === 'partial' ? { partial: answer.partial } : answer.type;
}
