/**
 * Watches the layout of a scalable topic. All callers share one watch, on which the broker sends the whole layout after each
 * change. A broken watch is reopened after a backoff.
 */

import { messageOf } from '../../../modules/errors.js';
import { formatLayout, isLegacy, type Layout, parseLayout, type Segment } from '../../../modules/layout/index.js';
import {
  ABORTED,
  Backoff,
  callHost,
  Notifier,
  orAborted,
  RETRY,
  sharedAbortController,
  systemClock,
} from '../../../platform/index.js';
import { layoutVerdict } from '../../../supervisor/core/replication/index.js';
import type { Clock, LayoutReader } from '../../../supervisor/ports/index.js';
import {
  type Closed,
  type LayoutUpdate,
  type PulsarClient,
  reasonOf,
  SERVER_ERROR,
  type Session,
} from '../protocol/index.js';

/** The topic that a `PulsarLayouts` watches. */
export interface PulsarLayoutsOptions {
  /** A client with the right to produce to the topic or to consume from it. */
  readonly client: PulsarClient;
  /** The name of the topic, `topic://tenant/namespace/name`. The topic is not created here. */
  readonly topic: string;
  /** Called when the topic was deleted and created again, with the last layout of the deleted topic. */
  readonly onRecreated?: (deleted: Layout) => void;
  readonly clock?: Clock;
}

/** The time that `load` waits for the first layout, in milliseconds. */
const LOAD_MS = 20_000;

/** The layout of one topic. Starts watching the broker for changes on first use, and stops at `close`. */
export class PulsarLayouts implements LayoutReader {
  private readonly clock: Clock;
  private readonly changes = new Notifier();
  private readonly closing = sharedAbortController();
  private following: Promise<void> | undefined;
  private current: Layout | undefined;
  /** The last known layout. It is kept when the topic is deleted, to recognise a new topic with the same name. */
  private last: Layout | undefined;
  /** The creation timestamp of every segment seen so far, including pruned ones, in Unix milliseconds. */
  private readonly createdAtMs = new Map<number, number>();
  private session: Session | undefined;
  /** Why the layout watch could not be opened, or why it ended. */
  private failure = 'not asked yet';
  /** Why the broker's latest layout is invalid; undefined if it is valid. */
  private fault: string | undefined;

  constructor(private readonly options: PulsarLayoutsOptions) {
    this.clock = options.clock ?? systemClock;
  }

  /** The last known layout, even if no broker is connected now. */
  get latest(): Layout | undefined {
    return this.current;
  }

  /** Why layout updates are not arriving from the broker; undefined if the watch is healthy or has not started. */
  get trouble(): string | undefined {
    if (this.session !== undefined) return this.fault;
    return this.following === undefined ? undefined : this.failure;
  }

  async load(): Promise<Layout> {
    this.follow();
    const limitMs = this.clock.now() + LOAD_MS;
    for (;;) {
      if (this.current !== undefined && this.session !== undefined) return this.current;
      const waitMs = limitMs - this.clock.now();
      if (waitMs <= 0 || this.closing.signal.aborted) {
        throw new Error(`the layout of ${this.options.topic} is not known: ${this.trouble ?? this.failure}`);
      }
      await this.changes.changedWithin(this.clock, waitMs, this.closing.signal).catch(() => undefined);
    }
  }

  async *watch(signal: AbortSignal): AsyncIterable<Layout> {
    this.follow();
    let yielded: Layout | undefined;
    while (!signal.aborted && !this.closing.signal.aborted) {
      const { current } = this;
      if (current !== undefined && current !== yielded) {
        yielded = current;
        yield current;
        continue;
      }
      await this.changes.changed(signal).catch(() => undefined);
    }
  }

  /** Updates the cache with a layout that was fetched outside the layout watch. Returns the newest known layout. */
  take(epoch: number, segments: Iterable<Segment>): Layout {
    return this.replace(epoch, [...segments], false);
  }

  /**
   * Updates the cached layout, unless the update is stale. An update is stale if its epoch is not newer, or if older segment
   * timestamps show that it comes from a deleted topic of the same name. The first update of a watch (`isPresent`) may have older
   * timestamps or an earlier epoch: it always describes the current topic, and its cluster may be rebuilt or restored.
   */
  private replace(epoch: number, reported: readonly Segment[], isPresent: boolean): Layout {
    const { current, last } = this;
    const compared = compareTopics(this.createdAtMs, reported);
    const age = isPresent && compared === 'older' ? 'newer' : compared;
    const segments = new Map(reported.map((segment) => [segment.segmentId, segment]));
    const wentBack = isPresent && age === 'same' && layoutVerdict({ segments }, current).answer !== 'continues';
    const isStale = age === 'older' || (age === 'same' && epoch <= (current?.epoch ?? -1) && !wentBack);
    if (current !== undefined && isStale) return current;
    this.current = layoutOf(epoch, reported);
    this.last = this.current;
    if (age === 'newer' || wentBack) this.createdAtMs.clear();
    for (const { segmentId, createdAtMs } of reported) this.createdAtMs.set(segmentId, createdAtMs);
    this.changes.wake();
    if (last !== undefined && age === 'newer') callHost('onRecreated', () => this.options.onRecreated?.(last));
    return this.current;
  }

  async close(): Promise<void> {
    this.closing.abort(ABORTED);
    this.session?.close();
    this.session = undefined;
    this.failure = 'it is not followed any more';
    this.changes.wake();
    await this.following;
  }

  private follow(): void {
    this.following ??= this.keepSession(this.closing.signal).catch(() => undefined);
  }

  private async keepSession(signal: AbortSignal): Promise<void> {
    const backoff = new Backoff(this.clock, RETRY.connection);
    while (!signal.aborted) {
      const ended = await this.openSession();
      if (typeof ended === 'string') this.failure = ended;
      else {
        backoff.reset();
        // Wait until the layout watch ends or `close` is called. A watch that we close ourselves emits no end event.
        this.failure = reasonOf(await orAborted(ended.closed, signal));
        this.session = undefined;
      }
      this.changes.wake();
      if (signal.aborted) return;
      await backoff.wait(signal);
    }
  }

  /** Opens a layout watch on a broker. Returns a promise for the end of the watch, or the reason why opening failed. */
  private async openSession(): Promise<string | { readonly closed: Promise<Closed> }> {
    const { client, topic } = this.options;
    const { promise: closed, resolve: onClosed } = Promise.withResolvers<Closed>();
    const result = await client.openLayoutSession(topic, { onUpdate: (update) => this.receive(update), onClosed });
    if (result.type === 'refused') {
      // The topic was deleted. Forget its layout: a new topic with the same name starts with a lower epoch, and its layouts would
      // be ignored.
      if (result.code === SERVER_ERROR.topicNotFound) this.current = undefined;
    }
    if (result.type !== 'opened') return result.type === 'unsupported' ? result.reason : reasonOf(result);
    if (this.closing.signal.aborted) {
      result.session.close();
      return 'closed';
    }
    this.session = result.session;
    this.receive(result.first, true);
    return { closed };
  }

  private receive({ epoch, segments }: LayoutUpdate, isPresent = false): void {
    this.fault = undefined;
    try {
      this.replace(epoch, [...segments], isPresent);
    } catch (error) {
      // Keep the last valid layout, and record why the new one is invalid.
      this.fault = messageOf(error);
    }
    this.changes.wake();
  }
}

/**
 * Tells whether the segments that a broker reports belong to the cached topic, or to an older or newer topic with the same name.
 * Decides by comparing segment creation times.
 */
function compareTopics(known: ReadonlyMap<number, number>, reported: readonly Segment[]): 'older' | 'same' | 'newer' {
  // A restored cluster can give an id to another segment, but it keeps the older ones.
  if (reported.some((one) => !isLegacy(one) && known.get(one.segmentId) === one.createdAtMs)) return 'same';
  const youngest = Math.max(...known.values());
  const highestId = Math.max(...known.keys());
  for (const segment of reported) {
    const { segmentId, createdAtMs } = segment;
    if (isLegacy(segment) || segmentId > highestId) continue;
    // The topic was recreated if a segment's creation timestamp is later than the cached timestamp for that segment id. An id
    // that is not cached is compared with the newest cached segment.
    const knownMs = known.get(segmentId);
    if (createdAtMs > (knownMs ?? youngest)) return 'newer';
    if (knownMs !== undefined && createdAtMs < knownMs) return 'older';
  }
  return 'same';
}

/**
 * Builds a layout from the segments that a broker reports. The next segment id is the highest reported id plus one, which is safe
 * because the newest segment is never pruned.
 */
function layoutOf(epoch: number, reported: Iterable<Segment>): Layout {
  const segments = new Map(Array.from(reported, (segment) => [segment.segmentId, segment]));
  const nextSegmentId = 1 + Math.max(-1, ...segments.keys());
  return parseLayout(formatLayout({ epoch, nextSegmentId, segments, active: [], properties: {}, deleted: false }));
}
