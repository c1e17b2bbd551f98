/** A broker that uses nothing of isthmus. It has one log, and each cluster fetches the messages of the others by their count. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { BrokerFactory, BrokerMessage, ConsumedBatch } from 'isthmus/testing';

interface Stored extends BrokerMessage {
  readonly origin: string;
}

interface Requests {
  /** `counts` has the number of messages that the caller has of each origin. */
  fetch(caller: string, counts: Readonly<Record<string, number>>): Promise<Stored[]>;
}

export interface Traits {
  readonly hasOwnTimers?: boolean;
  /** Each fetch takes real time and returns one message, and the next fetch comes 20 s later. */
  readonly isSlow?: boolean;
  /** The bug of passing on the messages of other clusters. The counts still prevent duplicates. */
  readonly passesOn?: boolean;
  readonly segmentOf?: (key: string) => ConsumedBatch['segment'];
}

const WHOLE = { range: { start: 0, end: 0xffff }, entryBucketSplits: [] };

export function pulling({ hasOwnTimers, isSlow, passesOn, segmentOf }: Traits = {}): BrokerFactory<Requests> {
  return (cluster) => {
    const log: Stored[] = [];
    const counts: Record<string, number> = {};
    const confirmed = new Map<string, number>();
    let consumed = 0;
    const append = (message: Stored) => {
      log.push(message);
      counts[message.origin] = (counts[message.origin] ?? 0) + 1;
    };
    const fetch: Requests['fetch'] = async (caller, has) => {
      if (isSlow) await sleep(1);
      confirmed.set(caller, Math.max(confirmed.get(caller) ?? 0, has[cluster] ?? 0));
      const origins = passesOn ? Object.keys(counts) : [cluster];
      const missing = origins.flatMap((one) => log.filter(({ origin }) => origin === one).slice(has[one] ?? 0));
      return isSlow ? missing.slice(0, 1) : missing;
    };
    return {
      open({ peers, wait, onError, signal }) {
        const pull = async (peer: Requests) => {
          while (!signal.aborted) {
            const before = { ...counts };
            const messages = await peer.fetch(cluster, before).catch((error) => void onError(error));
            const fresh = messages?.filter(({ origin }) => counts[origin] === before[origin]) ?? [];
            for (const message of fresh) append(message);
            await (hasOwnTimers ? sleep(2) : wait(isSlow ? 20_000 : 50));
          }
        };
        for (const peer of peers.values()) void pull(peer);
        return {
          requests: { fetch },
          produce(messages) {
            for (const message of messages) append({ ...message, origin: cluster });
          },
          consume() {
            const messages = log.slice(consumed);
            consumed = log.length;
            return messages.map((message) => ({ segment: segmentOf?.(message.key) ?? WHOLE, messages: [message] }));
          },
          backlog: () => (counts[cluster] ?? 0) - Math.min(...[...peers.keys()].map((to) => confirmed.get(to) ?? 0)),
        };
      },
    };
  };
}
