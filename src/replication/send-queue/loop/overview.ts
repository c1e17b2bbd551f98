/**
 * Answers questions about all segments of a loop. An owner asks them after nearly each step, so an answer must not visit all segments.
 * Some answers also change with the time alone, so the loop calls `takeAll` at each tick.
 */
import type { MessageHashes } from '../../../modules/re-batcher/index.js';
import type { BatchBlockage } from './blockade.js';
import { ResumingSearch } from './resuming-search.js';
import type { SegmentSender } from './segment-sender.js';

interface Senders<Sender> {
  readonly senders: readonly Sender[];
  get(segmentId: number): Sender | undefined;
}

/** The segments that can have a property. A segment without it is tested again only after its next change. */
class Candidates<Data, Message extends MessageHashes> {
  readonly #senders = new Set<SegmentSender<Data, Message>>();
  #needsAll = true;

  constructor(
    private readonly tree: Senders<SegmentSender<Data, Message>>,
    private readonly holds: (sender: SegmentSender<Data, Message>) => boolean,
  ) {}

  add(sender: SegmentSender<Data, Message>): void {
    this.#senders.add(sender);
  }

  addAll(): void {
    this.#senders.clear();
    this.#needsAll = true;
  }

  /** Returns at most so many segments that have the property. */
  find(most: number): SegmentSender<Data, Message>[] {
    if (this.#needsAll) for (const sender of this.tree.senders) this.#senders.add(sender);
    this.#needsAll = false;
    const found: SegmentSender<Data, Message>[] = [];
    for (const sender of this.#senders) {
      if (!this.holds(sender)) this.#senders.delete(sender);
      else if (found.push(sender) === most) break;
    }
    return found;
  }

  get hasAny(): boolean {
    return this.find(1).length > 0;
  }
}

export class Overview<Data, Message extends MessageHashes> {
  readonly #candidates: Readonly<
    Record<'behind' | 'starting' | 'ripe' | 'blocked' | 'dropping', Candidates<Data, Message>>
  >;
  readonly #all: readonly Candidates<Data, Message>[];
  readonly #busy = new ResumingSearch();
  readonly #failing = new ResumingSearch();

  constructor(
    private readonly tree: Senders<SegmentSender<Data, Message>>,
    clock: { readonly nowMs: number },
  ) {
    this.#candidates = {
      behind: new Candidates(tree, (sender) => !sender.isCaughtUp),
      starting: new Candidates(tree, ({ state }) => state.type === 'loading' || state.type === 'opening'),
      ripe: new Candidates(tree, (sender) => sender.isOpen && sender.release.hasRipeMark(clock.nowMs)),
      blocked: new Candidates(tree, (sender) => sender.blockage !== undefined),
      dropping: new Candidates(tree, (sender) => sender.drops !== undefined),
    };
    this.#all = Object.values(this.#candidates);
  }

  get isCaughtUp(): boolean {
    return !this.#candidates.behind.hasAny;
  }

  get isStarting(): boolean {
    return this.#candidates.starting.hasAny;
  }

  get hasRipeMark(): boolean {
    return this.#candidates.ripe.hasAny;
  }

  get blockages(): BatchBlockage[] {
    const blocked = this.#candidates.blocked.find(Number.POSITIVE_INFINITY);
    return blocked.flatMap((sender) => sender.blockage ?? []).sort((a, b) => a.segmentId - b.segmentId);
  }

  get hasDrops(): boolean {
    return this.#candidates.dropping.hasAny;
  }

  /** The answer `true` visits all segments, because the loop is closed after it. */
  get isAtRest(): boolean {
    return this.#busy.find(this.tree.senders, (sender) => !sender.isAtRest) === undefined;
  }

  /** Leaves out blocked batches. It visits all segments if none fails. */
  get failure(): string | undefined {
    const isFailing = (sender: SegmentSender<Data, Message>): boolean =>
      sender.blockage === undefined && sender.status().failure !== undefined;
    return this.#failing.find(this.tree.senders, isFailing)?.status().failure;
  }

  /** Call it after each change of this segment. */
  take(segmentId: number): void {
    const sender = this.tree.get(segmentId);
    if (sender !== undefined) for (const candidates of this.#all) candidates.add(sender);
  }

  /** Call it after a change of many segments, and after each change of the layout. */
  takeAll(): void {
    for (const candidates of this.#all) candidates.addAll();
  }
}
