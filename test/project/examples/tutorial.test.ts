/** Users copy the tutorial's replicator, so it must also survive the faults that its story leaves out. */
import fc from 'fast-check';
import { expect, it, onTestFinished, vi } from 'vitest';
import { applyShape, currentShape, shapeFrom } from '../../../examples/tutorial/layout.js';
import { produce } from '../../../examples/tutorial/produce.js';
import { receive } from '../../../examples/tutorial/receive.js';
import { replicate } from '../../../examples/tutorial/replicate.js';
import { type Message, memoryStore, type Store } from '../../../examples/tutorial/store.js';
import { cases } from '../../support/cases.js';
import { blocksOf } from '../manual.js';

it('the tutorial prints what its page shows', async () => {
  const log = vi.spyOn(console, 'log').mockImplementation(() => undefined);
  onTestFinished(() => log.mockRestore());
  await import('../../../examples/tutorial/main.js');
  const shown = blocksOf('docs/library/tutorial.md', 'text').map(({ text }) => text);
  expect(`${log.mock.calls.join('\n')}\n`).toBe(shown.join('\n'));
});

class Crash extends Error {}

/** A store that keeps only JSON between transactions. If `beforeCommit` throws, the transaction is rolled back. */
function storeOf(cluster: string, beforeCommit: () => void): Store {
  const store = memoryStore(cluster);
  return {
    ...store,
    transaction: (work) =>
      store.transaction((segments) => {
        const result = work(segments);
        beforeCommit();
        return result;
      }),
  };
}

const arbShape = fc
  .tuple(fc.subarray([0x2000, 0x4000, 0x8000, 0xc000]), fc.subarray([0x4000, 0x8000]))
  .map(([starts, entryBucketSplits]) => ({
    cells: shapeFrom([0, ...starts]).cells.map(({ range }) => ({ range, entryBucketSplits })),
  }));
const arbRound = fc.record({ eastShape: arbShape, westShape: arbShape, commits: fc.nat(8) });

function byKey(messages: readonly Message[]): Message[] {
  return messages.toSorted((a, b) => a.key.localeCompare(b.key));
}

it('the replicator of the tutorial stores each message once and in order through rollbacks, restarts, splits and merges', () => {
  const property = fc.property(fc.array(arbRound, { minLength: 1, maxLength: 6 }), (rounds) => {
    let commitsLeft = Infinity;
    function beforeCommit(): void {
      if (commitsLeft === 0) throw new Crash();
      commitsLeft -= 1;
    }
    const east = storeOf('east', beforeCommit);
    const west = storeOf('west', beforeCommit);
    const sent: Message[] = [];

    for (const [round, { eastShape, westShape, commits }] of rounds.entries()) {
      applyShape(east, eastShape);
      applyShape(west, westShape);
      expect(currentShape(west)).toEqual(westShape);
      const messages = Array.from({ length: 16 }, (_, i) => ({ key: `key ${i % 12}`, value: `${round}/${i}` }));
      produce(east, messages);
      sent.push(...messages);
      commitsLeft = commits;
      try {
        replicate(east, west, (copy) => {
          receive(west, copy);
          expect(receive(west, copy)).toBe('duplicate');
        });
      } catch (error) {
        if (!(error instanceof Crash)) throw error;
      }
      commitsLeft = Infinity;
    }

    replicate(east, west, (copy) => receive(west, copy));
    expect(byKey(west.read().flatMap(({ batches }) => batches.flat()))).toEqual(byKey(sent));
  });
  fc.assert(property, { numRuns: cases(400) });
});
