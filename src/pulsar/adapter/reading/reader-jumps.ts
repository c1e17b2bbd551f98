/**
 * When the positions of a reader jump, the range between them had only markers, or the broker has deleted it and moved the reader.
 * If it may be the latter, the reader is replaced, because only the start of a new reader shows the gap.
 */
import type { SourcePosition } from '../../../modules/entry/index.js';
import type { StoredEntry } from '../../../supervisor/ports/index.js';
import type { EntryPosition } from '../protocol/index.js';
import type { BufferedReader } from './buffered-reader.js';
import type { GapFinder } from './feed-types.js';
import { isNext } from './positions.js';
import type { ReaderDoubts } from './reader-doubts.js';

export class ReaderJumps {
  constructor(
    private readonly reader: BufferedReader,
    private readonly doubts: ReaderDoubts,
    private readonly gapFinder: GapFinder | undefined,
    private readonly onReplaced: () => void,
  ) {}

  /** Returns how many of the first `count` buffered entries follow `at` without a missed entry between them. */
  async safeCount(count: number): Promise<number> {
    if (this.gapFinder === undefined) return count;
    for (let i = 0; i < count; i++) {
      const before = i === 0 ? this.reader.at : this.reader.buffer.entries[i - 1]?.position;
      const { position } = this.reader.buffer.entries[i] as StoredEntry;
      if (isNext(before, position)) continue;
      // One question is enough: a subscription that has not passed this position has not passed the later ones.
      if (!(await this.mayBeMoved(before))) return count;
      return i > 0 || this.distrust(position) ? i : 1;
    }
    return count;
  }

  /** True if the reader is replaced, because it has come from one position to another, and the broker may have moved it there. */
  async wasMoved(from: SourcePosition | undefined, upTo: EntryPosition): Promise<boolean> {
    const { consumer } = this.reader;
    const mayBeMoved = await this.mayBeMoved(from);
    return consumer !== this.reader.consumer || (mayBeMoved && this.distrust(upTo));
  }

  private async mayBeMoved(from: SourcePosition | undefined): Promise<boolean> {
    return (await this.gapFinder?.wasMoved(from, this.doubts.wasBehind(from))) === true;
  }

  /** True if the reader is replaced, because it has come to a position without an entry. */
  distrust(upTo: EntryPosition): boolean {
    const isReplaced = this.doubts.distrust(this.reader.consumer, upTo);
    if (isReplaced) this.onReplaced();
    return isReplaced;
  }
}
