/** A sender on the modules alone. It is exact only with one copy at a time; replicator.ts sends many. */
import { comparePositions, DedupWindow, producerKey, type SourcePosition } from 'isthmus/dedup-keys';
import { checkFit } from 'isthmus/fit-checks';
import { planParts, type Rectangle } from 'isthmus/re-batcher';
import { activeSegments } from './layout.js';
import { hashesOf } from './produce.js';
import type { Copy } from './receive.js';
import { type Message, type Segment, type Store, saveCursor } from './store.js';

interface Batch {
  readonly producer: string;
  readonly position: SourcePosition;
  readonly segment: Segment;
  readonly messages: readonly Message[];
}

/** Copies all batches after the cursors. `send` returns once the copy is stored. If it throws, call this again. */
export function replicate(source: Store, destination: Store, send: (copy: Copy) => void): void {
  // Parents come before their children, which keeps each key in order.
  for (const segment of source.read()) {
    const producer = producerKey(source.cluster, segment);
    for (const [index, messages] of segment.batches.entries()) {
      if (index < segment.cursor) continue;
      const position = { ledgerId: BigInt(segment.segmentId), entryId: BigInt(index) };
      for (const copy of planCopies({ producer, position, segment, messages }, destination)) send(copy);

      // The cursor moves only after the destination has the whole batch, so a crash loses nothing.
      saveCursor(source, segment.segmentId, index + 1);
    }
  }
}

function planCopies({ producer, position, segment, messages }: Batch, destination: Store): Copy[] {
  const sourceRange = segment.range;
  const remote = { cluster: destination.cluster, active: activeSegments(destination.read()) };
  const done = remote.active.flatMap((target) => alreadyStored(target, producer, position));

  // A batch that fits is copied verbatim, unless an earlier attempt has stored a part of it.
  const fit = checkFit(sourceRange, remote);
  if (fit.kind === 'verbatim' && done.length === 0) {
    return [{ segmentId: fit.segmentId, producer, offer: { position, sourceRange }, messages }];
  }

  // Any other batch is re-batched. Only now do we need the keys of its messages.
  const hashed = messages.map((message) => ({ ...hashesOf(message.key), message }));
  return planParts(hashed, sourceRange, remote, { done }).map((planned) => ({
    segmentId: planned.segmentId,
    producer,
    offer: { position: { ...position, part: planned.part }, lowestHash: planned.lowestHash, sourceRange },
    messages: planned.messages.map(({ message }) => message),
  }));
}

/** The hashes for which a destination segment, or one of its ancestors, has already stored the batch at `position`. */
function alreadyStored(target: Segment, producer: string, position: SourcePosition): Rectangle[] {
  const window = DedupWindow.restore(target.window);

  // The watermark holds for all keys of the segment. A floor holds for the keys of one ancestor.
  const progress = [{ range: target.range, watermark: window.watermark(producer) }, ...window.floors(producer)];

  const done: Rectangle[] = [];
  for (const { range, watermark } of progress) {
    if (watermark === undefined) continue;
    const order = comparePositions(position, { ledgerId: watermark.ledgerId, entryId: watermark.entryId });
    // An earlier batch is complete. The batch at the watermark is stored up to the bucket hash in `part`.
    if (order < 0) done.push({ range, buckets: { start: 0, end: 0xffff } });
    if (order === 0) done.push({ range, buckets: { start: 0, end: watermark.part ?? 0xffff } });
  }
  return done;
}
