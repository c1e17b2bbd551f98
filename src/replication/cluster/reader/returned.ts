/** Finds the deleted copies that a cluster had got back of its own messages. The own batch after them has no tag that could name them. */
import type { Frontier } from '../../../modules/dedup-keys/index.js';
import { isAfter } from '../../../modules/entry/index.js';
import { overlaps } from '../../../modules/ring/index.js';
import { GAP_LIFE, readStock, type Tag } from '../origins/index.js';
import type { PageBuilder } from './page.js';
import { tagOf } from './places.js';
import type { Source } from './start.js';
import type { Visitor } from './walk.js';

/** The copies return before the first write of a life, so the stock is read only for a life that the reader does not know for these keys. */
export function withReturnedCopies<Data>(
  { reads, cluster }: Source<Data>,
  builder: PageBuilder<Data>,
  visitor: Visitor<Data>,
): Visitor<Data> {
  async function returnedBefore(segmentId: number, { position }: Tag) {
    const { stored } = await readStock(reads, segmentId);
    const returned = stored.places().filter((place) => place.origin === cluster && isAfter(position, place.position));
    // After a fork, such copies can also follow the own batch, so the gap must not hide them.
    return returned.map((place) => ({ ...place, life: GAP_LIFE }));
  }

  return {
    room: () => visitor.room(),
    async take(segment, read) {
      const { batches } = read;
      const index = batches.findIndex(({ isCopy }) => !isCopy);
      const first = batches[index];
      const own = first && tagOf(first, segment, cluster);
      if (own === undefined || hasLife(builder.frontier, own)) return visitor.take(segment, read);
      const returned = await returnedBefore(segment.segmentId, own);
      const passed = await visitor.take(segment, { ...read, batches: batches.slice(0, index) });
      if (passed !== index) return passed;
      if (!builder.pass(returned)) return index;
      const rest = await visitor.take(segment, { ...read, batches: batches.slice(index) });
      return rest === 'stop' ? index : index + rest;
    },
  };
}

function hasLife(frontier: Frontier, { origin, life, range }: Tag): boolean {
  return frontier
    .places()
    .some((place) => place.origin === origin && place.life === life && overlaps(place.range, range));
}
