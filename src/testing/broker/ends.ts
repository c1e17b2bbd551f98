/** Checks `factsAtEnd`. A store that gives it too early would hide its later batches from the sender. */
import { formatSourcePosition } from '../../modules/dedup-keys/index.js';
import { show } from '../../modules/errors.js';
import type { TopicFacts, TopicReads } from '../../replication/index.js';
import { layoutOf } from '../../replication/internal.js';
import { BrokenInvariant } from '../histories/broken-invariant.js';

const LIMITS = [
  { maxBatches: 1, maxBytes: 1_000_000 },
  { maxBatches: 256, maxBytes: 1 },
];
const TWO_BATCHES = { maxBatches: 2, maxBytes: 1_000_000 };

/** No batch may be deleted meanwhile, and the topic must keep its generation. */
export async function checkEnds(topic: TopicReads<unknown>, facts: TopicFacts): Promise<void> {
  for (const segmentId of layoutOf(facts).segments.keys()) {
    const [first, second] = (await topic.read(segmentId, undefined, TWO_BATCHES)).batches;
    for (const limit of LIMITS) {
      const { batches, factsAtEnd } = await topic.read(segmentId, undefined, limit);
      if (factsAtEnd === undefined || factsAtEnd === null) continue;
      if (first !== undefined && second !== undefined && batches.length < 2) {
        const found = `\`read\` returns it with ${show(limit)}, although a batch follows ${formatSourcePosition(first.position)}`;
        throw new BrokenInvariant(`factsAtEnd: ${found}.\nGive it only if no batch follows those of the result.`);
      }
      if (factsAtEnd.generation !== facts.generation || factsAtEnd.exists !== facts.exists) {
        const found = `it has \`exists\` ${show(factsAtEnd.exists)} and the generation ${show(factsAtEnd.generation)}`;
        throw new BrokenInvariant(
          `factsAtEnd: ${found}.\nIt must be the result of \`facts\` at the moment of the read.`,
        );
      }
    }
  }
}
