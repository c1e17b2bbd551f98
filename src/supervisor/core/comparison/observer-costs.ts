/** Says what the audit and the follower can cost the applications of a classic topic on one cluster. */
import { type BacklogSize, hasQuota } from './quota.js';
import { isLimited, type Rate } from './read-pace.js';

/** The limits that apply to each partition, and the traffic of the busiest one. */
export interface TopicLimits {
  readonly quota: BacklogSize;
  readonly dispatchRate: Rate | 'unknown';
  readonly published: Rate;
}

export interface Observers {
  readonly isAudited: boolean;
  readonly isFollowed: boolean;
}

const number = (value: number) => value.toLocaleString('en-US', { maximumFractionDigits: value < 10 ? 1 : 0 });

export function* observerCosts(
  { quota, dispatchRate, published }: TopicLimits,
  { isAudited, isFollowed }: Observers,
): Iterable<{ readonly what: string; readonly remedy: string }> {
  const both = (ofAudit: string, ofFollower: string) =>
    [isAudited && ofAudit, isFollowed && ofFollower].filter(Boolean).join(' and ');
  if (hasQuota(quota)) {
    const holders = both('the subscriptions of the audit', 'the subscriptions of a standby');
    yield {
      what: `while isthmus is down, ${holders} fill the backlog quota ${untilFull(quota, published)}. The brokers then block producers, or evict messages`,
      remedy:
        'run a second process, or let the quota hold your longest outage. Before you stop isthmus for good, use isthmus end',
    };
  }
  const readers = both('the audit', 'syncing acknowledgements');
  if (dispatchRate === 'unknown') {
    yield {
      what: `the dispatch rate, which consumers would share with ${readers}, cannot be read`,
      remedy: 'name a layoutToken of a tenant admin, or look at that policy yourself',
    };
  } else if (isLimited(dispatchRate)) {
    const units = (['messages', 'bytes'] as const).filter((unit) => Number.isFinite(dispatchRate[unit]));
    const rate = (of: Rate) => units.map((unit) => `${number(of[unit])} ${unit}/s`).join(' and ');
    yield {
      what: `consumers share a dispatch rate of ${rate(dispatchRate)} with ${readers}; producers write ${rate(published)} now`,
      remedy: `leave free ${both('twice the traffic for each audited direction', 'the traffic once for syncing')}, or limit the consumers with subscriptionDispatchRate instead`,
    };
  }
}

function untilFull({ bytes, ageMs }: BacklogSize, published: Rate): string {
  const bySizeMs = bytes > 0 ? (1_000 * bytes) / published.bytes : Number.POSITIVE_INFINITY;
  if (ageMs > 0 && ageMs <= bySizeMs) return `by age, after ${timeText(ageMs)} at the earliest`;
  const when =
    published.bytes > 0
      ? `in about ${timeText(bySizeMs)} at the present traffic`
      : 'in a time that is unknown, because the brokers report no traffic now';
  return `of ${number(bytes)} bytes, ${when}`;
}

const UNITS = [
  ['days', 86_400_000],
  ['h', 3_600_000],
  ['min', 60_000],
] as const;

function timeText(ms: number): string {
  const [unit, size] = UNITS.find(([, size]) => ms >= 2 * size) ?? ['s', 1_000];
  return `${number(Math.floor(ms / size))} ${unit}`;
}
