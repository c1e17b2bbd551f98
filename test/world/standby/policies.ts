/** The policies that limit a backlog. Their values are small, because a world has few messages and lasts for minutes. */
import type { Policies } from '../broker/disk.js';
import { EVICTION } from '../broker/quotas.js';
import type { Dice } from '../machine/dice.js';

export const NO_LIMITS: Policies = {
  messageTTL: 0,
  subscriptionExpirationTime: 0,
  backlogQuota: undefined,
  ageQuota: undefined,
};

export function drawLimit(dice: Dice): Policies {
  const policy = dice.pick(['producer_request_hold', 'producer_exception', EVICTION]);
  const bySize = { backlogQuota: { limitSize: dice.span(1_000, 8_000), limitTime: -1, policy } };
  return dice.pick<Policies>([
    bySize,
    bySize,
    { ageQuota: { limitSize: -1, limitTime: dice.span(30, 120), policy } },
    { messageTTL: dice.span(10, 120) },
    { subscriptionExpirationTime: dice.int(1, 2) },
  ]);
}

export function retentionOf(minutes: number): Policies {
  return { retention: { retentionTimeInMinutes: minutes, retentionSizeInMB: minutes === 0 ? 0 : -1 } };
}
