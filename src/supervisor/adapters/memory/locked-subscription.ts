import type { SourcePosition } from '../../../modules/entry/index.js';
import type { LockedSubscription } from '../../ports/index.js';
import type { MemoryTopicStore } from './store.js';

/** Returns an exclusive consumer that locks the subscription from its first use until it is closed. */
export function lockSubscription(store: MemoryTopicStore, name: string): LockedSubscription {
  const lock = () => {
    store.checkHolder(name, locked);
    store.holders.set(name, locked);
  };
  const locked: LockedSubscription = {
    cluster: store.cluster,
    async ends() {
      lock();
      const ends = new Map<number, SourcePosition>();
      for (const [segmentId, { last }] of store.logs) if (last !== undefined) ends.set(segmentId, last);
      return ends;
    },
    async read(visit) {
      lock();
      for (const [segmentId, log] of store.logs) {
        for (const entry of log.unacknowledged(name)) visit(segmentId, entry);
      }
    },
    async acknowledge(segmentId, acknowledgement) {
      lock();
      const log = store.log(segmentId);
      log.progress(name).acknowledge(acknowledgement, log.last);
    },
    async close() {
      if (store.holders.get(name) === locked) store.holders.delete(name);
    },
  };
  return locked;
}
