/**
 * Layout controllers repeat an unchanged state regularly. Nobody waits for those exchanges, so they are collected for some seconds,
 * and the number of requests at rest does not grow with the number of topics.
 */

import { timeOfDay } from '../../../platform/index.js';
import type { ExchangeRequest } from '../../../replication/convergence/index.js';
import { batchExchanges } from '../../../replication/layout-controller/index.js';
import type { Clock, PeerChannel } from '../../ports/index.js';

/** Limits the layouts in one message, because Pulsar's brokers refuse messages above 5 MB. */
const CHANGES = { maxTopics: 10, lingerMs: 100 };
/** A handler for HTTP takes 1 MiB by default. So a state counts as a repeat only up to `MAX_REPEAT_LENGTH` characters. */
const REPEATS = { maxTopics: 500, lingerMs: 5_000 };
const MAX_REPEAT_LENGTH = 1_500;
/** A wait of at least `minMs` ends at a multiple of `stepMs`. By default, only the wait for the next repeat is that long. */
const LONG_WAITS = { minMs: 45_000, stepMs: 10_000 };
/** Bounds the memory for topics that have ended. */
const MAX_REMEMBERED = 200_000;

export function collectExchanges(channel: PeerChannel, clock: Clock): PeerChannel {
  const changes = batchExchanges(channel, { ...CHANGES, clock });
  const repeats = batchExchanges(channel, { ...REPEATS, clock });
  /** By peer and topic: the state of the last exchange, if the peer has accepted it. */
  const accepted = new Map<string, string>();
  return {
    async exchange(peer, requests, signal) {
      const key = JSON.stringify([peer, requests.map(({ topic }) => topic)]);
      const text = JSON.stringify(requests.map(withoutTimes));
      const isRepeat = accepted.get(key) === text;
      accepted.delete(key);
      const reply = await (isRepeat ? repeats : changes).exchange(peer, requests, signal);
      const isAccepted = reply.type === 'answered' && reply.results.every(({ error }) => error === undefined);
      if (accepted.size >= MAX_REMEMBERED) accepted.clear();
      if (isAccepted && text.length <= MAX_REPEAT_LENGTH) accepted.set(key, text);
      return reply;
    },
  };
}

/** Returns a clock for controllers whose long waits end together, so that their reloads of the layouts can share a query. */
export function wakingTogether(clock: Clock): Clock {
  const { minMs, stepMs } = LONG_WAITS;
  const rounded = (ms: number) => Math.ceil((clock.now() + ms) / stepMs) * stepMs - clock.now();
  return {
    now: () => clock.now(),
    timeOfDay: () => timeOfDay(clock),
    sleep: (ms, signal) => clock.sleep(ms < minMs ? ms : rounded(ms), signal),
  };
}

function withoutTimes({ topic, state: { revision, sentAtMs, ...state } }: ExchangeRequest): object {
  return { topic, state };
}
