/** The protocol between the layout controllers of two clusters: a request carries the sender's state, a result answers it. */
import type { IsthmusError } from '../../modules/errors.js';
import type { PeerState } from '../../modules/merge-rule/internal.js';

/** A layout update: the request in which a cluster sends its layout state for one topic to a peer. */
export interface ExchangeRequest {
  readonly topic: string;
  readonly state: PeerState;
}

/**
 * Why a peer has refused the state that it got:
 * - `wrongTerm`: the state was meant for an earlier controller of the receiver. The current one has ignored it, and has answered
 *   with its own state.
 * - `foldLimit`: the sender has more segments or buckets than the receiver accepts from peers. The receiver stores the state, but
 *   does not add the boundaries.
 * - `notMember`: the sender is not in the replication set of the topic.
 * - `unknownTopic`: the receiver does not have the topic yet. The sender tries again.
 * - `notLeader`: the process that got the state is not the controller of the topic, and does not know which process is.
 * - `invalidState`: the state breaks a rule. The message names the field.
 * - `failed`: the receiver could not change its layout. The sender tries again.
 */
export const EXCHANGE_ERRORS = [
  ...(['wrongTerm', 'foldLimit', 'notMember', 'unknownTopic', 'notLeader', 'invalidState', 'failed'] as const),
];

/**
 * Why the exchange of layout states with a peer has failed.
 *
 * @useDeclaredType
 */
export type ExchangeErrorCode = (typeof EXCHANGE_ERRORS)[number];

/** A controller's response to a peer's layout update for one topic. Contains the responder's layout state, an error, or both. */
export interface ExchangeResult {
  readonly topic: string;
  /** The responding cluster's layout state for the topic, if available. */
  readonly state?: PeerState;
  readonly error?: { readonly code: ExchangeErrorCode; readonly message: string };
}

/** A topic whose data in a peer controller's message is invalid. The other topics in that message are still processed. */
export interface RefusedTopic {
  readonly topic: string;
  readonly refusal: IsthmusError;
}

/**
 * Handles a batch of requests from a peer controller. Returns one result per request, in order: the result of the callback
 * `exchange` if the request is valid, otherwise an error.
 */
export async function answerRequests(
  [...requests]: readonly (ExchangeRequest | RefusedTopic)[],
  exchange: (valid: readonly ExchangeRequest[]) => Promise<readonly ExchangeResult[]>,
): Promise<ExchangeResult[]> {
  const valid = requests.filter((request) => 'state' in request);
  const answered = valid.length === 0 ? [] : [...(await exchange(valid))];
  if (answered.length !== valid.length || answered.some(({ topic }, i) => topic !== valid[i]?.topic)) {
    throw new Error(
      `the exchange handler returned ${answered.length} results, not one for each of ${valid.length} topics in the same order`,
    );
  }
  return requests.map((request) => {
    if ('state' in request) return answered.shift() as ExchangeResult;
    return { topic: request.topic, error: { code: 'invalidState', message: request.refusal.message } };
  });
}
