/** The loop for one topic and destination. It has no regular timer: its user calls `poll`, `check` and `tick`. */

import { parseSourcePosition, type SourcePosition } from '../../../modules/entry/index.js';
import type { Segment } from '../../../modules/layout/index.js';
import type { MessageHashes } from '../../../modules/re-batcher/index.js';
import type { BatchBlockage } from './blockade.js';
import { dropsIn, openHoleIn } from './drops.js';
import { IdleCheck } from './idle-check.js';
import { LayoutReads } from './layout-changes.js';
import type { SegmentRecord } from './segment-record.js';
import type { SegmentSender } from './segment-sender.js';
import { SegmentTree } from './segment-tree.js';
import type { LoopParts, Shared } from './shared.js';
import { SharedCall } from './shared-call.js';
import type { ReplicationStatus } from './status.js';

/** Each read waits for the layout, so a call of `layout` that hangs must soon be overtaken. */
const LAYOUT_PATIENCE_MS = 1_000;

export class TopicLoop<Data, Message extends MessageHashes> {
  readonly #shared: Shared<Data, Message>;
  readonly #tree: SegmentTree<Data, Message>;
  readonly #idleCheck: IdleCheck<Data, Message>;
  /** The read of the layout that the start or the last `wake` has asked for. */
  #awaitedLayout: number;

  /** `earlier` has the records of the last loop for the same topic and destination. */
  constructor(parts: LoopParts<Data, Message>, earlier: readonly SegmentRecord[] = []) {
    const { run, source, settings, owner } = parts;
    run.distinguishBy(`${source.cluster} ${settings.destinationCluster}`);
    const reads = new LayoutReads();
    const layout = new SharedCall(run, {
      name: 'layout',
      patienceMs: LAYOUT_PATIENCE_MS,
      work: async () => reads.take(await source.layout()),
      onValue: (value) => {
        this.#tree.follow(value);
        owner?.onChange();
      },
    });
    const isRetained = (producer: string): boolean => this.#tree.senderOf(producer) !== undefined;
    this.#shared = { ...parts, layout, isRetained };
    this.#tree = new SegmentTree(this.#shared, earlier);
    this.#idleCheck = new IdleCheck(this.#shared, this.#tree);
    this.#awaitedLayout = layout.refresh();
  }

  /** True if the destination has all that the last reads have found, and no `wake` is outstanding. */
  get isCaughtUp(): boolean {
    return this.#hasLayout && this.#tree.overview.isCaughtUp;
  }

  /** True if no segment is on its way to a comparison with the destination. */
  get hasCompared(): boolean {
    return this.#senders.length > 0 && !this.#tree.overview.isStarting;
  }

  /** True if nothing happens until a new batch, or until `nextDueMs` of its records. Closing the loop then loses nothing. */
  get isAtRest(): boolean {
    return this.#hasLayout && this.#tree.overview.isAtRest;
  }

  /** True if `verify` would make batches deletable. */
  get hasRipeMark(): boolean {
    return this.#tree.overview.hasRipeMark;
  }

  get holdsMemory(): boolean {
    return this.#senders.some(({ state }) => state.type === 'copying' && state.copier.reader.holdsMemory);
  }

  get blockages(): BatchBlockage[] {
    if (this.#senders.length === 0) return this.records().flatMap(({ troubles }) => troubles?.blockage ?? []);
    return this.#tree.overview.blockages;
  }

  get hasDrops(): boolean {
    if (this.#senders.length === 0) return this.records().some(({ progress }) => dropsIn(progress) !== undefined);
    return this.#tree.overview.hasDrops;
  }

  /** The text of a report, while anything fails but a blocked batch. */
  get failure(): string | undefined {
    return this.#sharedFailure ?? this.#tree.overview.failure;
  }

  poll(): void {
    this.#shared.layout.refresh();
    for (const { state } of this.#tree.senders) if (state.type === 'copying') state.copier.reader.poll();
  }

  /** Looks for a restore of either cluster. */
  check(): void {
    this.#idleCheck.call.refresh();
    for (const { state, source: segment } of this.#tree.senders) {
      if (state.type === 'waiting' || state.type === 'opening') segment.lookout.look();
      if (state.type !== 'copying') continue;
      segment.watch.check();
      state.copier.reader.noteUnconfirmed();
    }
  }

  /** Resolves after a check of the destination that starts from now on. */
  verify(): Promise<void> {
    return this.#idleCheck.call.fresh();
  }

  /** Overtakes the shared calls that hang, and notices what has changed with the time alone. */
  tick(): void {
    this.#tree.overview.takeAll();
    this.#shared.layout.poll();
    this.#idleCheck.call.poll();
  }

  wake(segmentId?: number): void {
    const sender = segmentId === undefined ? undefined : this.#tree.get(segmentId);
    // A write to an unknown or a sealed segment can show that the layout has changed, because a failover can undo a seal.
    if (sender?.state.type !== 'copying' || sender.source.segment.state === 'sealed')
      this.#awaitedLayout = this.#shared.layout.refresh();
    for (const { state, source } of sender === undefined ? this.#tree.senders : [sender]) {
      if (state.type !== 'copying') continue;
      state.copier.reader.takeWrite();
      // The reader looks only after its cursor.
      if (openHoleIn(source.progress.current) !== undefined) source.watch.check();
    }
    if (sender === undefined) this.#tree.overview.takeAll();
    else this.#tree.overview.take(sender.source.segment.segmentId);
  }

  /** Returns a function that says whether the loop has examined all present signs of a restore of the source, in one segment or in all. */
  markSearches(segmentId?: number): () => boolean {
    const senders = segmentId === undefined ? this.#senders : [this.#tree.get(segmentId) ?? []].flat();
    const marks = senders.map(({ source }) => source.watch.markSearches());
    return () => marks.every((hasEnded) => hasEnded());
  }

  /** Call it before the response to that request arrives. */
  takeRejection({ producer, position, reason }: Readonly<Record<'producer' | 'position' | 'reason', string>>): void {
    const source = this.#tree.senderOf(producer)?.source;
    if (source !== undefined) source.blockade.rejection = { position: parseSourcePosition(position), reason };
  }

  /** The destination has answered `duplicate`, because it has this copy. Call it before that response arrives. */
  takeDuplicate(producer: string, lastCopy: SourcePosition): void {
    const source = this.#tree.senderOf(producer)?.source;
    if (source?.key === producer) source.watch.takeUnsent(lastCopy);
  }

  isDrained(segment: Segment): boolean {
    const sender = this.#tree.get(segment.segmentId);
    if (this.#shared.run.isOver || sender === undefined) return false;
    const { segment: known } = sender.source;
    if (known.createdAtMs !== segment.createdAtMs || known.sealedAtMs !== segment.sealedAtMs) return false;
    return sender.isDrained;
  }

  deletableUpTo(segmentId: number): SourcePosition | undefined {
    return this.#shared.run.isOver ? undefined : this.#tree.get(segmentId)?.deletableUpTo;
  }

  recordOf(segmentId: number): SegmentRecord | undefined {
    return this.#tree.get(segmentId)?.record() ?? this.#tree.earlier.get(segmentId);
  }

  /** In the order of the segment ids. */
  records(): SegmentRecord[] {
    const senders = this.#senders;
    const records = senders.length === 0 ? [...this.#tree.earlier.values()] : senders.map((sender) => sender.record());
    return records.sort((a, b) => a.segment.segmentId - b.segment.segmentId);
  }

  status(): ReplicationStatus {
    const { run, counts } = this.#shared;
    // Without an owner, the overview does not learn of each change.
    this.#tree.overview.takeAll();
    const segments = this.#senders.map((sender) => sender.status()).sort((a, b) => a.segmentId - b.segmentId);
    const failure = this.#sharedFailure;
    const isWell = !run.isOver && failure === undefined && segments.every((one) => one.failure === undefined);
    return {
      isCaughtUp: isWell && this.isCaughtUp,
      failure,
      verbatim: { ...counts.verbatim },
      rebatched: { ...counts.part },
      segments,
    };
  }

  close(): void {
    this.#shared.run.end();
    for (const sender of this.#tree.senders) sender.close();
  }

  get #senders(): readonly SegmentSender<Data, Message>[] {
    return this.#tree.senders;
  }

  get #hasLayout(): boolean {
    return this.#shared.layout.hasServed(this.#awaitedLayout);
  }

  get #sharedFailure(): string | undefined {
    return this.#shared.layout.failure ?? this.#idleCheck.call.failure;
  }
}
