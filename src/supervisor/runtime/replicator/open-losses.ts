/** Ends a wait for replication with an error if the direction has a loss that no operator has accepted. */

import { IsthmusError } from '../../../modules/errors.js';
import { orAborted, orUndefined } from '../../../platform/index.js';
import { lossText } from '../../core/health/index.js';
import { openLosses, stepBacksOf } from './reports.js';
import type { ProgressPorts } from './stored-progress.js';

const POLL_MS = 200;

/**
 * Reads the stored cursors, because another process may have reported or accepted a loss. Only a stored loss can be accepted, so this
 * waits until the cursors have the loss that this process has found at `foundAtMs`.
 */
export async function refuseOpenLosses(
  { source, remote, cursors, clock }: ProgressPorts,
  signal: AbortSignal,
  foundAtMs: () => number | undefined = () => undefined,
): Promise<void> {
  for (; ; await clock.sleep(POLL_MS, signal)) {
    const loading = orUndefined(() => cursors.load());
    const records = await orAborted(loading, signal);
    if (records === undefined) continue;
    const { stepBacks = [], acceptedUpToMs = -1 } = stepBacksOf(records);
    const latest = openLosses(records).toSorted((a, b) => b.atMs - a.atMs)[0];
    if ((foundAtMs() ?? -1) > (latest?.atMs ?? acceptedUpToMs)) continue;
    if (latest === undefined) return;
    const found = lossText({ from: source.cluster, to: remote.cluster }, latest, stepBacks);
    throw new IsthmusError('invalidState', `${found}. Look for the missing messages, and then call acceptLosses`);
  }
}
