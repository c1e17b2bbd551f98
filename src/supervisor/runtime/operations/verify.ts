/** Compares one direction of a topic as its settings describe it, and repairs it on request. */

import type { Codecs } from '../../../modules/entry/index.js';
import { IsthmusError } from '../../../modules/errors.js';
import type { AuditEvidence } from '../../core/comparison/index.js';
import { messageTtlSeconds, type Selection, settingsFor } from '../../core/selection/index.js';
import type { Clock } from '../../ports/index.js';
import type { DirectionOperations, NamedDirection } from '../../ports/private/index.js';
import { clearDifferences } from '../audit/auditor.js';
import { timeOfDay } from '../audit/compare.js';
import { loadAudited } from '../audit/period.js';
import { untilAllowed } from '../audit/reader.js';
import type { Spool } from '../audit/spool.js';
import { type VerifyOptions, type VerifyResult, verifyDirection } from '../audit/verify.js';
import { SharedLimit } from '../shared-limit.js';

/** How long a comparison waits for messages that a running process has not replicated yet. */
export const PATIENCE_MS = 30_000;
/** If it is unknown whether a process runs, a cursor that rests for this time ends that wait. */
export const STALL_MS = 5_000;

export interface Verification
  extends Pick<
    VerifyOptions,
    'sinceMs' | 'onEvent' | 'onDiffering' | 'onStep' | 'onProgress' | 'onNote' | 'onSent' | 'pace' | 'loadAudited'
  > {
  /** Keeps what is read for other directions. */
  readonly spool?: Spool | undefined;
  /** The limit for what is read from all clusters together. Default: none. */
  readonly bytesPerSecond?: number;
  /** What the audit of a classic topic has seen. */
  readonly audited?: AuditEvidence | undefined;
  readonly repair: boolean;
  readonly codecs: Codecs;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

export function withRate({ bytesPerSecond, ...verification }: Verification): Verification {
  if (bytesPerSecond === undefined) return verification;
  const { clock, signal, spool, pace } = verification;
  const limit = new SharedLimit({ bytesPerSecond }, clock);
  return {
    ...verification,
    async pace(page) {
      await pace?.(page);
      if (!spool?.replayed.has(page)) await untilAllowed(limit, page, signal);
    },
  };
}

/** `selection` needs the policies of the source. `isCleared` says that the audit no longer reports its earlier differences. */
export async function verifyStored(
  operations: DirectionOperations,
  selection: Selection,
  direction: NamedDirection,
  verification: Verification,
): Promise<{ readonly result: VerifyResult; readonly isCleared: boolean }> {
  const { repair: isRepairing, spool, ...options } = withRate(verification);
  const { topic, to, as } = direction;
  const { clock } = options;
  const stored = operations.direction(direction);
  const isRunning = await stored.isRunning();
  return stored.compare(async (ports, repair) => {
    if (isRepairing && repair === undefined) {
      throw new IsthmusError('invalidOperation', `the topic on ${to} has no \`repair\``);
    }
    const startMs = timeOfDay(clock);
    const verify = async () =>
      verifyDirection(
        { ...((await spool?.around(ports, options)) ?? ports), repair: isRepairing ? repair : undefined },
        {
          ...options,
          ttlMs: as === undefined ? messageTtlSeconds(selection, topic) * 1_000 : 0,
          senders: settingsFor(selection, topic).directions.flatMap((pair) => (pair[1] === to ? pair[0] : [])),
          loadAudited: () => loadAudited(ports, options),
          patienceMs: isRunning === false ? 0 : PATIENCE_MS,
          ...(isRunning === undefined && { maxStallMs: STALL_MS }),
        },
      );
    // The lock comes before the comparison, so that the comparison finds the copies of an earlier repair.
    const result = await (isRepairing && repair?.exclusively ? repair.exclusively(verify, options.signal) : verify());
    const isRepaired = isRepairing && result.repaired >= result.missing + result.changed;
    const isCleared = isRepaired && (await clearDifferences(ports.store, startMs, clock).catch(() => false));
    return { result, isCleared };
  });
}
