/**
 * A replicator of the destination that does not drain fills the backlog quota there, and then blocks the producers that have moved. It
 * has nothing to send before the cut-over, and can fail on any later message, so a move watches it while it is configured.
 */

import { messageOf } from '../../../modules/errors.js';
import { sleepOrAbort, systemClock } from '../../../platform/index.js';
import { type Condition, PROBLEM_KINDS, placeText } from '../../../supervisor/core/health/index.js';
import { isAccepted } from '../../../supervisor/core/inventory/index.js';
import type { Move } from '../../../supervisor/core/selection/index.js';
import type { PlacedFinding } from '../../../supervisor/ports/index.js';
import { PollTurns, TimedCache } from '../admin/index.js';
import { ReplicatorDrain } from '../classic/index.js';
import type { AuditedCluster } from '../connection/index.js';
import { readRejectionRemedy } from './inventory/index.js';

type Moved = Pick<Move, 'topic' | 'to' | 'as' | 'accept'>;

/** A move with a classic destination. */
interface Watched {
  readonly move: Moved;
  readonly to: AuditedCluster;
  /** Undefined for a standby to which isthmus is not connected. */
  readonly clusterNamed: (name: string) => AuditedCluster | undefined;
}

const LOOK_MS = 15_000;
const POLLS = new PollTurns(LOOK_MS);
/** A comparison with a standby takes a request for each policy, so a lasting stall does not repeat it at each look. */
const REMEDIES = new TimedCache<string | undefined>(120_000);

function drainOf({ move, to, clusterNamed }: Watched): ReplicatorDrain {
  const remedyOn = (standby: string) => readRejectionRemedy(move.as, to, clusterNamed(standby) ?? standby);
  return new ReplicatorDrain(
    to.admin,
    { topic: move.as, from: move.to },
    {
      adminOf: (standby) => clusterNamed(standby)?.admin,
      rejectionRemedy: (standby) => REMEDIES.get(to.admin, `${standby} ${move.as}`, () => remedyOn(standby)),
    },
  );
}

/** The status and the commands know a move by the name of its source. */
function ofMove({ topic, to, as }: Moved, stall: Condition): Condition {
  const cause = `the destination ${as} on ${to} is not replicated to ${stall.place.to}, and its backlog can block the producers. ${stall.cause}`;
  return { ...stall, place: { ...stall.place, topic }, cause };
}

/** A stall is only advice if the move accepts a failing replicator. Rejects if the cluster fails. */
export async function stallFindings(watched: Watched, signal: AbortSignal): Promise<readonly PlacedFinding[]> {
  const { move } = watched;
  const stalls = await drainOf(watched).stallsNow(signal);
  const severity = isAccepted({ kind: 'standby', name: 'replicator' }, move.accept) ? 'advice' : 'fault';
  return stalls.map((stall) => {
    const { code, place, cause, remedy = PROBLEM_KINDS[code].remedy } = ofMove(move, stall);
    return { severity, code, place, where: placeText(place), what: cause, remedy };
  });
}

export class StallWatch {
  conditions: readonly Condition[] = [];

  constructor(private readonly watched: Watched) {}

  /** Makes requests only while `isDue`. Never rejects. */
  async run(isDue: () => boolean, signal: AbortSignal): Promise<void> {
    const { move, to } = this.watched;
    const drain = drainOf(this.watched);
    for (; !signal.aborted; await sleepOrAbort(systemClock, LOOK_MS, signal)) {
      try {
        const stalls = isDue() ? await POLLS.run([to.admin], () => drain.stalls(), signal) : [];
        this.conditions = stalls.map((stall) => ofMove(move, stall));
      } catch (error) {
        const cause = `the replicators of the destination ${move.as} cannot be read: ${messageOf(error)}`;
        const remedy = `check that ${move.to} answers requests for the statistics of that topic`;
        const known = this.conditions.filter(({ code }) => code === 'replicatorStalled');
        this.conditions = [
          ...known,
          { code: 'lagUnknown', place: { topic: move.topic, cluster: move.to }, cause, remedy },
        ];
      }
    }
  }
}
