import { createForwarder, type Destination, type HashRange } from 'isthmus/forwarding';

/** A log of batches. Its name must differ from that of each shard that has ever written to the destination. */
export interface Shard<Item> {
  readonly name: string;
  readonly range: HashRange;
  readonly batches: readonly (readonly Item[])[];
}

/** Copies all batches after the cursors. `shards` has parents before children. If it rejects, call it again. */
export async function replicate<Item>(
  shards: readonly Shard<Item>[],
  to: Destination<Item>,
  cursors: Map<string, number>,
) {
  const forward = createForwarder(to);
  // Fix the shards and their ends first. Otherwise a child could overtake the last batches of its parent.
  for (const { name, range, batches } of shards.map((shard) => ({ ...shard, batches: [...shard.batches] }))) {
    for (let position = cursors.get(name) ?? 0; position < batches.length; cursors.set(name, ++position)) {
      const result = await forward({ source: name, position, sourceRange: range, records: batches[position] ?? [] });
      if (result.type === 'interrupted') throw result.cause;
    }
  }
}
