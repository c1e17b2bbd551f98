/** Says why a mirror is not up to date. */
import { MAY_BLOCK, type QuotaThreat } from '../../../supervisor/core/health/index.js';
import type { Planned } from './direction.js';

export const LACKS_POSITIONS =
  'copies lack the position of their originals, which brokers write from 3.0.11, 3.3.6 and 4.0.4 on';

type Place = Readonly<Record<'from' | 'to', string>>;

export function reasonOf(plans: readonly Planned[], partitions: number, { from, to }: Place): string | undefined {
  if (plans.length < partitions) return `${from} or ${to} does not report all partitions`;
  if (plans.some(({ lacksPositions }) => lacksPositions)) return LACKS_POSITIONS;
  if (plans.some(({ isBlocked }) => isBlocked)) return `an open transaction on ${to} holds the later messages back`;
  if (!plans.some(({ skips }) => skips)) return undefined;
  return `a failover would skip messages: they are unacknowledged on ${from}, but acknowledged, deleted or missing on ${to}`;
}

export function quotaReason({ from, to }: Place, threat: QuotaThreat): string {
  const doubt = threat === 'mayBlock' ? `, ${MAY_BLOCK}` : '';
  return `the subscription on ${to} is near its backlog quota${doubt}. Let the consumers on ${from} catch up, or raise the quota on ${to}`;
}
