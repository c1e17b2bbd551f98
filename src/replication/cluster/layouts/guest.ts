/**
 * Answers an exchange for a topic that another node sends. A second controller would outbid the owner's term, and be outbid, without end.
 * So a guest takes one step in the stored term, sends nothing, and remembers nothing. The owner finds its changes in the store.
 */
import type { PeerState } from '../../../modules/merge-rule/internal.js';
import type { ExchangeResult } from '../../convergence/index.js';
import type { TopicId } from '../store.js';
import type { Surroundings } from './controller.js';
import { fixedLayout } from './exchanges.js';
import { readChangeable } from './stored.js';
import { Term, type TermOwner } from './term.js';

/** The peer learns of a failure from the answer, and repeats its exchange. */
const NOBODY: TermOwner = { onPush() {}, onTimer() {}, onReload() {}, onFailure() {} };

export async function answerAsGuest(
  { options, calls, ready, peers }: Surroundings,
  { name, generation }: TopicId,
  state: PeerState,
  from: string,
): Promise<ExchangeResult> {
  await ready;
  const stored = await calls.write(name, readChangeable);
  if (stored === 'fixed') return fixedLayout(name);
  if (stored === 'missing' || stored.generation !== generation) throw new Error('the topic has been deleted meanwhile');
  // After a restore, the peer would ignore a lower term than it knows.
  const number = Math.max(stored.term, state.receiverTerm ?? 0);
  const term = new Term(options, calls, NOBODY, name, { ...stored, term: number }, peers(name));
  await term.begin();
  return { topic: name, ...(await term.handle({ type: 'pushed', requestId: 0, from, state })) };
}
