/** Collects the facts by which `known-faults.ts` distinguishes a known fault from a new one. */
import { hasReached, isSameEntry } from '../../../../src/modules/entry/index.js';
import type { CursorRecord } from '../../../../src/supervisor/ports/index.js';
import type { ChunkedMessages } from './chunks.js';
import type { DuplicateFacts, WorldFacts } from './known-faults.js';
import type { GivenUp, RemovedCopy, SourceRestore } from './named-losses.js';

/** The records of the judge. */
interface History extends Pick<WorldFacts, 'dedup'> {
  readonly chunked: ChunkedMessages;
  readonly givenUp: readonly GivenUp[];
  readonly sourceRestores: readonly SourceRestore[];
  areCursorsOnRemote(): boolean;
  nowMs(): number;
  /** All messages of the source, also the deleted ones. */
  written(): readonly RemovedCopy[];
}

/** The manual forbids a pruning for this time after a restore, in milliseconds. */
const NO_PRUNING_MS = 60_000;

export class FaultFacts {
  private remoteRestoredAtMs = Number.NEGATIVE_INFINITY;
  private mergeAmidChunks: 'none' | 'kept' | 'pruned' = 'none';
  private hasPrunedEarlyAfterChunks = false;
  private isRestoredAmidChunks = false;
  private readonly beingResent = new Set<number>();

  constructor(private readonly history: History) {}

  get ofWorld(): WorldFacts {
    const { history, hasPrunedEarlyAfterChunks, isRestoredAmidChunks } = this;
    return {
      dedup: history.dedup,
      areCursorsOnRemote: history.areCursorsOnRemote(),
      isSourceRestored: history.sourceRestores.length > 0,
      hasPrunedMergeAmidChunks: this.mergeAmidChunks === 'pruned',
      hasPrunedEarlyAfterChunks,
      isRestoredAmidChunks,
    };
  }

  ofDuplicate(number: number, wasPruned: boolean): DuplicateFacts {
    const { chunked, sourceRestores } = this.history;
    const written = this.history.written();
    const segmentId = written.find((one) => one.number === number)?.segmentId;
    const earlier = written.filter((one) => one.segmentId === segmentId && one.number < number);
    return {
      isWithinChunks: chunked.isChunk(number) || this.hasUnfinished(earlier, number),
      precedesBothRestores: sourceRestores.some(({ atMs, next }) => number < next && atMs < this.remoteRestoredAtMs),
      wasBeingResent: this.beingResent.has(number),
      wasPruned,
    };
  }

  /** Returns the function to call when this backup is restored. */
  remoteBackedUp(): () => void {
    const wasAmidChunks = this.isAmidChunks;
    return () => {
      this.remoteRestoredAtMs = this.history.nowMs();
      this.isRestoredAmidChunks ||= wasAmidChunks || this.isAmidChunks;
    };
  }

  /** `records` are the cursors that outlast the restore. */
  sourceRestored(records: ReadonlyMap<number, CursorRecord>): void {
    for (const { number, segmentId, position } of this.history.written()) {
      const { stepBack, settled } = records.get(segmentId) ?? {};
      const wasPassed = stepBack?.side === 'remote' && hasReached(stepBack.to, position);
      if (wasPassed && !hasReached(settled, position)) this.beingResent.add(number);
    }
  }

  remoteMerged(): void {
    if (this.mergeAmidChunks === 'none' && this.isAmidChunks) this.mergeAmidChunks = 'kept';
  }

  get isPruningForbidden(): boolean {
    return this.history.nowMs() - this.remoteRestoredAtMs < NO_PRUNING_MS;
  }

  remotePruned(): void {
    if (this.mergeAmidChunks === 'kept') this.mergeAmidChunks = 'pruned';
    if (!this.isPruningForbidden) return;
    this.hasPrunedEarlyAfterChunks ||= this.history.givenUp.length > 0 || this.isAmidChunks;
  }

  private get isAmidChunks(): boolean {
    return !this.history.chunked.isEmpty && this.hasUnfinished(this.history.written(), Number.POSITIVE_INFINITY);
  }

  /** True if a chunked message begins among these messages, and neither ends there nor was given up before the message `next`. */
  private hasUnfinished(messages: readonly RemovedCopy[], next: number): boolean {
    const { chunked, givenUp } = this.history;
    const firsts = chunked.unfinishedIn(messages.map(({ number }) => number));
    const isGivenUp = ({ number, segmentId, position }: RemovedCopy) => {
      const times = givenUp.filter(
        (one) => one.segmentId === segmentId && isSameEntry(one.position, position) && number < one.next,
      );
      // A cursor that goes back meets the message again, and gives it up once more.
      return times.length > 0 && times.every((one) => one.next <= next);
    };
    return messages.some((message) => firsts.includes(message.number) && !isGivenUp(message));
  }
}
