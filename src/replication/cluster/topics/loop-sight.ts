/** Follows the reads of a loop, which are looks at its topic. A busy topic therefore needs no poll. */
import { OVERDUE_MS } from '../../../modules/tasks/index.js';
import type { Layout } from '../../send-queue/index.js';
import type { ClusterClock } from '../clock.js';
import { layoutOf } from '../records.js';
import type { SegmentRead, TopicFacts } from '../store.js';
import { ByAge } from './by-age.js';

const NEVER = Number.NEGATIVE_INFINITY;

/** The id of a segment, or the facts of the topic. */
type Part = number | 'facts';

export class LoopSight {
  /** The start of the last read of the facts, and for each active segment the start of the last read for a copy that has found its end. */
  #seen = new ByAge<Part>();
  /** The parts whose last read has not succeeded, each with the tick from which it counts as unreadable. */
  readonly #unanswered = new Map<Part, number>();
  #layout: Layout | undefined;

  constructor(private readonly clock: ClusterClock) {}

  /** The loop has read each write from before this time. */
  get seenAtMs(): number {
    return this.#seen.oldest?.atMs ?? NEVER;
  }

  /** True while a read fails or is overdue. */
  get isBlind(): boolean {
    for (const fromMs of this.#unanswered.values()) if (fromMs <= this.clock.nowMs) return true;
    return false;
  }

  readFacts(read: () => Promise<TopicFacts>): Promise<TopicFacts> {
    return this.#follow('facts', read, (facts) => {
      this.#takeLayout(layoutOf(facts));
      return true;
    });
  }

  readSegment<Data>(
    segmentId: number,
    read: () => Promise<SegmentRead<Data>>,
    isForCopy: boolean,
  ): Promise<SegmentRead<Data>> {
    // The loop checks the result.
    return this.#follow(segmentId, read, (result) => isForCopy && result?.batches?.length === 0);
  }

  async #follow<Value>(part: Part, read: () => Promise<Value>, showsAll: (value: Value) => boolean): Promise<Value> {
    const { clock } = this;
    const startMs = clock.elapsedMs;
    if (!this.#unanswered.has(part)) this.#unanswered.set(part, clock.nowMs + OVERDUE_MS);
    try {
      const value = await read();
      this.#unanswered.delete(part);
      if (showsAll(value)) this.#seen.advance(part, startMs);
      return value;
    } catch (cause) {
      this.#unanswered.set(part, clock.nowMs);
      throw cause;
    }
  }

  #takeLayout(layout: Layout): void {
    if (layout === this.#layout) return;
    this.#layout = layout;
    const parts = new Set<Part>(['facts', ...layout.active.map(({ segmentId }) => segmentId)]);
    const before = this.#seen;
    this.#seen = new ByAge();
    for (const part of parts) if (before.timeOf(part) === undefined) this.#seen.set(part, NEVER);
    for (const { member, atMs } of before) if (parts.has(member)) this.#seen.set(member, atMs);
    // The read of a segment that has just been pruned may fail, and is not repeated.
    for (const part of this.#unanswered.keys()) {
      if (part !== 'facts' && !layout.segments.has(part)) this.#unanswered.delete(part);
    }
  }
}
