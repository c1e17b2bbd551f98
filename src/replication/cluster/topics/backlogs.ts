/** The lag of the pairs of one peer. If the store has `backlog`, the pairs that lag are measured in turn. */
import { checkInteger, checkObject } from '../../../modules/errors.js';
import type { MessageHashes } from '../../send-queue/index.js';
import { layoutOf } from '../records.js';
import type { SegmentBacklog, TopicReads } from '../store.js';
import type { Context } from './context.js';
import type { Lag } from './lag.js';
import type { Pair } from './pair.js';
import { Rotation } from './rotation.js';
import { loadProgress } from './stored-progress.js';

/** A count can be expensive, and a short lag does not need one. */
const MIN_LAG_MS = 1_000;
const MEASURE_EVERY_MS = 5_000;
const PAIRS_PER_SECOND = 5;
const NO_BACKLOG: SegmentBacklog = { batches: 0, bytes: 0, oldestAtMs: undefined };

interface Measurement {
  readonly atMs: number;
  /** Both are undefined until the first result. */
  readonly backlog?: SegmentBacklog | undefined;
  /** The time of the oldest write, on the clock of the replication. */
  readonly oldestMs?: number | undefined;
}

export class Backlogs<Data, Message extends MessageHashes> {
  readonly #inTurn: Rotation<Pair<Data, Message>>;
  /** A measurement ends with its lag. */
  readonly #measured = new WeakMap<Lag, Measurement>();
  readonly #running = new WeakSet<Lag>();

  constructor(
    private readonly context: Context<Data, Message>,
    private readonly lagging: ReadonlySet<Pair<Data, Message>>,
  ) {
    this.#inTurn = new Rotation(lagging);
  }

  get highestLagMs(): number | undefined {
    let highest = 0;
    for (const pair of this.lagging) {
      const lagMs = this.lagMsOf(pair);
      if (lagMs === undefined) return undefined;
      highest = Math.max(highest, lagMs);
    }
    return highest;
  }

  lagMsOf({ lag, isLagKnown }: Pair<Data, Message>): number | undefined {
    const { nowMs } = this.context.clock;
    const oldestMs = lag && this.#measured.get(lag)?.oldestMs;
    if (!isLagKnown && oldestMs === undefined) return undefined;
    return nowMs - Math.min(lag?.sinceMs ?? nowMs, oldestMs ?? nowMs);
  }

  backlogOf({ lag, topic }: Pair<Data, Message>): SegmentBacklog | undefined {
    if (lag !== undefined) return this.#measured.get(lag)?.backlog;
    return this.context.store.topic(topic.id.name).backlog && NO_BACKLOG;
  }

  everySecond(): void {
    const { nowMs } = this.context.clock;
    let left = PAIRS_PER_SECOND;
    for (const pair of this.#inTurn.next()) {
      const { lag } = pair;
      if (lag === undefined || this.#running.has(lag) || nowMs - (lag.sinceMs ?? nowMs) < MIN_LAG_MS) continue;
      if (nowMs - (this.#measured.get(lag)?.atMs ?? Number.NEGATIVE_INFINITY) < MEASURE_EVERY_MS) continue;
      this.context.clock.start(() => this.#measure(pair, lag));
      if (--left === 0) return;
    }
  }

  async #measure(pair: Pair<Data, Message>, lag: Lag): Promise<void> {
    const { clock, store, slots, settings } = this.context;
    this.#running.add(lag);
    const outcome = await clock.call(
      'backlog',
      async () => {
        const backlog = await slots.run(() => sumOf(store.topic(pair.topic.id.name), pair));
        const ageMs = backlog?.oldestAtMs === undefined ? undefined : Math.max(0, settings.now() - backlog.oldestAtMs);
        return { backlog, oldestMs: ageMs === undefined ? undefined : clock.nowMs - ageMs };
      },
      pair.place,
    );
    this.#running.delete(lag);
    this.#measured.set(lag, { atMs: clock.nowMs, ...('value' in outcome && outcome.value) });
    if ('cause' in outcome) clock.report('callFailed', 'backlog has failed', { ...pair.place, ...outcome });
  }
}

async function sumOf<Data, Message extends MessageHashes>(
  topic: TopicReads<Data>,
  pair: Pair<Data, Message>,
): Promise<SegmentBacklog | undefined> {
  if (topic.backlog === undefined) return undefined;
  let sum = NO_BACKLOG;
  for (const segment of layoutOf({ ...pair.topic.id, layout: pair.topic.layout }).segments.values()) {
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
