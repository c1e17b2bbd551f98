/** Runs the procedures of the recovery point on lists of entries. */

import { hasReached, isAfter } from '../../../../../src/modules/entry/index.js';
import type { ClassicSide, Reading } from '../../../../../src/pulsar/classic/decide/index.js';
import type { PositionRanges } from '../../../../../src/supervisor/core/subscriptions/index.js';
import { at, type Log } from '../../pair.js';

/** The first `count` entries. */
export const first = (count: number): PositionRanges => (count === 0 ? [] : [[undefined, at(count - 1)]]);

export function sideOf(cluster: string, { end }: Log, acknowledged = 0): ClassicSide {
  return { cluster, ledgers: end === undefined ? [] : [end], acknowledged: first(acknowledged) };
}

/** `logs` are by cluster. Also returns how many entries were read. */
export function run<Result>(reading: Reading<Result>, logs: Readonly<Record<string, Log>>) {
  let reads = 0;
  for (let step = reading.next(); ; step = reading.next(false)) {
    if (step.done) return { result: step.value, reads };
    const { side, after, through, visit } = step.value;
    for (const entry of logs[side.cluster]?.entries ?? []) {
      if (!isAfter(entry.position, after) || !hasReached(through, entry.position)) continue;
      reads++;
      if (!visit(entry)) break;
    }
  }
}
