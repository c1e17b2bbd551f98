/** Says what has dropped the backlog of the audit on a source. A broker keeps no record of that, so this goes by its present limits. */
import type { Fact } from '../../../supervisor/core/subscriptions/index.js';

export interface DropSigns {
  /** True if this process has lately cleared a backlog of the audit on that cluster. */
  readonly hasGivenWay: boolean;
  /** 0 without a time to live, and undefined if that is unknown. */
  readonly ttlSeconds: number | undefined;
  readonly hasQuota: Fact;
}

export function whyDropped({ hasGivenWay, ttlSeconds, hasQuota }: DropSigns, partition: number): string {
  const backlog = `backlog in partition ${partition}`;
  if (hasGivenWay) return `The audit has given up its ${backlog} to stay below a backlog quota`;
  const ttl = ttlSeconds ? `the time to live of ${ttlSeconds.toLocaleString('en-US')} s` : 'a time to live';
  const limits = [...(ttlSeconds === 0 ? [] : [ttl]), ...(hasQuota === 'no' ? [] : ['a backlog quota'])];
  if (limits.length === 0)
    return `The topic has no time to live and no backlog quota now, so an operator has probably cleared the audit's ${backlog}`;
  return `The audit's ${backlog} was dropped by ${limits.join(' or ')}, unless an operator has cleared it`;
}
