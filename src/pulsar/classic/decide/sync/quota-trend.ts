/** Decides when the backlog of a standby is reported as a threat to its quota. A report comes earlier than any message is given up. */
import { type AuditBacklog, GIVE_WAY_AT } from '../../../../supervisor/core/comparison/index.js';

/** The fraction of a quota that the fullest partition has used at one time. */
export interface QuotaSample {
  readonly atMs: number;
  readonly used: number;
}

/** Below this fraction, growth is no threat. Otherwise each short burst would be reported. */
export const WATCHED_FROM = 0.5;
/** Each round takes a part of the backlog, which must not end a report that has just begun. */
const REPORTED_DOWN_TO = 0.4;
/** A backlog grows between two rounds and shrinks in each, so a trend has to span several rounds. */
const TREND_MS = { least: 30_000, most: 120_000 };
/** The time that an operator gets to react. */
const AHEAD_MS = 600_000;

export function usedOf(backlogs: readonly AuditBacklog[]): number {
  const fraction = (value: number, limit: number) => (limit > 0 ? value / limit : 0);
  const fractions = backlogs
    .filter(({ entries }) => entries > 0)
    .map(({ bytes, ageMs, quota }) => Math.max(fraction(bytes, quota.bytes), fraction(ageMs, quota.ageMs)));
  return Math.max(0, ...fractions);
}

export function withSample(samples: readonly QuotaSample[], sample: QuotaSample): readonly QuotaSample[] {
  return [...samples.filter(({ atMs }) => sample.atMs - atMs <= TREND_MS.most), sample];
}

/** True if the quota is nearly full, or will be full soon at the recent growth. */
export function isFilling(samples: readonly QuotaSample[]): boolean {
  const first = samples[0];
  const last = samples.at(-1);
  if (first === undefined || last === undefined || last.used < REPORTED_DOWN_TO) return false;
  if (samples.every(({ used }) => used < WATCHED_FROM)) return false;
  if (last.used >= GIVE_WAY_AT) return true;
  const spanMs = last.atMs - first.atMs;
  return spanMs >= TREND_MS.least && last.used + ((last.used - first.used) * AHEAD_MS) / spanMs >= 1;
}
