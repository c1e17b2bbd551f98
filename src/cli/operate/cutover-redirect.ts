/** The option `--redirect` of `cutover`, and what an interrupted redirection means for a later command. */
import { PulsarRedirection } from '../../adapters/pulsar/cluster/index.js';
import { namespaceOf } from '../../core/selection/index.js';
import { systemClock } from '../../platform/index.js';
import { namedAmong } from '../targets.js';
import { begunMove, endsOf } from './cutover-group.js';
import type { Session } from './session.js';

interface Running {
  readonly signal: AbortSignal;
  readonly onStep: (text: string) => void;
}

export function redirectionOf(
  session: Session,
  topics: readonly string[],
  { signal, onStep }: Running,
): PulsarRedirection {
  const { redirect: url, force: isForced } = session.call;
  const moves = topics.flatMap((topic) => begunMove(session, topic) ?? []).map((move) => endsOf(session, move));
  return new PulsarRedirection(moves, { url, isForced, signal, onStep, clock: systemClock });
}

/** Completes a redirection of the named namespaces, or ends it for an undo. Before that, their topics cannot be read. */
export async function resumeRedirection(session: Session, running: Running): Promise<void> {
  const { call, topics } = session;
  const named = new Set(call.topics.flatMap((topic) => namedAmong({ ...call, topic }, topics.keys())).map(namespaceOf));
  const redirection = redirectionOf(
    session,
    [...topics.keys()].filter((topic) => named.has(namespaceOf(topic))),
    running,
  );
  const progress = await redirection.progress();
  if (progress === 'none' || (progress === 'begun' && (call.undo || call.redirect !== undefined))) return;
  if (call['dry-run'] || !(call.undo ? call.force : call.redirect))
    throw new Error(
      'a redirection of the clients has not ended. Repeat it with --redirect, or end it with --undo --force',
    );
  await (call.undo ? redirection.cancel() : redirection.send());
}
