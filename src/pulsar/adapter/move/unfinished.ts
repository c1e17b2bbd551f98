/** The problem of a cut-over that keeps applications waiting. */
import type { Condition } from '../../../supervisor/core/health/index.js';
import type { CutoverStage } from '../../../supervisor/ports/index.js';
import type { GroupRecord } from '../../../supervisor/ports/private/index.js';

/** `failure` says why the fence cannot be held. */
export function* unfinishedCutover(
  place: { readonly topic: string; readonly from: string; readonly to: string },
  stage: CutoverStage | undefined,
  group: GroupRecord | undefined,
  failure: string | undefined,
): Iterable<Condition> {
  const { name = place.topic, phase, keepsClients = false } = group ?? {};
  const isWaiting = phase === 'committing' || phase === 'undoing' || (phase === 'stopping' && keepsClients);
  if (stage !== 'fencing' && !isWaiting) return;
  const stopped = keepsClients ? 'closed the address of the clients' : 'stopped the producers';
  const what = phase === 'undoing' ? 'an undo has begun' : `a cut-over has ${stopped}`;
  yield {
    code: 'cutoverUnfinished',
    place,
    cause: `${what}, and has not ended${failure ? `: ${failure}` : ''}`,
    ...(name === place.topic && !keepsClients && phase !== 'undoing'
      ? { command: ['cutover', name] }
      : { remedy: `repeat the command for ${name}, with or without --undo` }),
  };
}
