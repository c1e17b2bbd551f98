/**
 * Lets the controllers of different clusters exchange messages over Pulsar. A controller writes its request to the other
 * cluster's state topic (the compacted topic in which isthmus stores its state), and that cluster's controller replies there.
 */

import { messageOf, show } from '../../../modules/errors.js';
import { detached } from '../../../platform/index.js';
import {
  answerRequests,
  type ExchangeResult,
  type RefusedTopic,
  readExchangeRequests,
  readExchangeResults,
} from '../../../replication/convergence/index.js';
import type { ExchangeHandler, PeerChannel } from '../../../supervisor/ports/index.js';
import type { StateTopic } from './topic.js';

/**
 * Creates a channel that sends layout requests to peer clusters through their state topics. `from` is the local cluster. A peer that
 * you set in `states` later is used too. Removing one from the map has no effect.
 */
export function statePeerChannel(from: string, states: ReadonlyMap<string, Pick<StateTopic, 'ask'>>): PeerChannel {
  const first = new Map(states);
  return {
    async exchange(peer, given, signal) {
      const requests = detached(given);
      signal.throwIfAborted();
      const state = states.get(peer) ?? first.get(peer);
      if (state === undefined) return { type: 'failed', reason: `there is no cluster ${show(peer)}` };
      if (requests.length === 0) return { type: 'answered', results: [] };
      try {
        const answer = await state.ask({ exchange: { from, requests } }, signal);
        const results = readExchangeResults((answer as { readonly results?: unknown }).results);
        return { type: 'answered', results: results.map((result) => ('refusal' in result ? refused(result) : result)) };
      } catch (error) {
        signal.throwIfAborted();
        return { type: 'failed', reason: messageOf(error) };
      }
    },
  };
}

/**
 * Answers the layout requests that controllers of peer clusters write to the local cluster's state topic. Returns a function that
 * stops answering.
 */
export function answerPeers(state: Pick<StateTopic, 'answer'>, handler: ExchangeHandler): () => void {
  const answer = async (from: string, requests: unknown) => ({
    results: await answerRequests(readExchangeRequests(requests), (valid) => handler.exchange(from, valid)),
  });
  return state.answer((question) => {
    const { exchange } = question as { readonly exchange?: { readonly from?: unknown; readonly requests?: unknown } };
    if (exchange === undefined) return undefined;
    return answer(String(exchange.from), exchange.requests);
  });
}

function refused({ topic, refusal }: RefusedTopic): ExchangeResult {
  return { topic, error: { code: 'invalidState', message: refusal.message } };
}
