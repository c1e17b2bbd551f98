/** Stands in for `holds` and `deletedUpTo` of a source that lacks them. It uses only the required members. */

import {
  earliest,
  hasReached,
  isAfter,
  isSameEntry,
  LAST_ID,
  later,
  positionBefore,
  type SourcePosition,
} from '../../modules/entry/index.js';
import { within } from '../../platform/index.js';
import { type Evidence, entryChecksum } from '../core/replication/index.js';
import type { Clock, EntryRead, EntrySource, ReadLimits } from '../ports/index.js';

/** A read waits if the source has deleted its last entries, and reports no gap. So each read ends after this time, in milliseconds. */
const READ_MS = 10_000;
const ONE_ENTRY: ReadLimits = { maxEntries: 1, maxBytes: 1 };
const PAGE: ReadLimits = { maxEntries: 500, maxBytes: 1024 * 1024 };
const NOTHING: EntryRead = { entries: [], ended: false };

export class DerivedMembers {
  constructor(
    private readonly port: EntrySource,
    private readonly clock: Clock,
  ) {}

  /**
   * See `EntrySource.holds`. A restore takes the subscription back together with the entries, so an entry that is still acknowledged
   * is not lost. It is not read, because the source may have deleted it.
   */
  async holds(segmentId: number, { position, checksum }: Evidence, emptyUpTo?: SourcePosition): Promise<boolean> {
    const { port } = this;
    const [last, acknowledged] = await Promise.all([port.lastPosition(segmentId), port.acknowledged(segmentId)]);
    // A gap can reach to the end of a ledger, which is after the last position.
    const isAfterEnd = (one: SourcePosition | undefined) => one?.entryId !== LAST_ID && isAfter(one, last);
    if (isAfterEnd(position) || isAfterEnd(emptyUpTo)) return false;
    const isOpen = checksum !== undefined && isAfter(position, acknowledged);
    if (isOpen && !(await this.hasEntry(segmentId, position, checksum, acknowledged))) return false;
    // A read would wait at markers that the source acknowledges itself.
    if (emptyUpTo === undefined || port.watchMarkers !== undefined) return true;
    const emptyAfter = isSameEntry(position, emptyUpTo) ? acknowledged : later(position, acknowledged);
    return !hasReached(emptyUpTo, (await this.firstKept(segmentId, emptyAfter, emptyUpTo)) ?? 'end');
  }

  /** See `EntrySource.deletedUpTo`. Positions need not be consecutive, so the result can be too high. That causes only a report. */
  async deletedUpTo(segmentId: number): Promise<SourcePosition | undefined> {
    const acknowledged = await this.port.acknowledged(segmentId);
    const first = await this.firstKept(segmentId, undefined, acknowledged);
    if (first === undefined || isAfter(first, acknowledged)) return acknowledged;
    return first.entryId === 0n && first.ledgerId === BigInt(segmentId) ? undefined : positionBefore(first);
  }

  /** Reads entries that are sent again. The subscription does not protect them, so this adds the gap that the source leaves out. */
  async readAgain(...[segmentId, after, options]: Parameters<EntrySource['read']>): Promise<EntryRead> {
    const read = (signal: AbortSignal) => this.port.read(segmentId, after, { ...options, signal });
    const result = await within(this.clock, READ_MS, read, options.signal);
    const { entries, gap } = result === 'late' ? NOTHING : result;
    const beforeFirst = entries[0] === undefined ? 'end' : positionBefore(entries[0].position);
    if (gap === undefined && isAfter(beforeFirst, after)) {
      const deleted = await this.deletedUpTo(segmentId);
      const upTo = beforeFirst === 'end' ? deleted : earliest(deleted, beforeFirst);
      // A segment can begin with any ledger, so the ledgers before its first entry need not have existed.
      const held = upTo?.entryId === LAST_ID ? 'unknown' : 'entries';
      if (upTo !== undefined && isAfter(upTo, after)) return { ...NOTHING, gap: { upTo, held } };
    }
    return result === 'late' ? read(options.signal) : result;
  }

  /** False on proof that the source has lost an unacknowledged entry. Rejects if the source does not answer. */
  private async hasEntry(
    segmentId: number,
    position: SourcePosition,
    checksum: number,
    acknowledged: SourcePosition | undefined,
  ): Promise<boolean> {
    const [found] = await Promise.allSettled([this.checksumAt(segmentId, position, acknowledged)]);
    if (found.status === 'fulfilled' && (found.value === checksum || found.value === 'deleted')) return true;
    // The entry may have been acknowledged and deleted meanwhile.
    if (hasReached(await this.port.acknowledged(segmentId), position)) return true;
    if (found.status === 'rejected') throw found.reason;
    return false;
  }

  private async checksumAt(
    segmentId: number,
    position: SourcePosition,
    acknowledged: SourcePosition | undefined,
  ): Promise<number | 'deleted' | 'missing'> {
    // The position before the first entry of a ledger is in another ledger. A simple source knows only its own positions.
    const isFirstOfLedger = position.entryId === 0n;
    let after = isFirstOfLedger ? acknowledged : positionBefore(position);
    while (!hasReached(after, position)) {
      const result = await this.read(segmentId, after, isFirstOfLedger ? PAGE : ONE_ENTRY);
      if (result === 'late') {
        const found = `segment ${segmentId} has not returned an unacknowledged entry within ${READ_MS / 1_000} s`;
        throw new Error(`${found}. If the source cannot serve two reads at once, give it the method \`holds\``);
      }
      const { entries, gap } = result;
      if (gap !== undefined && gap.held !== 'nothing' && hasReached(gap.upTo, position)) return 'deleted';
      const entry = entries.find((one) => isSameEntry(one.position, position));
      if (entry !== undefined) return entryChecksum(entry.bytes);
      after = entries.at(-1)?.position ?? gap?.upTo ?? position;
    }
    return 'missing';
  }

  /** The position of the first entry after `after`. Undefined if the source shows none up to `upTo`. */
  private async firstKept(
    segmentId: number,
    after: SourcePosition | undefined,
    upTo: SourcePosition | undefined,
  ): Promise<SourcePosition | undefined> {
    if (hasReached(after, upTo)) return undefined;
    const result = await this.read(segmentId, after, ONE_ENTRY);
    const { entries, gap } = result === 'late' ? NOTHING : result;
    return gap === undefined ? entries[0]?.position : this.firstKept(segmentId, gap.upTo, upTo);
  }

  private read(segmentId: number, after: SourcePosition | undefined, limits: ReadLimits): Promise<EntryRead | 'late'> {
    const read = (signal: AbortSignal) => this.port.read(segmentId, after, { ...limits, signal, reportsGaps: true });
    return within(this.clock, READ_MS, read);
  }
}
