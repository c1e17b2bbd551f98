/** The states of one source segment: from its stored progress, through its parents and its copies, to its end. */
import { formatSourcePosition } from '../../entry/index.js';
import type { Segment } from '../../layout/index.js';
import type { MessageHashes } from '../../re-batcher/index.js';
import { overlaps } from '../../ring/index.js';
import { TICK_MS } from '../../tasks/index.js';
import { Copier } from './copier.js';
import { highestOf, intersection } from './evidence.js';
import { giveUpAncestors, healOwnCopies } from './healing.js';
import { bequestOf, withBequest } from './progress.js';
import type { Run } from './run.js';
import type { Shared } from './shared.js';
import { SourceSegment } from './source-segment.js';
import type { ReplicatedSegment } from './status.js';

/** In the last three states, all parents are drained. A segment can go back to `waiting` from each of them. */
export type State<Data, Message extends MessageHashes> =
  | { readonly type: 'loading' }
  | { readonly type: 'waiting' }
  /** The segment compares its progress with the destination, and heals a loss. */
  | { readonly type: 'opening'; readonly run: Run }
  | { readonly type: 'copying'; readonly run: Run; readonly copier: Copier<Data, Message> }
  | { readonly type: 'drained'; readonly sinceMs: number };

/** The other segments of the topic, as one segment needs them. */
export interface Family<Sender> {
  parentsOf(sender: Sender): readonly Sender[];
  /** Lets a segment go on, and then the descendants that have waited for it. */
  advance(sender: Sender): void;
  /** Lets these segments and their descendants compare their progress again. */
  reopen(senders: readonly Sender[]): void;
}

export class SegmentSender<Data, Message extends MessageHashes> {
  readonly source: SourceSegment<Data, Message>;
  #state: State<Data, Message> = { type: 'loading' };

  constructor(
    private readonly shared: Shared<Data, Message>,
    segment: Segment,
    private readonly family: Family<SegmentSender<Data, Message>>,
  ) {
    this.source = new SourceSegment(shared, segment);
    const { progress } = this.source;
    progress.run.start(async () => {
      await progress.start();
      if (progress.run.isOver) return;
      this.#state = { type: 'waiting' };
      family.advance(this);
    });
  }

  get state(): State<Data, Message> {
    return this.#state;
  }

  /** Takes the evidence of the drained parents. If all parents are drained, the segment opens, unless it is stored as drained. */
  advance(): void {
    if (this.#state.type !== 'waiting') return;
    const parents = this.family.parentsOf(this);
    const drained = parents.filter(({ state }) => state.type === 'drained');
    for (const parent of drained) this.#inheritFrom(parent.source);
    if (drained.length < parents.length) return;

    const { segment, progress } = this.source;
    // The descendants check the copies of a drained segment, so a start asks the destination nothing about old segments.
    if (segment.state === 'sealed' && progress.current.drainedSeal === segment.sealedAtMs) {
      this.#state = { type: 'drained', sinceMs: this.shared.run.nowMs };
      return;
    }
    const run = this.source.newJob();
    this.#state = { type: 'opening', run };
    run.start(() => this.#open(run));
  }

  /** Drops the queue, which then sends nothing more, and forgets that the segment was drained. */
  backToWaiting(): void {
    if (this.#state.type === 'loading') return;
    this.#stop();
    this.#state = { type: 'waiting' };
    const { progress } = this.source;
    if (progress.current.drainedSeal !== undefined) progress.update({ drainedSeal: undefined });
  }

  close(): void {
    this.#stop();
    this.source.close();
  }

  status(): ReplicatedSegment {
    const state = this.#state;
    const { cursor } = this.source.progress.current;
    return {
      segmentId: this.source.segment.segmentId,
      state: state.type === 'loading' || state.type === 'opening' ? 'starting' : state.type,
      confirmed: cursor && formatSourcePosition(cursor),
      unconfirmedBytes: state.type === 'copying' ? state.copier.reader.heldBytes : 0,
      ...this.#obstacle(),
    };
  }

  #obstacle(): Pick<ReplicatedSegment, 'blockedBy' | 'failure'> {
    const state = this.#state;
    const ofSender = 'run' in state ? state.run.failure : undefined;
    if (ofSender !== undefined) {
      return { blockedBy: ofSender.code === 'blocked' ? 'batch' : 'destination', failure: ofSender.message };
    }
    const copier = state.type === 'copying' ? state.copier : undefined;
    const ofReader = copier && (copier.reader.run.failure?.message ?? this.shared.layout.failure);
    const failure = ofReader ?? this.source.progress.run.failure?.message;
    if (failure !== undefined) return { blockedBy: 'source', failure };
    return { blockedBy: state.type === 'waiting' ? 'parents' : copier?.blockedBy, failure: undefined };
  }

  #inheritFrom(parent: SourceSegment<Data, Message>): void {
    const { segment, progress } = this.source;
    const bequest = bequestOf(parent.producer, parent.progress.current);
    const keys = intersection(parent.segment.range, segment.range);
    const inherited = withBequest(progress.current.inherited, bequest, keys);
    if (inherited !== progress.current.inherited) progress.update({ inherited });
  }

  async #open(run: Run): Promise<void> {
    const { shared, source, family } = this;
    let comparison = await source.compare(run);
    if (comparison.losses !== undefined) {
      // The destination reads its layout and its windows without a transaction, so one view can miss windows during a layout change.
      await run.sleep(TICK_MS);
      comparison = await source.compare(run);
    }
    if (run.isOver) return;
    const { view, losses = { own: [], inherited: [] } } = comparison;

    const parents = family.parentsOf(this).filter((parent) => {
      return losses.inherited.some(({ range }) => overlaps(range, parent.source.segment.range));
    });
    if (parents.length > 0) return family.reopen(parents);
    if (losses.inherited.length > 0) giveUpAncestors(source, run, { view, lost: losses.inherited });
    if (losses.own.length > 0) await healOwnCopies(shared, source, run, { view, lost: losses.own });
    if (run.isOver) return;

    const lastCopy = highestOf(view.evidenceOf(source.producer, source.segment.range));
    if (lastCopy !== undefined && losses.own.length === 0) source.watch.takeCopy(lastCopy);
    const events = { onDrained: () => this.#takeEnd(), onSuspicion: () => family.reopen([this]) };
    this.#state = { type: 'copying', run, copier: new Copier(shared, source, run, view, events) };
  }

  #takeEnd(): void {
    this.#stop();
    this.#state = { type: 'drained', sinceMs: this.shared.run.nowMs };
    this.source.progress.update({ drainedSeal: this.source.segment.sealedAtMs });
    this.family.advance(this);
  }

  #stop(): void {
    const state = this.#state;
    if ('run' in state) state.run.end();
    if (state.type === 'copying') state.copier.close();
  }
}
