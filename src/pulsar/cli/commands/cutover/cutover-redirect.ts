/** Lets `cutover` end a redirection that version 0.3.0 has left unfinished. */

import { namespaceOf } from '../../../../supervisor/core/selection/index.js';
import { unfinishedRedirection } from '../../../adapter/cluster/index.js';
import type { Session } from '../../operate/session.js';
import { namedAmong } from '../../targets.js';
import { begunMove, endsOf } from './cutover-group.js';

/** Ends the redirection of the named namespaces, so that an ordinary cut-over or undo can follow. */
export async function endRedirection(session: Session, onStep: (text: string) => void): Promise<void> {
  const { call, topics } = session;
  const named = new Set(call.topics.flatMap((topic) => namedAmong({ ...call, topic }, topics.keys())).map(namespaceOf));
  const redirection = await unfinishedRedirection(
    [...topics.keys()]
      .filter((topic) => named.has(namespaceOf(topic)))
      .flatMap((topic) => begunMove(session, topic) ?? [])
      .map((move) => endsOf(session, move)),
  );
  if (redirection === undefined) return;
  if (redirection.isMarked && (call['dry-run'] || (call.undo && !call.force)))
    throw new Error(
      'a redirection of the clients has not ended. Repeat the cut-over without --dry-run, or end it with --undo --force',
    );
  if (call['dry-run']) return;
  const skipped = redirection.isMarked ? '. Consumers that have followed it may have skipped messages' : '';
  onStep(
    `warning: ending the redirection that an earlier version has begun. Restart all clients on the ${call.undo ? 'source' : 'destination'} afterwards${skipped}`,
  );
  await redirection.end();
}
