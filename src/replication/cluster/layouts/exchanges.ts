/** Sends the states of all controllers, counts the outcomes, and remembers which clusters cannot change a layout. */

import type { PeerState } from '../../../modules/merge-rule/internal.js';
import type { ExchangeResult } from '../../convergence/index.js';
import type { ConvergenceCounts } from '../peer-status.js';
import type { TopicId } from '../store.js';
import { describeRefusal, type Exchanged, type Failed, failed, type Refusal } from '../wire/index.js';
import type { LayoutsOptions } from './options.js';

export type ExchangeOutcome =
  | { readonly type: 'answered'; readonly result: ExchangeResult }
  | {
      /**
       * A peer that is `missing` may get the topic later, with any boundary, so merges wait for it. A peer that is `outside` never
       * takes part: its layout is fixed, or it has deleted this generation.
       */
      readonly type: 'failed' | 'missing' | 'outside';
      readonly reason: string;
    };

type Counts = Pick<ConvergenceCounts, 'exchanges' | 'failedExchanges'>;

/** The answer of a cluster that has the topic, and cannot change its layout. */
export function fixedLayout(topic: string): ExchangeResult {
  return { topic, error: { code: 'unknownTopic', message: 'the layout of the topic is fixed on the peer' } };
}

export class Exchanges {
  readonly #counts = new Map<string, Counts>();
  /** By topic, the clusters whose store lacks `saveLayout`. A description does not show that, and would start a controller each time. */
  readonly #fixed = new Map<string, Set<string>>();

  constructor(private readonly options: Pick<LayoutsOptions, 'exchange'>) {}

  countsOf(peer: string): Counts {
    return this.#counts.get(peer) ?? { exchanges: 0, failedExchanges: 0 };
  }

  isFixed(name: string, cluster: string): boolean {
    return this.#fixed.get(name)?.has(cluster) === true;
  }

  setFixed(name: string, cluster: string, isFixed: boolean): void {
    if (isFixed) this.#fixed.set(name, (this.#fixed.get(name) ?? new Set<string>()).add(cluster));
    else this.#fixed.get(name)?.delete(cluster);
  }

  forget(name: string): void {
    this.#fixed.delete(name);
  }

  async send(peer: string, topic: TopicId, state: PeerState): Promise<ExchangeOutcome> {
    const answering = this.options.exchange(peer, topic, state);
    // No request has been sent, so none is counted.
    if (answering === undefined) return failed('the peer is absent, or has not joined yet');
    const outcome = this.#outcomeOf(peer, topic, await answering);
    // The first exchange between two controllers only tells them each other's terms.
    const hasFailed = outcome.type !== 'answered' || (outcome.result.error?.code ?? 'wrongTerm') !== 'wrongTerm';
    const { exchanges, failedExchanges } = this.countsOf(peer);
    this.#counts.set(peer, { exchanges: exchanges + 1, failedExchanges: failedExchanges + Number(hasFailed) });
    return outcome;
  }

  #outcomeOf(peer: string, topic: TopicId, answer: Exchanged | Refusal | Failed): ExchangeOutcome {
    if (answer.type === 'failed') return answer;
    if (answer.type !== 'exchanged') {
      const type = answer.generation > topic.generation ? 'outside' : 'missing';
      return { type, reason: describeRefusal(topic, answer) };
    }
    const { result } = answer;
    if (result.error?.code !== 'unknownTopic') return { type: 'answered', result };
    this.setFixed(topic.name, peer, true);
    return { type: 'outside', reason: result.error.message };
  }
}
