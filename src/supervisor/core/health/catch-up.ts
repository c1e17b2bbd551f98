/** Sums up the directions between two clusters that are behind although nothing blocks them. */
import { isOnlySlow } from './direction-conditions.js';
import type { DirectionFacts, SegmentFacts } from './facts.js';
import { BEHIND_MS } from './lag.js';
import type { Condition, Health } from './types.js';

export type CatchUp = NonNullable<Health['catchUps']>[number];
type Limit = CatchUp['limitedBy'];

export const CATCH_UP_LIMITS: Readonly<Record<Limit, { readonly name: string; readonly remedy: string }>> = {
  link: { name: 'the link or the destination', remedy: 'wait, or add bandwidth; more processes do not help' },
  rate: { name: 'the setting rate', remedy: 'wait, or raise the setting rate' },
  memory: { name: 'the memory budget', remedy: 'wait, or raise the setting memory' },
  rebatching: { name: 'the budget for re-batching', remedy: 'wait, or raise the setting budget' },
  cpu: { name: 'the CPU', remedy: 'wait, or start more processes' },
  source: { name: 'the source', remedy: 'look for a dispatch rate, an open transaction or a slow disk on the source' },
};

/** The figures cover about the last minute. They need two polls of the backlogs. */
const SPAN_MS = { min: 10_000, max: 60_000 };
const SAMPLE_MS = 2_000;
/** Figures are outdated if they cover less than this fraction of the topics that lag now. */
const SAME_TOPICS = 0.95;
const BUSY_FRACTION = 0.9;
/** More lagging topics than this between two clusters are one problem. */
const MAX_SINGLE_PROBLEMS = 3;

interface Figures {
  readonly entries: number;
  readonly bytes: number;
  readonly backlog: number;
}

/** What has changed between two looks. */
interface Step extends Figures {
  readonly ms: number;
  readonly busyMs: number;
  readonly limit: Limit;
  readonly topics: number;
}

interface Pair {
  readonly atMs: number;
  readonly busyMs: number;
  readonly byTopic: ReadonlyMap<string, DirectionFacts>;
  readonly steps: readonly Step[];
}

export const pairKey = ({ from, to }: { readonly from?: string; readonly to?: string }) => JSON.stringify([from, to]);

export class CatchUpMeter {
  private pairs: ReadonlyMap<string, Pair> = new Map();

  /** True if the next call of `measure` needs this direction. */
  needs(direction: DirectionFacts): boolean {
    return isOnlySlow(direction) || this.pairs.get(pairKey(direction))?.byTopic.has(direction.topic) === true;
  }

  /** `nowMs` is from a monotonic clock. `busyMs` is the total time for which the process has not been idle. */
  measure(directions: readonly DirectionFacts[], nowMs: number, busyMs: number): readonly CatchUp[] {
    const pairs = new Map<string, Pair>();
    const catchUps: CatchUp[] = [];
    for (const [key, { from, to }] of new Map(directions.filter(isOnlySlow).map((one) => [pairKey(one), one]))) {
      const all = directions.filter((one) => one.from === from && one.to === to);
      const pair = advanced(this.pairs.get(key), all, nowMs, busyMs);
      pairs.set(key, pair);
      catchUps.push({
        from,
        to,
        ...summary(
          pair.steps,
          all.filter((one) => one.isQueued || isOnlySlow(one)),
        ),
      });
    }
    this.pairs = pairs;
    return catchUps;
  }
}

function advanced(pair: Pair | undefined, all: readonly DirectionFacts[], atMs: number, busyMs: number): Pair {
  if (pair !== undefined && atMs - pair.atMs < SAMPLE_MS) return pair;
  const slow = all.filter(isOnlySlow);
  const byTopic = new Map(slow.map((one) => [one.topic, one]));
  if (pair === undefined) return { atMs, busyMs, byTopic, steps: [] };
  const changes = all.flatMap((one) => changeOf(pair.byTopic.get(one.topic), one) ?? []);
  const step = {
    entries: sum(changes, 'entries'),
    bytes: sum(changes, 'bytes'),
    backlog: sum(changes, 'backlog'),
    ms: atMs - pair.atMs,
    busyMs: busyMs - pair.busyMs,
    limit: limitOf(slow),
    topics: pair.byTopic.size,
  };
  const steps = [...pair.steps, step];
  // A burst reaches the topics one by one. Until they lag, they take most of the link without being counted.
  const isOutdated = () => (steps[0]?.topics ?? 0) < SAME_TOPICS * slow.length;
  while (sum(steps.slice(1), 'ms') >= (isOutdated() ? SPAN_MS.min : SPAN_MS.max)) steps.shift();
  return { atMs, busyMs, byTopic, steps };
}

/** Undefined for a direction that is new here, or whose replicator has started again. */
function changeOf(before: DirectionFacts | undefined, { copied, lag }: DirectionFacts): Figures | undefined {
  if (before?.copied === undefined || copied === undefined || copied.entries < before.copied.entries) return undefined;
  return {
    entries: copied.entries - before.copied.entries,
    bytes: copied.bytes - before.copied.bytes,
    backlog: lag?.backlog === undefined ? 0 : lag.backlog - (before.lag?.backlog ?? lag.backlog),
  };
}

function summary(steps: readonly Step[], slow: readonly DirectionFacts[]): Omit<CatchUp, 'from' | 'to'> {
  const backlogs = slow.flatMap(({ lag }) => lag?.backlog ?? []);
  const backlog = backlogs.length === slow.length ? backlogs.reduce((a, b) => a + b) : undefined;
  const ms = sum(steps, 'ms');
  const entries = sum(steps, 'entries');
  const bytes = sum(steps, 'bytes');
  const shrunk = -sum(steps, 'backlog');
  const limit = commonest([limitOf(slow), ...steps.map((step) => step.limit)]);
  // A busy process handles answers late, which looks like a slow link or source.
  const isBusy = limit !== 'rate' && sum(steps, 'busyMs') > BUSY_FRACTION * ms;
  const limitedBy = isBusy ? 'cpu' : limit;
  const rate = ms >= SPAN_MS.min && { bytesPerSecond: Math.round((1_000 * bytes) / ms) };
  if (backlog === undefined) return { limitedBy, ...rate };
  return {
    limitedBy,
    backlog,
    ...(entries > 0 && { backlogBytes: Math.round((backlog * bytes) / entries) }),
    ...rate,
    ...(rate && shrunk > 0 && { remainingMs: Math.round((backlog * ms) / shrunk) }),
  };
}

function limitOf(slow: readonly DirectionFacts[]): Limit {
  const late = slow
    .flatMap(({ segments }) => segments)
    .filter(({ lagMs = 0, waitingFor }) => lagMs > BEHIND_MS && waitingFor.for !== 'parents');
  // Entries that wait for the link fill the memory, and more memory would not help then.
  const isLinkFull = late.some(({ limitedBy }) => limitedBy === 'link');
  const ofSegment = ({ waitingFor, limitedBy }: SegmentFacts): Limit => {
    if (waitingFor.for === 'rateLimit') return 'rate';
    if (waitingFor.for === 'budget') return 'rebatching';
    return limitedBy ?? (waitingFor.for === 'entries' ? 'source' : 'link');
  };
  const limits = late.map(ofSegment);
  // The same holds for entries that wait for a rate.
  const filler = isLinkFull ? 'link' : limits.find((one) => one === 'rate' || one === 'rebatching');
  return commonest(limits.map((one) => (one === 'memory' ? (filler ?? one) : one)));
}

function commonest(limits: readonly Limit[]): Limit {
  const countOf = (limit: Limit) => limits.filter((one) => one === limit).length;
  return [...new Set(limits)].sort((a, b) => countOf(b) - countOf(a))[0] ?? 'link';
}

function sum<Name extends string>(items: readonly Readonly<Record<Name, number>>[], name: Name): number {
  return items.reduce((total, item) => total + item[name], 0);
}

/** Takes the conditions `lagging` of the directions in a catch-up, and returns those that the operator gets. */
export function catchUpConditions(
  { from, to, limitedBy }: CatchUp,
  lagging: readonly Condition[],
): readonly Condition[] {
  if (lagging.length <= MAX_SINGLE_PROBLEMS) return lagging;
  const { name, remedy } = CATCH_UP_LIMITS[limitedBy];
  const cause = `messages of ${lagging.length} topics have waited for more than a minute: ${name} limits the catch-up`;
  return [{ code: 'lagging', place: { from, to }, cause, remedy }];
}

/** The moves that wait for their start are one warning. If starts hang, the moves that have had their turn raise the alarm. */
export function* queueConditions(directions: readonly DirectionFacts[]): Iterable<Condition> {
  const queued = directions.filter(({ isQueued }) => isQueued);
  for (const { from, to } of new Map(queued.map((one) => [pairKey(one), one])).values()) {
    const { length } = queued.filter((one) => one.from === from && one.to === to);
    const cause = `moves start in turns, and ${length} of them ${length === 1 ? 'has' : 'have'} not started yet`;
    yield { code: 'lagging', place: { from, to }, cause, remedy: 'wait, or move fewer topics at a time' };
  }
}
