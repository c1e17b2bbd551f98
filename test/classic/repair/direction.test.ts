import { describe, expect, it } from 'vitest';
import { gapOf, Pair } from '../pair.js';

/** The replicator has dropped `two` and `three`. */
function withGap(): Pair {
  const pair = new Pair();
  pair.replicate('one');
  pair.lose('two');
  pair.lose('three');
  pair.replicate('four');
  return pair;
}

describe('a repair beside another writer', () => {
  it('sends nothing if another repair has filled the gaps since it read them, and those copies are deleted', async () => {
    const pair = withGap();
    await pair.audit([gapOf(1, 2)]);
    const overtake = async () => {
      await pair.repair();
      pair.b.log().deleteAll();
      pair.replicate('five');
    };
    const { refused } = await pair.repair({}, { before: overtake });
    expect(pair.b.log().texts).toEqual(['one', 'four', 'two', 'three', 'five']);
    expect(refused).toEqual([
      { messages: 2, reason: expect.stringContaining('has deleted entries during the repair') },
    ]);
  });
});
