/**
 * The last known figures of one cluster: what it had not replicated, and the states of its standbys. Each standby stores its part, so that
 * the figures outlive the cluster and the process. They serve only reports. Times are since the epoch.
 */
import { flag, integer, list, oneOf, optional, record, text } from '../forms/index.js';
import type { SubscriptionFacts } from './facts.js';
import type { SegmentLag } from './lag.js';
import type { LastKnown, LastStandby } from './outages.js';
import type { DirectionLag } from './types.js';

export interface LastFigures {
  readonly lastKnown: readonly LastKnown[];
  readonly standbys: readonly LastStandby[];
}

export const NO_FIGURES: LastFigures = { lastKnown: [], standbys: [] };

/** A cluster is found silent within this time. An older figure of one that answers is no longer measured by its process. */
export const FIGURES_KEPT_MS = 180_000;

/** The pause between two writes: if a figure has changed, and if only the times have. */
export const FIGURES_PAUSE_MS = { changed: 15_000, same: 60_000 };

/** Estimates and the times of a host's clock can have fractions. */
const whole = { ...integer, format: (value: number) => Math.max(0, Math.floor(value)) };

export const LAST_FIGURES = record<LastFigures>({
  lastKnown: list(
    record<LastKnown>({
      topic: text,
      to: text,
      segmentId: optional(integer),
      atMs: whole,
      messages: optional(whole),
      isEstimate: optional(flag),
      entries: optional(whole),
      completeBeforeMs: optional(whole),
    }),
  ),
  standbys: list(
    record<LastStandby>({
      topic: text,
      subscription: text,
      to: text,
      atMs: whole,
      state: oneOf('mirror', 'waiting', 'stopped'),
      skips: optional(whole),
      isAtRisk: optional(flag),
    }),
  ),
});

const backlogKey = ({ topic, to, segmentId }: LastKnown) => `${to}\n${segmentId}\n${topic}`;
const standbyKey = ({ topic, to, subscription }: LastStandby) => `${to}\n${subscription}\n${topic}`;

/** Skips cannot be counted without the active cluster, so the last count stays as long as the state does. */
function withSkipsOf(older: LastStandby | undefined, newer: LastStandby): LastStandby {
  return newer.skips === undefined && older?.state === newer.state ? { ...newer, skips: older.skips } : newer;
}

/** When the cluster was last measured. Undefined without a figure. */
export function measuredAtMs({ lastKnown }: LastFigures): number | undefined {
  return lastKnown.length === 0 ? undefined : lastKnown.reduce((latest, { atMs }) => Math.max(latest, atMs), 0);
}

/** Joins what several processes know. Each segment and each standby counts once, with its newest figure. */
export function newestFigures(all: readonly Partial<LastFigures>[]): LastFigures {
  const byAge = (a: { readonly atMs: number }, b: { readonly atMs: number }) => a.atMs - b.atMs;
  const backlogs = new Map<string, LastKnown>();
  const states = new Map<string, LastStandby>();
  for (const one of all.flatMap(({ lastKnown = [] }) => lastKnown).sort(byAge)) backlogs.set(backlogKey(one), one);
  for (const one of all.flatMap(({ standbys = [] }) => standbys).sort(byAge))
    states.set(standbyKey(one), withSkipsOf(states.get(standbyKey(one)), one));
  return { lastKnown: withoutReplaced([...backlogs.values()]), standbys: [...states.values()] };
}

/** The figure of a sleeping topic is for all its segments. It replaces their older figures, and a newer one replaces it. */
function withoutReplaced(all: readonly LastKnown[]): readonly LastKnown[] {
  const isAsleep = ({ segmentId, entries }: LastKnown) => segmentId === undefined && entries !== undefined;
  const keyOf = ({ topic, to }: LastKnown) => `${to}\n${topic}`;
  const sleptAtMs = new Map(all.filter(isAsleep).map((one) => [keyOf(one), one.atMs]));
  if (sleptAtMs.size === 0) return all;
  const current = all.filter((one) => one.atMs >= (sleptAtMs.get(keyOf(one)) ?? 0));
  const awake = new Set(current.filter((one) => !isAsleep(one)).map(keyOf));
  return current.filter((one) => !isAsleep(one) || !awake.has(keyOf(one)));
}

export function figuresWhere(figures: LastFigures, isWanted: (one: LastKnown | LastStandby) => boolean): LastFigures {
  return { lastKnown: figures.lastKnown.filter(isWanted), standbys: figures.standbys.filter(isWanted) };
}

export function countFigures({ lastKnown, standbys }: LastFigures): number {
  return lastKnown.length + standbys.length;
}

/** Keeps the larger backlogs, and the standbys that are unsafe. */
export function worseHalf({ lastKnown, standbys }: LastFigures): LastFigures {
  const half = <T>(all: readonly T[], weightOf: (one: T) => number) =>
    all.toSorted((a, b) => weightOf(b) - weightOf(a)).slice(0, Math.floor(all.length / 2));
  return {
    lastKnown: half(lastKnown, ({ messages = 0, entries = 0 }) => messages + entries),
    standbys: half(standbys, (one) => Number(!isSafeStandby(one))),
  };
}

export function isSafeStandby({ state, skips, isAtRisk }: LastStandby): boolean {
  return state === 'mirror' && !skips && !isAtRisk;
}

/** `pausedMs` is the time since the last write of this process, which must be at least the shorter pause. */
export function isWriteDue(stored: LastFigures, wanted: LastFigures, pausedMs: number): boolean {
  const timeOf = (atMs: number) => pausedMs >= FIGURES_PAUSE_MS.same && Math.floor(atMs);
  const linesOf = ({ lastKnown, standbys }: LastFigures) => [
    ...lastKnown.map((one) => [backlogKey(one), one.messages, one.isEstimate, one.entries, timeOf(one.atMs)].join()),
    ...standbys.map((one) => [standbyKey(one), one.state, one.skips, one.isAtRisk, timeOf(one.atMs)].join()),
  ];
  const before = new Set(linesOf(stored));
  return before.size !== countFigures(wanted) || linesOf(wanted).some((line) => !before.has(line));
}

/** The figures of one cluster that this process has measured. Replicators and followers forget them when they lose their source. */
export class OwnFigures {
  private readonly backlogs = new Map<string, LastKnown>();
  private readonly standbys = new Map<string, LastStandby>();

  get figures(): LastFigures {
    return { lastKnown: [...this.backlogs.values()], standbys: [...this.standbys.values()] };
  }

  noteSegments({ topic, to }: Pick<DirectionLag, 'topic' | 'to'>, segments: readonly SegmentLag[], atMs: number): void {
    for (const { segmentId, state, backlog, completeBeforeMs } of segments) {
      // A drained segment needs a figure too, which replaces the stored one.
      const rest =
        state === 'drained' ? { entries: 0, completeBeforeMs: atMs } : { entries: backlog, completeBeforeMs };
      const last = { topic, to, segmentId, atMs, ...rest };
      if (last.entries !== undefined) this.backlogs.set(backlogKey(last), last);
    }
  }

  noteAsleep({ topic, to, completeBeforeMs }: DirectionLag, atMs: number): void {
    const last = { topic, to, atMs, entries: 0, completeBeforeMs };
    this.backlogs.set(backlogKey(last), last);
  }

  /** The moved backlog of a scalable topic is in no segment's figure. Several subscriptions lack the same messages. */
  noteMoved(
    { topic, to }: Pick<DirectionLag, 'topic' | 'to'>,
    lines: readonly SubscriptionFacts[],
    atMs: number,
  ): void {
    const messages = Math.max(0, ...lines.map(({ movedMisses = 0 }) => movedMisses));
    const last = { topic, to, atMs, messages };
    const key = backlogKey(last);
    if (messages > 0) this.backlogs.set(key, { ...last, isEstimate: true });
    else if (this.backlogs.has(key) && lines.every(({ misses }) => misses !== undefined))
      this.backlogs.set(key, { ...last, completeBeforeMs: atMs });
  }

  noteStandby(topic: string, line: SubscriptionFacts, isAtRisk: boolean, atMs: number): void {
    const { subscription, to, state, skips } = line;
    if (state === undefined) return;
    const last = { topic, subscription, to, atMs, state, skips, ...(isAtRisk && { isAtRisk }) };
    this.standbys.set(standbyKey(last), withSkipsOf(this.standbys.get(standbyKey(last)), last));
  }

  forgetBefore(oldestMs: number): void {
    for (const all of [this.backlogs, this.standbys])
      for (const [key, { atMs }] of all) if (atMs < oldestMs) all.delete(key);
  }
}
