import { comparePositions, type DedupWindow, type Offer, producerKey, type SourcePosition } from 'isthmus/dedup-keys';
import { checkFit } from 'isthmus/fit-checks';
import { type Cell, equalShapes, joinShapes, type Shape } from 'isthmus/join-lattice';
import { nextShape, siblingBoundaries } from 'isthmus/merge-rule';
import { type MessageHashes, planParts, type Rectangle } from 'isthmus/re-batcher';

/** A log of batches. A sealed shard takes no more, and keeps its window. */
export interface Shard<Item> extends Cell {
  readonly segmentId: number;
  readonly createdAtMs: number;
  readonly isSealed: boolean;
  readonly batches: readonly (readonly Item[])[];
  readonly window: DedupWindow;
}

export interface Stream<Item> {
  readonly cluster: string;
  /** All shards, each after its parents. */
  readonly shards: readonly Shard<Item>[];
  hashesOf(item: Item): MessageHashes;
  /** In one transaction: offers a batch to the shard's window, and stores both if it is accepted. Returns the answer's type. */
  store(segmentId: number, producer: string, offer: Offer, items: readonly Item[]): Promise<string>;
  /** Seals the shards that the shape lacks. A new shard gets `DedupWindow.inherit` of those that it replaces. */
  reshape(shape: Shape): Promise<void>;
}

const activeOf = <Item>({ shards }: Stream<Item>) =>
  shards.filter(({ isSealed }) => !isSealed).sort((a, b) => a.range.start - b.range.start);

/** Copies all batches after the cursors. If it rejects, call it again. Cursors that are too old do no harm. */
export async function replicate<Item>(from: Stream<Item>, to: Stream<Item>, cursors: Map<number, number>) {
  const remote = { cluster: to.cluster, active: activeOf(to) };
  // Fix the shards and their ends first. Otherwise a child could overtake the last batches of its parent.
  for (const [shard, end] of from.shards.map((one) => [one, one.batches.length] as const)) {
    const { segmentId: sourceId, range: sourceRange } = shard;
    const producer = producerKey(from.cluster, shard);
    const send = async (segmentId: number, offer: Offer, items: readonly Item[]) => {
      const answer = await to.store(segmentId, producer, { ...offer, sourceRange }, items);
      if (answer !== 'accept' && answer !== 'duplicate') throw new Error(`shard ${segmentId} answers ${answer}`);
    };
    for (let offset = cursors.get(sourceId) ?? 0; offset < end; cursors.set(sourceId, ++offset)) {
      const items = shard.batches[offset] ?? [];
      const position = { ledgerId: 0n, entryId: BigInt(offset) };
      const done = storedOf(to, producer, position);
      const fit = checkFit(sourceRange, remote);
      if (fit.kind === 'verbatim' && done.length === 0) {
        await send(fit.segmentId, { position }, items);
        continue;
      }
      const hashed = items.map((item) => ({ ...from.hashesOf(item), item }));
      for (const { segmentId, part, lowestHash, messages } of planParts(hashed, sourceRange, remote, { done })) {
        const chosen = messages.map(({ item }) => item);
        await send(segmentId, { position: { ...position, part }, lowestHash }, chosen);
      }
    }
  }
}

/** The hashes of a batch that earlier attempts have stored, also in shards that are now sealed. */
function storedOf<Item>({ shards }: Stream<Item>, producer: string, position: SourcePosition): Rectangle[] {
  return shards.flatMap(({ range, window }) => {
    const last = window.watermark(producer);
    if (last === undefined || comparePositions(last, { ...position, part: 0 }) < 0) return [];
    const end = last.entryId === position.entryId ? (last.part ?? 0xffff) : 0xffff;
    return [{ range, buckets: { start: 0, end } }];
  });
}

/** Gives `to` the boundaries of `from`, so that batches fit. `to` needs no boundary itself, so it also follows merges. */
export async function follow<Item>(from: Stream<Item>, to: Stream<Item>) {
  const [shape, local] = [{ cells: activeOf(from) }, { cells: activeOf(to) }];
  const localMarks = { segments: siblingBoundaries(joinShapes(local, shape)), buckets: [] };
  const next = nextShape({ local, localMarks, peers: [{ cluster: from.cluster, shape }], unheard: [], foldLimit: 64 });
  if (!equalShapes(next.shape, local)) await to.reshape(next.shape);
}
