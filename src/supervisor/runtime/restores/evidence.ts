/** Remembers what the source and the remote have shown for one source segment: the last entry read, and the last copies stored. */

import { comparePositions, hasReached, isAfter, later, type SourcePosition } from '../../../modules/entry/index.js';
import { createdAtMsOf, isLegacy, segmentFact } from '../../../modules/layout/index.js';
import { covers } from '../../../modules/ring/index.js';
import {
  buffersChecksum,
  deletedAt,
  type Evidence,
  entryChecksum,
  heldCopyIn,
  holdersOf,
  type LastCopy,
  publishTimeOf,
  RecentNumbers,
  type SeenFloor,
  type StepBack,
  uncoveredFloors,
  withFloor,
  withHeldFloor,
  withStepBack,
} from '../../core/replication/index.js';
import type { CursorRecord, RemoteTopic, RemoteTopicLayout, Send, SendResult, StoredEntry } from '../../ports/index.js';
import { EmptyWindows } from './empty-windows.js';
import { HiddenCopies } from './hidden-copies.js';
import type { KnownWindow } from './producer-names.js';
import { SealChecks } from './seal-checks.js';

export class SegmentEvidence {
  lastRead: CursorRecord['lastRead'];
  stepBack: StepBack | undefined;
  readonly seals: SealChecks;
  readonly emptyWindows: EmptyWindows;
  readonly hidden = new HiddenCopies();
  private readonly copies: Map<number, LastCopy>;
  /** The last stored send of each remote segment that is read back. Its checksum is computed only when it is needed. */
  private readonly newest = new Map<number, { readonly at: SourcePosition; readonly send: Send }>();
  /** Only after a renaming: the last position that each remote segment has confirmed under the new producer name. */
  private readonly underNewName = new Map<number, SourcePosition>();
  private readonly hasWindows: boolean;
  /** The creation times of the remote segments that had floors and no watermark, by id. */
  private readonly floored: Record<number, number>;
  private floors: readonly SeenFloor[];
  private readonly numbers = new RecentNumbers();

  constructor(
    private readonly record: CursorRecord,
    private readonly remote: Pick<RemoteTopic, 'supports' | 'holds'>,
    private readonly layout: () => RemoteTopicLayout | undefined,
    store: () => void = () => undefined,
  ) {
    this.seals = new SealChecks(record.sealCheck, store);
    this.emptyWindows = new EmptyWindows(layout);
    // A record of an earlier release has only its position.
    this.lastRead = record.lastRead ?? (record.settled && { position: record.settled });
    this.stepBack = record.stepBack;
    this.copies = new Map(record.lastCopies?.map((copy) => [copy.segmentId, copy]));
    this.hasWindows = remote.supports.dedup === 'window';
    this.floored = { ...record.remoteCreatedAtMs };
    this.floors = record.floors ?? [];
  }

  /** Call this with the result of each read. `mayBeCleared` is true if an operator can clear the backlog without a record. */
  read(entries: readonly StoredEntry[], mayBeCleared = false): void {
    const last = entries.at(-1);
    if (last === undefined || !hasReached(last.position, this.lastRead?.position)) return;
    const publishedUpToMs = Math.max(this.lastRead?.publishedUpToMs ?? 0, publishTimeOf(last.bytes));
    const before = this.lastRead?.position;
    if (mayBeCleared) this.numbers.add(entries.filter(({ position }) => isAfter(position, before)));
    const { numbering } = this.numbers;
    const { position, bytes } = last;
    this.lastRead = { position, checksum: entryChecksum(bytes), publishedUpToMs, ...(numbering && { numbering }) };
  }

  /** Call this when the cursor passes entries that the source has deleted. */
  skipped(upTo: SourcePosition): void {
    if (hasReached(this.lastRead?.position, upTo)) return;
    const { numbering: _, ...rest } = this.lastRead ?? {};
    this.lastRead = { ...rest, ...deletedAt(upTo) };
  }

  /** Call this with the result of each send. */
  answered(segmentId: number, send: Send, result: SendResult): void {
    if (this.hasWindows && (result.type === 'stored' || result.type === 'duplicate')) {
      if (send.completeTo !== undefined) this.lowerHidden(segmentId, send);
      const held = this.hidden.copied(segmentId, this.layout()?.segments.get(segmentId), send);
      // A floor in an undone segment must stay until its check.
      if (held !== undefined && !this.hasUndoneCopy) this.floors = withHeldFloor(this.floors, held);
    }
    // A duplicate shows no watermark: its first send may have been a part of a chunked message that was given up since.
    if (result.type !== 'stored') return;
    if (this.hasWindows) {
      const { position, completeTo } = send;
      if (completeTo === undefined) this.confirmed(segmentId, position);
      // The watermark is now before the oldest incomplete message. If chunked messages overlap, it moves on with the cursor, although
      // no send is complete. A position up to a renaming is evidence under the first name only.
      else if (completeTo && isAfter(completeTo, this.record.renamed?.after)) this.confirmed(segmentId, completeTo);
    } else if (result.at !== undefined && this.remote.holds !== undefined) {
      this.newest.set(segmentId, { at: result.at, send });
    }
  }

  /** Takes the copies that a send has hidden back to the position that its segment still shows. */
  private lowerHidden(segmentId: number, send: Send): void {
    const { completeTo } = send;
    for (const [id, copy] of this.copies) {
      if (copy.range === undefined || !this.hidden.hides(segmentId, send, copy.range, copy.position)) continue;
      if (completeTo) this.copies.set(id, { ...copy, position: completeTo });
      else this.copies.delete(id);
    }
    this.floors = this.floors.flatMap((floor) => {
      if (!this.hidden.hides(segmentId, send, floor.range, floor.watermark)) return floor;
      return completeTo ? { ...floor, watermark: completeTo } : [];
    });
  }

  /** Call this with the last entry of each piece of a read-back. The copies that were found are kept as long as this entry is. */
  readBack(segmentId: number, { position, bytes }: StoredEntry): void {
    if (this.remote.holds !== undefined) this.saw(segmentId, { position, checksum: entryChecksum(bytes) });
  }

  /** Call this when a dedup window shows a position under the present producer name. */
  confirmed(segmentId: number, position: SourcePosition): void {
    this.saw(segmentId, { position });
    if (this.record.renamed === undefined) return;
    this.underNewName.set(segmentId, later(this.underNewName.get(segmentId) ?? position, position));
  }

  /** Call this with the response of a dedup window, under either producer name. */
  sawWindow(segmentId: number, { watermark, floors = [] }: KnownWindow): void {
    // The chunks of an incomplete message are sent again. That replaces their floor, even if the message never becomes whole.
    this.floors = floors.filter(({ incomplete }) => incomplete === undefined).reduce(withFloor, this.floors);
    if (watermark !== undefined && this.isHiddenByHeir(segmentId, watermark)) return;
    if (watermark !== undefined) this.saw(segmentId, { position: watermark });
    else if (floors.length > 0) this.sawFloors(segmentId);
  }

  /** True if a hidden copy in an heir has replaced the floor of a watermark. That heir would seem restored once the segment is pruned. */
  private isHiddenByHeir(segmentId: number, watermark: SourcePosition): boolean {
    const segment = this.layout()?.segments.get(segmentId);
    if (segment?.state !== 'sealed' || this.copies.has(segmentId)) return false;
    return this.floors.some(
      (floor) =>
        (floor.heldIn?.segmentId ?? segmentId) > segmentId &&
        covers(floor.range, segment.range) &&
        isAfter(floor.watermark, watermark),
    );
  }

  /** Call this when a lane has opened. As evidence, a copy that it has not inherited makes the next check go back. */
  openedHeir(segmentId: number, openedAt: SourcePosition | undefined, { floors }: KnownWindow): void {
    const heir = this.layout()?.segments.get(segmentId);
    if (heir === undefined || floors === undefined) return;
    for (const copy of this.hidden.openedHeir(heir, openedAt, floors)) {
      if (isAfter(copy.position, this.copies.get(copy.segmentId)?.position)) this.copies.set(copy.segmentId, copy);
    }
  }

  /** Call this when a remote segment shows its watermark or an entry. */
  saw(segmentId: number, evidence: Evidence): void {
    const segment = this.layout()?.segments.get(segmentId);
    const known = this.copies.get(segmentId);
    if (segment === undefined) return;
    const createdAtMs = createdAtMsOf(segment);
    // After a restore, another segment can have the id. The copy in the undone segment must stay until its check.
    if (this.hasWindows && known !== undefined && known.createdAtMs !== createdAtMs) return;
    const range = this.hasWindows && !isLegacy(segment) ? { range: segment.range } : {};
    if (known === undefined || comparePositions(known.position, evidence.position) < 0)
      this.copies.set(segmentId, { segmentId, createdAtMs, ...evidence, ...range });
    // The cursors of earlier releases have no ranges.
    else if (known.createdAtMs === createdAtMs && segment.state === 'active')
      this.copies.set(segmentId, { ...known, ...range });
  }

  /** Call this if a sealed segment has its last copy, but its heirs do not show that. They would seem restored after its pruning. */
  distrustHeirs(segmentId: number): void {
    const known = this.copies.get(segmentId);
    if (known === undefined) return;
    const { range: _, ...rest } = known;
    this.copies.set(segmentId, rest);
  }

  /** A segment has its floors from its creation on. So the remote has their copies unless it goes back to before that. */
  private sawFloors(segmentId: number): void {
    const segments = [...(this.layout()?.segments.values() ?? [])];
    // One of the first segments tells a new topic from a restored one, even if the clock of the new cluster is behind.
    const first = segments.find(({ createdAtEpoch }) => createdAtEpoch === 0);
    for (const one of segments)
      if (one === first || one.segmentId === segmentId) this.floored[one.segmentId] ??= createdAtMsOf(one);
  }

  forget(segmentId: number): void {
    if (!this.record.checkpoints.has(segmentId)) delete this.floored[segmentId];
    this.copies.delete(segmentId);
    this.floors = this.floors.filter(({ heldIn }) => heldIn?.segmentId !== segmentId);
    this.underNewName.delete(segmentId);
  }

  /** The position that a dedup window has confirmed last under the present producer name. */
  confirmedIn(segmentId: number): SourcePosition | undefined {
    if (!this.hasWindows) return undefined;
    const position = this.copies.get(segmentId)?.position;
    return isAfter(position, this.record.renamed?.after) ? position : this.underNewName.get(segmentId);
  }

  /** The last hidden copy in a remote segment under the present producer name. A held floor has that of an earlier process. */
  hiddenIn(segmentId: number): SourcePosition | undefined {
    const segment = this.layout()?.segments.get(segmentId);
    const stored = segment && heldCopyIn(this.record, { segmentId, createdAtMs: createdAtMsOf(segment) });
    return later(stored, this.hidden.lastIn(segmentId));
  }

  /** True if the layout has gone back to before a copy in a dedup window. A check first waits for a newer layout. */
  get hasUndoneCopy(): boolean {
    const layout = this.layout();
    if (!this.hasWindows || layout === undefined) return false;
    const places = [...this.copies.values(), ...holdersOf(this.floors)];
    return places.some((copy) => segmentFact(layout, copy.segmentId, copy.createdAtMs) === 'undone');
  }

  get lastCopies(): readonly LastCopy[] {
    for (const [segmentId, { at, send }] of this.newest) {
      this.saw(segmentId, { position: at, checksum: buffersChecksum(send.buffers) });
    }
    this.newest.clear();
    return [...this.copies.values()];
  }

  /** Adds the evidence to a record of the state machine. */
  addTo(record: CursorRecord): CursorRecord {
    const { lastRead, lastCopies, stepBack } = this;
    const { renamed } = this.record;
    const { earlierStepBacks } =
      stepBack && stepBack !== this.record.stepBack ? withStepBack(this.record, stepBack) : this.record;
    this.floors = uncoveredFloors(this.floors, lastCopies);
    const { remoteCreatedAtMs, floors, ...withoutFloors } = record;
    return this.seals.addTo({
      ...(this.hasWindows ? withoutFloors : record),
      ...(lastRead?.checksum !== undefined && { lastRead }),
      ...(lastCopies.length > 0 && { lastCopies }),
      ...(this.hasWindows && Object.keys(this.floored).length > 0 && { remoteCreatedAtMs: { ...this.floored } }),
      ...(this.floors.length > 0 && { floors: this.floors }),
      ...(renamed && { renamed }),
      ...(stepBack && { stepBack }),
      ...(earlierStepBacks && { earlierStepBacks }),
    });
  }
}
