/** Reads one side of a comparison. Continues after an interruption, and goes on without a segment that is pruned meanwhile. */

import { backoffMs } from '../../../modules/backoff.js';
import { hasReached, type SegmentPlace, type SourcePosition } from '../../../modules/entry/index.js';
import { messageOf } from '../../../modules/errors.js';
import { isLegacy, type Layout, type Segment } from '../../../modules/layout/index.js';
import { overlaps } from '../../../modules/ring/index.js';
import { after, allEnded, ConcurrencyLimit, orAborted, withSignals } from '../../../platform/index.js';
import { layoutVerdict } from '../../core/replication/index.js';
import type { AuditedTopic, Clock, StoredEntry } from '../../ports/index.js';
import type { SharedLimit } from '../shared-limit.js';

export interface ReaderOptions {
  readonly clock: Clock;
  readonly signal: AbortSignal;
  /** Called with each page of entries. The next one is read when the returned promise has resolved. */
  readonly pace?: ((entries: readonly StoredEntry[]) => Promise<void>) | undefined;
  /** How many segments are read side by side. */
  readonly segmentsAtOnce?: number;
}

/** The segments of a topic, and where each ended at one moment. */
export interface Snapshot {
  readonly layout: Layout;
  readonly ends: ReadonlyMap<number, SegmentPlace>;
}

/** The attempts of a call cover about 30 s, which is how long a cluster needs to replace a broker. */
const RETRY = { initialMs: 250, maxMs: 8_000 };
const MAX_RETRIES = 8;
/** A read that yields nothing for this time starts again. */
const SILENCE_MS = 20_000;
const MAX_SILENCES = 3;

const SEGMENTS_AT_ONCE = 128;

/** A `pace` that keeps to a limit of bytes. */
export async function untilAllowed(
  limit: SharedLimit,
  entries: readonly StoredEntry[],
  signal: AbortSignal,
): Promise<void> {
  const amount = { bytes: entries.reduce((sum, { bytes }) => sum + bytes.length, 0), messages: 0 };
  const granted = new Promise<void>((resolve) => limit.acquire(entries, amount, resolve));
  await orAborted(granted, signal).finally(() => limit.release(entries));
}

class Silence extends Error {}

export class TopicReader {
  /** The first and the furthest entry that were read, by segment id. */
  readonly extents = new Map<number, { segment: Segment; first: SourcePosition; last: StoredEntry }>();
  private first: Layout | undefined;
  /** The first failure in `each`, which ends the reads of the other segments. */
  private failure: { readonly error: unknown } | undefined;

  constructor(
    private readonly topic: AuditedTopic,
    private readonly options: ReaderOptions,
  ) {}

  /** Rejects if the topic was created again or restored since the first call, because positions then mean other entries. */
  async layout(): Promise<Layout> {
    const layout = await this.loadLayout();
    this.first ??= layout;
    const { answer, reason } = layoutVerdict(layout, this.first);
    if (answer === 'continues') return layout;
    throw new Error(`${reason} on ${this.topic.cluster}`);
  }

  async snapshot(): Promise<Snapshot> {
    const layout = await this.layout();
    const ends = Array.from(layout.segments.values(), async (segment) => {
      const end = segment.state === 'sealed' ? 'end' : await this.end(segment);
      return [segment.segmentId, end] as const;
    });
    return { layout, ends: new Map(await Promise.all(ends)) };
  }

  /** Where an active segment ends now. */
  end(segment: Segment): Promise<SegmentPlace> {
    return this.place(segment, () => this.topic.end(segment));
  }

  /** Returns `end` if the segment was pruned. */
  deletedUpTo(segment: Segment): Promise<SegmentPlace> {
    return this.place(segment, () => this.topic.deletedUpTo(segment));
  }

  /** See `AuditedTopic.deletedPart`. */
  async deletedPart(
    segment: Segment,
  ): Promise<{ readonly upTo: SegmentPlace; readonly beforeMs?: number | undefined }> {
    const part = await this.ask(segment, async () => this.topic.deletedPart?.(segment), undefined);
    return part ?? { upTo: await this.deletedUpTo(segment) };
  }

  /**
   * Works on the segments side by side. A segment begins when `work` has returned true for all that can have older messages of its
   * keys, and is left out otherwise. Returns true if `work` has done so for all segments.
   */
  async each(
    { segments }: Layout,
    work: (segment: Segment) => Promise<boolean>,
    follows = hasKeysOf,
  ): Promise<boolean> {
    const turns = new ConcurrencyLimit(this.options.segmentsAtOnce ?? SEGMENTS_AT_ONCE);
    const calls = new Map<Segment, Promise<boolean>>();
    const run = async (segment: Segment) => {
      if (this.failure !== undefined) throw this.failure.error;
      return work(segment).catch((error: unknown) => {
        this.failure ??= { error };
        throw this.failure.error;
      });
    };
    for (const segment of segments.values()) {
      const before = Promise.all([...calls].flatMap(([older, call]) => (follows(segment, older) ? call : [])));
      calls.set(
        segment,
        before.then((results) => results.every(Boolean) && turns.run(() => run(segment))),
      );
    }
    try {
      return (await allEnded([...calls.values()])).every(Boolean);
    } finally {
      this.failure = undefined;
    }
  }

  /** Visits the entries after the place `from`, up to `through`. Stops early if `visit` returns false. */
  async read(
    segment: Segment,
    from: SegmentPlace,
    through: SegmentPlace,
    visit: (entry: StoredEntry) => unknown,
  ): Promise<void> {
    let at = from;
    const { clock, signal, pace } = this.options;
    for (let failures = 0; at !== 'end' && through !== undefined && !hasReached(at, through);) {
      const range = { after: at, through };
      const failure = await withSignals([signal], async (reading) => {
        const pages = this.topic.read(segment, range, reading)[Symbol.asyncIterator]();
        try {
          for (;;) {
            const next = await untilSilence(pages.next(), clock, reading).catch((error: unknown) => ({ error }));
            if ('error' in next) return next;
            if (next.done) return undefined;
            if (this.failure !== undefined) throw this.failure.error;
            failures = 0;
            this.extend(segment, next.value);
            for (const entry of next.value) {
              at = entry.position;
              const result = visit(entry);
              if ((result instanceof Promise ? await result : result) === false) return undefined;
            }
            await pace?.(next.value);
          }
        } finally {
          void pages.return?.().catch(() => undefined);
        }
      });
      if (failure === undefined || !(await this.mayRetry(segment, failure.error, failures++))) return;
    }
  }

  private extend(segment: Segment, page: readonly StoredEntry[]): void {
    const known = this.extents.get(segment.segmentId);
    const [first, last] = [known?.first ?? page[0]?.position, page.at(-1)];
    if (first === undefined || last === undefined || hasReached(known?.last.position, last.position)) return;
    // The bytes of an entry keep the whole buffer of their connection alive.
    this.extents.set(segment.segmentId, { segment, first, last: { ...last, bytes: new Uint8Array(last.bytes) } });
  }

  private async loadLayout(): Promise<Layout> {
    for (let failures = 0; ; failures++) {
      try {
        return await orAborted(this.topic.layout(), this.options.signal);
      } catch (error) {
        await this.backOff('the layout', error, failures);
      }
    }
  }

  /** Repeats a question about a segment. Returns `end` if the segment was pruned. */
  place(segment: Segment, call: () => Promise<SegmentPlace>): Promise<SegmentPlace> {
    return this.ask<SegmentPlace>(segment, call, 'end');
  }

  private async ask<T>(segment: Segment, call: () => Promise<T>, ifPruned: T): Promise<T> {
    for (let failures = 0; ; failures++) {
      try {
        return await orAborted(call(), this.options.signal);
      } catch (error) {
        if (!(await this.mayRetry(segment, error, failures))) return ifPruned;
      }
    }
  }

  /** Returns false if the segment was pruned. */
  private async mayRetry({ segmentId }: Segment, error: unknown, failures: number): Promise<boolean> {
    this.options.signal.throwIfAborted();
    if (!(await this.layout()).segments.has(segmentId)) return false;
    await this.backOff(`segment ${segmentId}`, error, failures);
    return true;
  }

  /** Waits before the next attempt, and rejects after the last one. */
  private async backOff(what: string, error: unknown, failures: number): Promise<void> {
    const { clock, signal } = this.options;
    signal.throwIfAborted();
    if (failures < (error instanceof Silence ? MAX_SILENCES : MAX_RETRIES))
      return clock.sleep(backoffMs(RETRY, failures), signal);
    throw new Error(`${what} on ${this.topic.cluster} cannot be read: ${messageOf(error)}`);
  }
}

/** The partitions of a classic topic have no order among them. */
function hasKeysOf(segment: Segment, older: Segment): boolean {
  return !(isLegacy(segment) && isLegacy(older)) && overlaps(segment.range, older.range);
}

function untilSilence<T>(reading: Promise<T>, clock: Clock, signal: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    const cancel = after(clock, SILENCE_MS, () =>
      reject(new Silence('the broker delivers no more entries; the segment may have an open transaction')),
    );
    void orAborted(reading, signal).then(resolve, reject).finally(cancel);
  });
}
