/**
 * Shortens the search of a source segment that is older than the cursors. It changes only which entries are read: each lane still
 * opens its producer, writes its barrier and looks for a later session. The core has the proof and the states.
 */

import { hasReached, type SourcePosition } from '../../../modules/entry/index.js';
import type { Layout, Segment } from '../../../modules/layout/index.js';
import {
  type FirstStartState,
  firstStartOf,
  isFirstSearch,
  proofOf,
  stateAfterSend,
  stateAtStart,
  stateWhenLoaded,
  type Takeover,
} from '../../core/replication/index.js';
import type { CursorRecord, CursorStore, RemoteTopic } from '../../ports/index.js';
import type { Source } from '../source.js';
import type { CopiesBegin, CopyFreeParts, PartReader } from './copy-free-parts.js';

export interface FirstSearchContext {
  readonly source: Source;
  readonly remote: RemoteTopic;
  readonly cursors: CursorStore;
  /** The latest known cursors, by source segment. */
  readonly records: ReadonlyMap<number, CursorRecord>;
  readonly copyFree: CopyFreeParts;
  /** The old source segments that had no stored cursor when this process took them up, see `takeoverOf`. */
  readonly withoutCursor: ReadonlyMap<number, Takeover>;
  sourceLayout(): Layout | undefined;
}

/** A survey that is under way. All lanes wait for the same one. */
interface Surveying {
  readonly ended: Promise<void>;
}

export class FirstSearch {
  /** See `isFirstSearch`. Only a first search leaves reads out. */
  readonly isFirst: boolean;
  private state: FirstStartState | Surveying;

  constructor(
    private readonly context: FirstSearchContext,
    private readonly segmentId: number,
    private readonly record: CursorRecord,
  ) {
    const layout = context.sourceLayout();
    const hasSealed = layout?.segments.size !== layout?.active.length;
    this.isFirst = isFirstSearch(context.remote.supports.dedup, record);
    this.state = stateWhenLoaded({ isFirst: this.isFirst, stored: record.firstStart, hasSealed });
  }

  /** A survey proves nothing until it has ended. */
  private get known(): FirstStartState {
    return typeof this.state === 'string' ? this.state : 'surveyDue';
  }

  /**
   * Call this if `isFirst`, when the parents are drained. `isResent` is true if the subscription has passed entries of the segment.
   * Then a process has sent them, and the cursor store has gone back to before that.
   */
  async begin(isResent: boolean): Promise<void> {
    const { source, cursors, records, withoutCursor } = this.context;
    if (isResent || this.shownBy(records) === undefined) return;
    // The cursors of other processes stay in memory, even if the store has lost them.
    const stored = source.claims === undefined ? records : await cursors.load();
    this.state = stateAtStart(this.known, {
      shown: this.shownBy(stored),
      takeover: withoutCursor.get(this.segmentId),
      hasCursor: stored.has(this.segmentId),
    });
  }

  /**
   * Finds out whether the remote has any copy. No producer may open before, because the first copy would end the chance of a proof.
   * Returns undefined if that is known, or of no use.
   */
  survey(reader: PartReader): Promise<void> | undefined {
    if (this.state === 'surveyDue') {
      const ended = this.hasNoCopy(reader).then(
        (hasNoCopy) => {
          this.state = hasNoCopy ? 'foundNoCopy' : 'unproven';
        },
        (error: unknown) => {
          this.state = 'surveyDue';
          throw error;
        },
      );
      this.state = { ended };
    }
    return typeof this.state === 'string' ? undefined : this.state.ended;
  }

  private async hasNoCopy(reader: PartReader): Promise<boolean> {
    const { source, cursors, copyFree } = this.context;
    // A start at the end of the source reads nothing.
    if (hasReached(this.record.settled, await source.lastPosition(this.segmentId))) return false;
    // The copies can be those of a segment that has finished its survey earlier. It has stored the result before it sent.
    return (await copyFree.isWholeRemote(reader)) || this.shownBy(await cursors.load()) !== undefined;
  }

  /** Only if `isFirst`, and for a remote segment to which this process has not sent. */
  async copiesIn(segment: Segment, through: SourcePosition | 'end', reader: PartReader): Promise<CopiesBegin> {
    return this.state === 'unsent' ? 'nowhere' : this.context.copyFree.copiesIn(segment, through, reader);
  }

  /** Like `copiesIn` for a whole sealed segment, but without a read. */
  isKnownCopyFree(segment: Segment): boolean {
    return this.state === 'unsent' || this.context.copyFree.isWholeSegment(segment);
  }

  /** Call this when the remote has stored a send. */
  stored(): void {
    this.state = stateAfterSend(this.known);
  }

  /** Adds what is known to a record of the state machine. */
  addTo(record: CursorRecord): CursorRecord {
    const firstStart = proofOf(this.known);
    return firstStart === undefined ? record : { ...record, firstStart };
  }

  private shownBy(records: ReadonlyMap<number, CursorRecord>): CursorRecord['firstStart'] {
    const layout = this.context.sourceLayout();
    return layout && firstStartOf(this.segmentId, layout, records);
  }
}
