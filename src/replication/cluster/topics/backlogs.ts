/** The backlog of one peer. If the store has `backlog`, the pairs that lag are counted, the oldest count first. */
import { checkInteger, checkObject } from '../../../modules/errors.js';
import type { MessageHashes } from '../../send-queue/index.js';
import type { SegmentBacklog, TopicReads } from '../store.js';
import type { Context } from './context.js';
import { FAR_BEHIND_MS, type Lag } from './lag.js';
import type { Pair } from './pair.js';
import type { PairTally } from './pair-tally.js';
import { loadProgress } from './stored-progress.js';

/** A count can be expensive, and a short lag does not need one. */
const MIN_LAG_MS = 1_000;
/** Under a steady load, some topic always has a write that is not counted. Up to this lag, the sum does without that count. */
const KEEPS_UP_MS = 5_000;
const COUNT_EVERY_MS = 5_000;
/** The counts in a second: enough for all pairs that lag within `roundSeconds`, but only the least while the store is busy. */
const RATE = { least: 5, most: 50, roundSeconds: 20 };
const NO_BACKLOG: SegmentBacklog = { batches: 0, bytes: 0, oldestAtMs: undefined };

/** Its times are elapsed times of the clock. */
interface Count {
  readonly atMs: number;
  /** That of the pair when the count began. */
  readonly seenAtMs: number;
  /** Both are undefined if the count has failed. */
  readonly backlog?: SegmentBacklog | undefined;
  readonly oldestMs?: number | undefined;
}

export class Backlogs<Data, Message extends MessageHashes> {
  /** A count ends with its lag. */
  readonly #counts = new WeakMap<Lag, Count>();
  readonly #running = new WeakSet<Lag>();

  constructor(
    private readonly context: Context<Data, Message>,
    private readonly tally: PairTally<Data, Message>,
    private readonly canCount: () => boolean,
  ) {}

  /** The time of the oldest write that the last count has found, unless the peer has caught up with some writes since. */
  oldestMsOf(pair: Pair<Data, Message>): number | undefined {
    const count = this.#countOfLag(pair);
    return count?.seenAtMs === pair.seenAtMs ? count.oldestMs : undefined;
  }

  backlogOf(pair: Pair<Data, Message>, nowMs: number): SegmentBacklog | undefined {
    if (pair.isUnreadable || pair.drops.length > 0 || !this.canCount()) return undefined;
    if (pair.lag !== undefined) return this.#countOfLag(pair)?.backlog;
    return isRecent(pair.seenAtMs, nowMs) ? NO_BACKLOG : undefined;
  }

  /** Undefined unless the part of each pair is known and recent. It visits only the pairs that lag. */
  sum(nowMs: number): SegmentBacklog | undefined {
    const { lagging, quiet, unreadable } = this.tally;
    if (!this.canCount() || unreadable.size > 0 || !isRecent(quiet.oldest?.atMs ?? nowMs, nowMs)) return undefined;
    if (this.tally.hasDrops) return undefined;
    let sum = NO_BACKLOG;
    for (const pair of lagging) {
      const part = this.#partOf(pair, nowMs);
      if (part === undefined) return undefined;
      sum = added(sum, part);
    }
    return sum;
  }

  everySecond(): void {
    const { clock, isStoreBusy } = this.context;
    const { lagging } = this.tally;
    if (!this.canCount()) return;
    const nowMs = clock.elapsedMs;
    const countedAtMs = (pair: Pair<Data, Message>): number => this.#countOfLag(pair)?.atMs ?? -COUNT_EVERY_MS;
    const due = [...lagging].filter((pair) => {
      const { lag } = pair;
      if (lag === undefined || this.#running.has(lag) || nowMs - (lag.sinceMs ?? nowMs) < MIN_LAG_MS) return false;
      return nowMs - countedAtMs(pair) >= COUNT_EVERY_MS;
    });
    const wanted = isStoreBusy() ? 0 : Math.ceil(lagging.size / RATE.roundSeconds);
    const rate = Math.min(RATE.most, Math.max(RATE.least, wanted));
    due.sort((a, b) => countedAtMs(a) - countedAtMs(b));
    for (const pair of due.slice(0, rate)) clock.start(() => this.#count(pair));
  }

  #countOfLag({ lag }: Pair<Data, Message>): Count | undefined {
    return lag && this.#counts.get(lag);
  }

  #partOf(pair: Pair<Data, Message>, nowMs: number): SegmentBacklog | undefined {
    const count = this.#countOfLag(pair);
    if (count !== undefined) return isRecent(count.atMs, nowMs) ? count.backlog : undefined;
    const isFlowing = pair.isRunning && pair.state === 'copying' && pair.doubt === undefined;
    const isNew = nowMs - (pair.lag?.sinceMs ?? nowMs) < KEEPS_UP_MS && isRecent(pair.seenAtMs, nowMs);
    return isFlowing && isNew ? NO_BACKLOG : undefined;
  }

  async #count(pair: Pair<Data, Message>): Promise<void> {
    const { clock, access, settings } = this.context;
    const { lag, seenAtMs } = pair;
    if (lag === undefined) return;
    this.#running.add(lag);
    const outcome = await access.call('backlog', pair.place, 'background', async (topic) => {
      const backlog = await sumOf(topic, pair);
      const ageMs = backlog?.oldestAtMs === undefined ? undefined : Math.max(0, settings.now() - backlog.oldestAtMs);
      return { backlog, oldestMs: ageMs === undefined ? undefined : clock.elapsedMs - ageMs };
    });
    this.#running.delete(lag);
    this.#counts.set(lag, { atMs: clock.elapsedMs, seenAtMs, ...('value' in outcome && outcome.value) });
    if ('cause' in outcome) clock.report('callFailed', 'backlog has failed', { ...pair.place, ...outcome });
  }
}

function isRecent(atMs: number, nowMs: number): boolean {
  return nowMs - atMs <= FAR_BEHIND_MS;
}

async function sumOf<Data, Message extends MessageHashes>(
  topic: TopicReads<Data>,
  pair: Pair<Data, Message>,
): Promise<SegmentBacklog | undefined> {
  if (topic.backlog === undefined) return undefined;
  let sum = NO_BACKLOG;
  for (const segment of pair.topic.fullLayout.segments.values()) {
    const record = pair.recordOf(segment.segmentId);
    if (record?.state === 'drained') continue;
    const after = record?.confirmed ?? (await loadProgress(topic, pair.progressOwner, segment))?.cursor;
    sum = added(sum, await topic.backlog(segment.segmentId, after));
  }
  return sum;
}

function added(sum: SegmentBacklog, backlog: SegmentBacklog): SegmentBacklog {
  checkObject('its result', backlog);
  const { batches, bytes, oldestAtMs } = backlog;
  const own = oldestAtMs === undefined || oldestAtMs === null ? undefined : checkInteger('oldestAtMs', oldestAtMs);
  return {
    batches: sum.batches + checkInteger('batches', batches),
    bytes: sum.bytes + checkInteger('bytes', bytes),
    oldestAtMs: own === undefined ? sum.oldestAtMs : Math.min(own, sum.oldestAtMs ?? own),
  };
}
