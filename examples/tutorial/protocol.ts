/** The two requests that a replicator makes, and how the destination answers them. Both are JSON. */
import { type OfferJson, parseOffer } from 'isthmus/dedup-keys';
import type { DestinationSegment } from 'isthmus/send-queue';
import { activeSegments } from './layout.js';
import { Refusal, receive } from './receive.js';
import type { Message, Store } from './store.js';

export interface CopyJson {
  readonly segmentId: number;
  readonly producer: string;
  readonly offer: OfferJson;
  readonly messages: readonly Message[];
}

export type Request = { readonly type: 'segments' } | { readonly type: 'store'; readonly copies: readonly CopyJson[] };

/** Sends the text of a request, and returns the text of its response. It must reject after a timeout. */
export type Post = (body: string) => Promise<string>;

export function respond(destination: Store, body: string): string {
  const request: Request = JSON.parse(body);
  if (request.type === 'segments') return JSON.stringify(describeSegments(destination));
  return JSON.stringify(request.copies.map((copy) => storeCopy(destination, copy)));
}

function describeSegments(destination: Store): DestinationSegment[] {
  return activeSegments(destination.read()).map(({ segmentId, range, entryBucketSplits, window }) => {
    return { segmentId, range, entryBucketSplits, snapshot: window };
  });
}

function storeCopy(destination: Store, copy: CopyJson): 'stored' | 'duplicate' | 'refused' {
  try {
    return receive(destination, { ...copy, offer: parseOffer(copy.offer) });
  } catch (error) {
    // A refusal is normal after a split. Any other error fails the request, so that the sender reports it.
    if (error instanceof Refusal) return 'refused';
    throw error;
  }
}
