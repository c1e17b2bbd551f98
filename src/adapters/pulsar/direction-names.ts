/** The names of the subscriptions and the cursor store for one replication direction of a topic. */
import type { StoreName } from './state/index.js';

/** The subscriptions of one direction: the replicator's on the source, and the pin and read-back ones on the destination. */
export function subscriptionsOf(prefix: string, from: string, to: string) {
  return {
    subscription: `${prefix}.${to}`,
    pinSubscription: `${prefix}.pin.${from}`,
    readSubscription: `${prefix}.read.${from}`,
  };
}

/** Returns the key for a direction's cursors and process list in the destination cluster's state topic. */
export function storeOf(topic: string, from: string, to: string): StoreName {
  return { topic, remote: `${from}>${to}` };
}
