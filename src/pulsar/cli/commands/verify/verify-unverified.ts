/** Adds to the result of `verify` that the audit has seen the source delete messages that were never compared. */

import { systemClock } from '../../../../platform/index.js';
import { commandFor } from '../../../../supervisor/core/health/index.js';
import { classicSettingsFor } from '../../../../supervisor/core/selection/index.js';
import { keepersOf } from '../../../classic/topics/index.js';
import { type ClassicDirection, type ClassicResult, unverifiedIn } from '../../../classic/verify/index.js';
import type { Operator } from '../../operate/operator.js';

export async function withUnverified<Result extends ClassicResult>(
  { config, operation, suggest }: Operator,
  direction: ClassicDirection,
  result: Result,
): Promise<Result> {
  const { topic, from, source, destination } = direction;
  if (!classicSettingsFor(config.classicTopics ?? new Map(), topic)?.audit) return result;
  // Before an audit has begun, reading the state topic would create it.
  if (!(await source.replication(topic))?.keepers.has(keepersOf(direction).source)) return result;
  const unverified = await unverifiedIn(destination.auditStore(topic, from), systemClock);
  const sinceMs = Date.now() - (operation.lastSeconds ?? Number.POSITIVE_INFINITY) * 1_000;
  if (unverified === undefined || unverified.atMs < sinceMs) return result;
  const doubt = `${unverified.cause}. To close that report: ${suggest(commandFor('accept-loss', direction))}`;
  return {
    ...result,
    result: result.result === 'different' ? 'different' : 'cannotTell',
    doubt: result.doubt === undefined ? doubt : `${result.doubt}; ${doubt}`,
    doubtCode: undefined,
  };
}
