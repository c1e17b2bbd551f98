/** Says why a standby is not up to date, and what settles that. */
import { switchAdvice } from '../switch-advice.js';
import { type Planned, sumOf } from './direction.js';

export const LACKS_POSITIONS =
  'copies lack the position of their originals, which brokers write from 3.0.11, 3.3.6 and 4.0.4 on';

export type Place = Readonly<Record<'topic' | 'name' | 'from' | 'to', string>>;

export function reasonOf(plans: readonly Planned[], partitions: number, place: Place): string | undefined {
  const { from, to } = place;
  if (plans.length < partitions) return `${from} or ${to} does not report all partitions`;
  if (plans.some(({ lacksPositions }) => lacksPositions)) return LACKS_POSITIONS;
  if (plans.some(({ isBlocked }) => isBlocked)) return `an open transaction on ${to} holds the later messages back`;
  const skips = `a failover would skip messages: they are unacknowledged on ${from}, but acknowledged, deleted or missing on ${to}`;
  const reasons = [
    ...(plans.some((one) => one.skips) ? [skips] : []),
    ...(sumOf(plans, 'doubted') > 0 ? [doubtOf(place)] : []),
  ];
  return reasons.join('; ') || undefined;
}

function doubtOf({ topic, name, from, to }: Place): string {
  const what = `messages stay unacknowledged on ${to}, because they were rewound there, or acknowledged on ${from} without evidence of a consumer`;
  const remedy = `change the setting active to ${from}, or ${switchAdvice(topic, name, to, from)}`;
  return `${what}. They may never have been processed, so consume them on ${to} if they are needed. If the application runs on ${from}, and ${to} is only its standby, ${remedy}`;
}

export function orphanReason({ name, from, to }: Place): string {
  return `the active cluster ${from} lacks the subscription, so its backlog on ${to} grows. If no application needs ${name} any more, unsubscribe it on ${to} too`;
}

export function quotaReason({ from, to }: Place): string {
  return `the subscription on ${to} is near its backlog quota. Let the consumers on ${from} catch up, or raise the quota on ${to}`;
}
