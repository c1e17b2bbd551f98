/** Lets a copy that ends by itself wait for its writes. */

import { checkFunctions } from '../../modules/errors.js';
import type { TopicDestination } from '../core/index.js';
import type { KafkaRecord } from './types.js';

export interface WriteGate {
  readonly destination: TopicDestination<KafkaRecord>;
  /** No later write starts, or settles. Resolves when the writes under way have ended. */
  shut(): Promise<unknown>;
}

export function gateOf(destination: TopicDestination<KafkaRecord>): WriteGate {
  checkFunctions('destination', destination, 'hashOf', 'positionOf', 'layout', 'storeSpans');
  const writes = new Set<Promise<unknown>>();
  let isShut = false;
  return {
    destination: {
      hashOf: destination.hashOf.bind(destination),
      positionOf: destination.positionOf.bind(destination),
      layout: () => destination.layout(),
      async storeSpans(segmentId, offers, sources) {
        // A rejection would be reported as a failure of the destination.
        if (isShut) return new Promise<never>(() => undefined);
        const write = destination.storeSpans(segmentId, offers, sources);
        writes.add(write);
        try {
          return await write;
        } finally {
          writes.delete(write);
        }
      },
    },
    shut() {
      isShut = true;
      return Promise.allSettled(writes);
    },
  };
}
