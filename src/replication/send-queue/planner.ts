/** Turns batches into copies for one view of the destination: its layout, its watermarks and its floors. */
import { type DedupFloor, DedupWindow, type Offer } from '../../modules/dedup-keys/index.js';
import { comparePositions, isSameEntry, type SourcePosition } from '../../modules/entry/index.js';
import { checkList, IsthmusError, isRecord, show } from '../../modules/errors.js';
import {
  ANY_BUCKET,
  fitInto,
  type Rectangle,
  type RemoteSegments,
  routesOf,
  sourceOfRange,
} from '../../modules/fit-checks/internal.js';
import type { Segment } from '../../modules/layout/index.js';
import { type IsTooLarge, type MessageHashes, type PlannedPart, planParts } from '../../modules/re-batcher/index.js';
import {
  contains,
  coverTogether,
  equalRanges,
  FULL_RANGE,
  type HashRange,
  isRingHash,
  overlaps,
  parseBoundaries,
  parseRange,
  RING_END,
} from '../../modules/ring/index.js';
import { copyIfList } from './input.js';
import type { ShownSegment } from './receipts.js';
import type { CopyToSend, DecodeBatch, DestinationSegment, OptionalDivision, QueuedBatch } from './types.js';

/** The checked options of a queue that planning needs. */
export interface Source<Data, Message> {
  readonly producer: string;
  readonly range: HashRange;
  readonly decode: DecodeBatch<Data, Message>;
  readonly isPartTooLarge: IsTooLarge<Message> | undefined;
  readonly division: OptionalDivision<Data> | undefined;
}

const NOTHING_STORED: readonly Rectangle[] = [];

/** A planner must get every unconfirmed batch, in order. Its first offer to a segment follows the last copy that the segment must have. */
export class Planner<Data, Message extends MessageHashes> {
  readonly #source: Source<Data, Message>;
  readonly #layout: RemoteSegments;
  /** The watermarks and floors that the batches have not passed yet. */
  #progress: readonly DedupFloor[];
  /** The position of the last offer to each segment. */
  readonly #previous = new Map<number, SourcePosition | undefined>();
  /** The segment that covers the source segment, and so takes the verbatim copies. */
  readonly #cover: Segment | undefined;

  /** `previousOf` is called only if all segments are valid. */
  constructor(
    source: Source<Data, Message>,
    segments: readonly DestinationSegment[],
    previousOf: (segment: ShownSegment) => SourcePosition | undefined,
  ) {
    this.#source = source;
    this.#layout = layoutOf(segments);
    this.#cover = routesOf(this.#layout).cover(sourceOfRange(source.range));
    const shown = segments.filter(({ range }) => overlaps(range, source.range)).map((one) => shownOf(one, source));
    this.#progress = shown
      .flatMap(({ range, watermark, floors }) => (watermark === undefined ? floors : [{ range, watermark }, ...floors]))
      .filter(({ range }) => overlaps(range, source.range));
    for (const segment of shown) this.#previous.set(segment.segmentId, previousOf(segment));
  }

  /** Returns no copy if the destination has the whole batch. After an error, the same batch can be planned again. */
  plan({ position, data, stamp = ANY_BUCKET, mustRebatch }: QueuedBatch<Data>): CopyToSend<Data, Message>[] {
    const { producer, range } = this.#source;
    const done = this.#storedOf(position);
    if (isWhole(done, range)) return [];

    const fit = fitInto(this.#cover, stamp);
    if (fit.kind !== 'verbatim' || done.length > 0 || mustRebatch) {
      return this.#copiesOf(position, this.#partsOf(this.#decode(data), done));
    }
    const parts = this.#optionalPartsOf(data);
    if (parts.length > 1) return this.#copiesOf(position, parts);
    const { segmentId } = fit;
    const offer = this.#nextOffer(segmentId, position, 0);
    return [{ kind: 'verbatim', segmentId, producer, offer, data: copyIfList(data) }];
  }

  /** Call it after a verbatim copy. True if `plan` would give this later batch a verbatim copy too, which is for the same segment. */
  canFollow({ data, stamp = ANY_BUCKET, mustRebatch }: QueuedBatch<Data>): boolean {
    const { division } = this.#source;
    return !mustRebatch && fitInto(this.#cover, stamp).kind === 'verbatim' && !division?.isWanted(data);
  }

  /** Takes the last batch that has followed a verbatim copy. */
  takeRunEnd(segmentId: number, position: SourcePosition): void {
    this.#previous.set(segmentId, position);
  }

  /** The hashes of this batch that the destination has. It forgets the watermarks before the batch. */
  #storedOf(position: SourcePosition): readonly Rectangle[] {
    if (this.#progress.length === 0) return NOTHING_STORED;
    this.#progress = this.#progress.filter(
      ({ watermark }) => isSameEntry(position, watermark) || comparePositions(position, watermark) < 0,
    );
    return this.#progress.map((progress) => storedHashes(progress, position));
  }

  #decode(data: Data): readonly Message[] {
    const { decode } = this.#source;
    return decode(copyIfList(data));
  }

  #partsOf(decoded: readonly Message[], done: readonly Rectangle[]): PlannedPart<Message>[] {
    const { range, isPartTooLarge } = this.#source;
    checkMessages(decoded, range);
    return planParts(decoded, range, this.#layout, { done, isTooLarge: isPartTooLarge });
  }

  #optionalPartsOf(data: Data): PlannedPart<Message>[] {
    const { division } = this.#source;
    if (!division?.isWanted(data)) return [];
    let decoded: readonly Message[];
    try {
      decoded = this.#decode(data);
    } catch {
      // The batch cannot be opened, for example because it is encrypted. A verbatim copy does not need that.
      return [];
    }
    try {
      return this.#partsOf(decoded, []);
    } catch (cause) {
      division.onError(cause);
      return [];
    }
  }

  #copiesOf(
    { ledgerId, entryId }: SourcePosition,
    parts: readonly PlannedPart<Message>[],
  ): CopyToSend<Data, Message>[] {
    const { producer } = this.#source;
    return parts.map(({ segmentId, part, lowestHash, messages }) => {
      const offer = this.#nextOffer(segmentId, Object.freeze({ ledgerId, entryId, part }), lowestHash);
      return { kind: 'part', segmentId, producer, offer, messages };
    });
  }

  #nextOffer(segmentId: number, position: SourcePosition, lowestHash: number): Offer {
    const previous = this.#previous.get(segmentId);
    this.#previous.set(segmentId, position);
    return { position, previous, lowestHash, sourceRange: this.#source.range };
  }
}

/** Copies the layout, because a layout that the host changes later would no longer match the offers in flight. */
export function layoutOf(segments: readonly Omit<DestinationSegment, 'snapshot'>[]): RemoteSegments {
  checkList('segments', segments);
  const active = segments.map((segment, i) => ({
    range: parseRange(segment?.range, `segments[${i}].range`, 'invalidLayout'),
    entryBucketSplits: parseBoundaries(segment.entryBucketSplits, `segments[${i}].entryBucketSplits`, 'invalidLayout'),
    segmentId: segment.segmentId,
  }));
  const layout = { cluster: 'destination', active };
  // This call refuses gaps, overlaps and repeated ids.
  routesOf(layout);
  return layout;
}

/** The watermark of a segment says the same about its own range as a floor says about the range of an ancestor. */
function shownOf(
  { segmentId, range, snapshot }: DestinationSegment,
  source: { readonly producer: string; readonly range: HashRange },
): ShownSegment {
  if (!isRecord(snapshot?.producers)) {
    const rule = 'must be the `snapshot()` of its dedup window';
    throw new IsthmusError('invalidArgument', `the snapshot of segment ${segmentId} is ${show(snapshot)}: ${rule}`);
  }
  const window = DedupWindow.restore(snapshot);
  const knownRange = snapshot.sourceRanges?.[source.producer];
  if (knownRange !== undefined && !equalRanges(knownRange, source.range)) {
    const found = `segment ${segmentId} knows ${source.producer} with the range ${show(knownRange)}`;
    const rule = `a source segment with the range ${show(source.range)} needs another id or creation time`;
    throw new IsthmusError('invalidArgument', `${found}: ${rule}`);
  }
  const watermark = window.watermark(source.producer);
  const floors = window.floors(source.producer);
  return { segmentId, range: { start: range.start, end: range.end }, watermark, floors };
}

/** A batch before the watermark is complete. The batch at the watermark is stored up to the bucket hash in `part`. */
function storedHashes({ range, watermark }: DedupFloor, position: SourcePosition): Rectangle {
  const end = isSameEntry(position, watermark) ? (watermark.part ?? RING_END) : RING_END;
  return { range, buckets: { start: 0, end } };
}

function isWhole(done: readonly Rectangle[], sourceRange: HashRange): boolean {
  if (done.length === 0) return false;
  const complete = done.filter(({ buckets }) => buckets.end === RING_END).map(({ range }) => range);
  return coverTogether(complete, sourceRange);
}

/** A merge ignores parents outside the source range, so a message for such a segment could be lost. */
function checkMessages(messages: readonly MessageHashes[], sourceRange: HashRange): void {
  checkList('the result of decode', messages);
  if (equalRanges(sourceRange, FULL_RANGE)) return;
  const i = messages.findIndex((message) => {
    return isRingHash(message?.segmentHash) && !contains(sourceRange, message.segmentHash);
  });
  if (i < 0) return;
  const rule = `must be in the range of the source segment, ${sourceRange.start}..${sourceRange.end}`;
  throw new IsthmusError('invalidArgument', `messages[${i}].segmentHash is ${messages[i]?.segmentHash}: ${rule}`);
}
