/** Connects the layout controllers of this process with those of other clusters. One request can contain several topics. */

import { after, callHost, detached, orAborted, systemClock } from '../../platform/index.js';
import type { Clock } from '../../platform/ports/index.js';
import type { ExchangeRequest, ExchangeResult } from '../convergence/index.js';
import type { LayoutController } from './layout-controller.js';
import type { ExchangeHandler, ExchangeReply, PeerChannel } from './ports/index.js';

/**
 * Handles layout exchange requests from other clusters by calling each topic's controller. Topics fail independently.
 *
 * @example
 * ```ts
 * const controllers = new Map<string, LayoutController>();
 * const handler = createExchangeHandler((topic) => controllers.get(topic));
 * ```
 */
export function createExchangeHandler(find: (topic: string) => LayoutController | undefined): ExchangeHandler {
  return {
    exchange: (from, requests) =>
      Promise.all(
        requests.map(async ({ topic, state }): Promise<ExchangeResult> => {
          const controller = callHost('the search for a topic', () => find(topic));
          if (controller !== undefined) return controller.receive(from, state);
          return { topic, error: { code: 'unknownTopic', message: `there is no topic ${topic} here` } };
        }),
      ),
  };
}

interface Waiting {
  readonly requests: readonly ExchangeRequest[];
  readonly resolve: (reply: ExchangeReply) => void;
  readonly reject: (reason: unknown) => void;
}

/**
 * Wraps a channel so that concurrent layout exchanges with the same cluster are batched into one request. `lingerMs` is how long
 * to wait for a batch to fill. Aborting one topic's exchange does not abort the batch.
 */
export function batchExchanges(
  channel: PeerChannel,
  options: { readonly maxTopics?: number; readonly lingerMs?: number; readonly clock?: Clock } = {},
): PeerChannel {
  const { maxTopics = 100, lingerMs, clock = systemClock } = options;
  const later = lingerMs === undefined ? queueMicrotask : (run: () => void) => after(clock, lingerMs, run);
  const queues = new Map<string, Waiting[]>();

  async function call(peer: string, batch: readonly Waiting[]): Promise<void> {
    const requests = batch.flatMap((waiting) => waiting.requests);
    let reply: ExchangeReply;
    try {
      reply = await channel.exchange(peer, requests, new AbortController().signal);
    } catch (error) {
      for (const { reject } of batch) reject(error);
      return;
    }
    let at = 0;
    for (const waiting of batch) {
      const to = at + waiting.requests.length;
      waiting.resolve(reply.type === 'answered' ? { ...reply, results: reply.results.slice(at, to) } : reply);
      at = to;
    }
  }

  function flush(peer: string): void {
    const queue = queues.get(peer) ?? [];
    queues.delete(peer);
    for (let from = 0; from < queue.length; from += maxTopics) void call(peer, queue.slice(from, from + maxTopics));
  }

  return {
    exchange: async (peer, requests, signal) => {
      signal.throwIfAborted();
      const answered = new Promise<ExchangeReply>((resolve, reject) => {
        const queue = queues.get(peer) ?? [];
        if (queue.length === 0) later(() => flush(peer));
        queues.set(peer, queue);
        queue.push({ requests: detached(requests), resolve, reject });
      });
      return orAborted(answered, signal);
    },
  };
}
