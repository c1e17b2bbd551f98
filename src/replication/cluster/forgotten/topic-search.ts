/** Searches each segment of one topic for the first message of a local producer. It reads each copy once. */
import { isAfter, type SourcePosition } from '../../../modules/entry/index.js';
import { refuseArgument } from '../../../modules/errors.js';
import { layoutOf, readFacts } from '../records.js';
import type { ReadLimit, TopicFacts, TopicId, TopicReads } from '../store.js';
import { readNext } from '../topics/looks.js';

const LIMIT: ReadLimit = { maxBatches: 256, maxBytes: 2 ** 20 };

export interface SegmentSearch {
  /** All batches up to this position are copies. */
  copiesUpTo: SourcePosition | undefined;
  /** `onlyCopies` is final: the segment is sealed, and has been read to its end. */
  result: 'open' | 'ownMessage' | 'onlyCopies';
}

export class TopicSearch {
  #facts: TopicFacts | undefined;
  #segments = new Map<number, SegmentSearch>();

  get hasOwnMessage(): boolean {
    return this.#segments.values().some(({ result }) => result === 'ownMessage');
  }

  /** About how many calls of the store the next look costs if the topic is quiet. */
  get calls(): number {
    return 1 + [...this.#segments.values()].filter(({ result }) => result === 'open').length;
  }

  of({ generation }: TopicId, segmentId: number): Readonly<SegmentSearch> | undefined {
    return generation === this.#facts?.generation ? this.#segments.get(segmentId) : undefined;
  }

  /** Goes on where the last look has ended. Only one look may run at a time. */
  async look<Data>(topic: TopicReads<Data>, isCancelled: () => boolean): Promise<void> {
    const facts = await readFacts(topic);
    // In another life, a position that has been passed can belong to another batch.
    const isSameLog = facts.generation === this.#facts?.generation && facts.life === this.#facts.life;
    const known = isSameLog ? this.#segments : undefined;
    const searches = Array.from(facts.exists ? layoutOf(facts).segments.values() : [], (segment) => {
      const search: SegmentSearch = known?.get(segment.segmentId) ?? { copiesUpTo: undefined, result: 'open' };
      return { segment, search };
    });
    this.#facts = facts;
    this.#segments = new Map(searches.map(({ segment, search }) => [segment.segmentId, search]));

    for (const { segment, search } of searches) {
      while (search.result === 'open' && !isCancelled()) {
        const hasRead = await readOn(topic, segment.segmentId, search);
        if (hasRead) continue;
        if (segment.state === 'sealed') search.result = 'onlyCopies';
        break;
      }
    }
  }
}

/** Returns false at the end of the segment. */
async function readOn<Data>(topic: TopicReads<Data>, segmentId: number, search: SegmentSearch): Promise<boolean> {
  const { batches } = await readNext(topic, segmentId, search.copiesUpTo, LIMIT);
  for (const { position, isCopy } of batches) {
    if (!isAfter(position, search.copiesUpTo)) {
      refuseArgument('a position in the result of read', position, 'after the position before it');
    }
    if (!isCopy) {
      search.result = 'ownMessage';
      break;
    }
    search.copiesUpTo = position;
  }
  return batches.length > 0;
}
