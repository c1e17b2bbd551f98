/** Finds out whether the remote has lost copies that it had confirmed, and after which source position they are missing. */
import { segmentIdentity } from '../../core/dedup/index.js';
import { earliest, hasReached, positionBefore, type SourcePosition } from '../../core/entry/index.js';
import { isLegacy, type Segment } from '../../core/layout/index.js';
import {
  type CopyPlace,
  copyPlacesOf,
  type Decoding,
  type Fact,
  type FactsFor,
  type FoundCopy,
  isCopyOf,
  isRemoteReplaced,
  readCopy,
  segmentFact,
} from '../../core/replication/index.js';
import { overlaps } from '../../core/ring/index.js';
import type { Clock, CursorRecord, RemoteTopic, RemoteTopicLayout } from '../../ports/index.js';
import type { Source } from '../source.js';

export interface CopyPorts {
  readonly source: Source;
  readonly remote: RemoteTopic;
  readonly clock: Clock;
  readonly options: Decoding;
  remoteLayout(): RemoteTopicLayout | undefined;
}

/** A layout that lacks a segment for this time has gone back in time, and is not merely outdated. In milliseconds. */
export const LAYOUT_WAIT_MS = 10_000;
/** The limits of a read. Without `reportsGaps`, it would wait for a new entry if the source has deleted all its entries. */
export const ONE_ENTRY = { maxEntries: 1, maxBytes: 1, reportsGaps: true };
const LAYOUT_POLL_MS = 100;
/** A copy does not name its source segment. So this many of the last ones are compared with the source's entries. */
const COMPARED_COPIES = 500;

export class Copies {
  constructor(
    private readonly ports: CopyPorts,
    private readonly segment: Pick<Segment, 'segmentId' | 'range'> & { readonly legacy: boolean },
    private readonly record: CursorRecord,
    private readonly signal: AbortSignal,
  ) {}

  get places(): readonly CopyPlace[] {
    return copyPlacesOf(this.record, this.ports.remote.supports.dedup === 'window');
  }

  /** The remote segments that can have copies of the source segment. */
  get touched(): readonly Segment[] {
    const { legacy, range } = this.segment;
    const all = [...(this.ports.remoteLayout()?.segments.values() ?? [])];
    const isUsed = ({ segmentId }: Segment) =>
      this.record.lastCopies?.some((copy) => copy.segmentId === segmentId) === true;
    return all.filter((one) => legacy || isLegacy(one) || overlaps(one.range, range) || isUsed(one));
  }

  /** The watermark and the floors of a remote segment; undefined if it was pruned. Rejects if the remote does not answer. */
  async windowIn(segmentId: number, atMs = this.record.renamed?.atMs ?? this.record.createdAtMs ?? 0) {
    const result = await this.ports.remote.watermark(segmentIdentity(this.segment.segmentId, atMs), segmentId);
    if (result.type === 'pruned' || result.type === 'unsupported') return undefined;
    if (result.type !== 'known') throw new Error(`the watermark of segment ${segmentId}: ${result.reason}`);
    return result;
  }

  private segmentFact({ segmentId, createdAtMs }: CopyPlace): Fact<'segment'> {
    const layout = this.ports.remoteLayout() ?? { segments: new Map() };
    const { lastCopies = [] } = this.record;
    const evidence = this.ports.remote.supports.dedup === 'window' ? this.record : { lastCopies };
    return isRemoteReplaced(layout, evidence) ? 'replaced' : segmentFact(layout, segmentId, createdAtMs);
  }

  /** The present state of the last copy in a remote segment, and of that segment. */
  async factsOf(copy: CopyPlace): Promise<FactsFor<'position'>> {
    const { remote, clock } = this.ports;
    for (let ms = 0; ms < LAYOUT_WAIT_MS && this.segmentFact(copy) === 'undone'; ms += LAYOUT_POLL_MS)
      await clock.sleep(LAYOUT_POLL_MS, this.signal);
    const segment = this.segmentFact(copy);
    if (segment !== 'same') return { segment, entry: 'none' };
    if (!('position' in copy)) return { segment, entry: 'same' };
    if (remote.stateOf !== undefined) return { segment, entry: await remote.stateOf(copy.segmentId, copy) };
    if (remote.supports.dedup === 'readBack')
      return { segment, entry: (await remote.holds?.(copy.segmentId, copy)) === false ? 'gone' : 'same' };
    const window = await this.windowIn(copy.segmentId);
    // Only the next layout shows whether a segment that is gone was pruned or undone.
    return {
      segment,
      entry: window === undefined || hasReached(window.watermark, copy.position) ? 'same' : 'gone',
    };
  }

  /** Returns the source position up to which the remote still has all copies; undefined if that is none. */
  async completeUpTo(lost: ReadonlySet<number>): Promise<SourcePosition | undefined> {
    const { record, touched } = this;
    const isUndone = this.places.some((copy) => this.segmentFact(copy) === 'undone');
    let upTo = record.settled;
    for (const { segmentId } of touched.filter(
      (one) => lost.has(one.segmentId) || (isUndone && one.state === 'active'),
    )) {
      const last = await (this.ports.remote.supports.dedup === 'window'
        ? this.lastInWindow(segmentId)
        : this.lastReadBack(segmentId));
      upTo = earliest(upTo, last);
    }
    // Entries before the start of replication were never meant to be sent.
    return upTo ?? (record.losses === undefined ? earliest(record.incompleteUpTo, record.settled) : undefined);
  }

  private async lastInWindow(segmentId: number): Promise<SourcePosition | undefined> {
    const { renamed, createdAtMs = 0 } = this.record;
    const wholeUpTo = async (atMs?: number) => {
      const watermark = (await this.windowIn(segmentId, atMs))?.watermark;
      return watermark && lastWhole(watermark);
    };
    const last = await wholeUpTo();
    if (last !== undefined || renamed === undefined) return last;
    return earliest(await wholeUpTo(createdAtMs), renamed.after);
  }

  /** Searches a whole remote segment for the last copy of this source segment. Returns the position before its original. */
  private async lastReadBack(segmentId: number): Promise<SourcePosition | undefined> {
    const { source, remote, options, remoteLayout } = this.ports;
    const { signal } = this;
    const segment = remoteLayout()?.segments.get(segmentId);
    const through = segment?.state === 'sealed' ? 'end' : await remote.pin?.end(segmentId);
    if (segment === undefined || through === undefined) return undefined;
    let copies: FoundCopy[] = [];
    for await (const stored of remote.readBack(segmentId, { after: undefined, through }, signal)) {
      const found = stored.flatMap((entry) => readCopy(entry, segment, source.cluster, options) ?? []);
      const settled = found.filter(({ position, chunk }) => !chunk && hasReached(this.record.settled, position));
      copies = [...copies, ...settled].slice(-COMPARED_COPIES);
    }
    const deletedUpTo = await source.retention?.deletedUpTo(this.segment.segmentId);
    for (const copy of copies.reverse()) {
      if (source.retention === undefined || hasReached(deletedUpTo, copy.position)) continue;
      const before = positionBefore(copy.position);
      const entry = source.retention.entryAt
        ? await source.retention.entryAt(this.segment.segmentId, copy.position)
        : (await source.read(this.segment.segmentId, before, { ...ONE_ENTRY, signal })).entries[0];
      if (entry !== undefined && isCopyOf(copy, entry, options)) return copy.rectangle ? before : copy.position;
    }
    return undefined;
  }
}

/** The last entry of which a watermark covers all parts. */
function lastWhole({ ledgerId, entryId, part }: SourcePosition): SourcePosition | undefined {
  return part === undefined ? { ledgerId, entryId } : positionBefore({ ledgerId, entryId });
}
