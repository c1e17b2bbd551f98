/** Most topics have never had another segment than 0. A token remembers that, so its read needs the facts only afterwards, and often gets them with the batches. */
import { isLegacy, type Layout } from '../../../modules/layout/index.js';
import { shortHash } from '../origins/index.js';
import { checkedFacts, layoutOf, readFacts } from '../records.js';
import type { TopicFacts, TopicReads } from '../store.js';
import type { Source } from './start.js';
import type { Token } from './token.js';

export function hasSoleSegment({ segments, epoch }: Layout): boolean {
  return epoch === 0 && segments.size === 1 && segments.has(0) && !segments.values().some(isLegacy);
}

/** Returns undefined unless the store is still as the token has left it. After a failure too, because the guess can be its cause. */
export async function onSoleSegment<Data, Result>(
  source: Source<Data>,
  token: Token,
  work: (source: Source<Data>, layout: Layout) => Promise<Result>,
): Promise<Result | undefined> {
  const { generation } = token;
  const isHere = token.topic === shortHash(source.name) && token.cluster === shortHash(source.cluster);
  if (!token.hasSoleSegment || !isHere || generation === undefined) return undefined;
  let factsAtEnd: TopicFacts | undefined;
  const reads: TopicReads<Data> = {
    facts: () => source.reads.facts(),
    get: (key) => source.reads.get(key),
    async read(...values) {
      const result = await source.reads.read(...values);
      factsAtEnd = result?.factsAtEnd;
      return result;
    },
  };
  const result = await work({ ...source, reads }, layoutOf({ generation })).catch(() => undefined);
  const facts = factsAtEnd ? checkedFacts(factsAtEnd) : await readFacts(source.reads);
  const isSame = facts.exists && facts.generation === generation && shortHash(facts.life ?? '') === token.life;
  return isSame && hasSoleSegment(layoutOf(facts)) ? result : undefined;
}
