import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import type { Send } from '../../../../src/supervisor/ports/index.js';
import { type ChunkTurns, TurnQueue, type TurnTaker } from '../../../../src/supervisor/runtime/segment/chunk-turns.js';
import { HandClock } from '../../../support/hand-clock.js';

const messages = fc.array(fc.record({ segmentId: fc.nat(2), chunks: fc.integer({ min: 1, max: 3 }) }), {
  maxLength: 8,
});

it('every send is forwarded in the order of its lane, and one lane at a time has an incomplete message in a segment', async () => {
  const steps = fc.iterator(fc.nat(99), { minLength: Number.POSITIVE_INFINITY });
  await fc.assert(
    fc.property(fc.array(messages, { minLength: 2, maxLength: 4 }), steps, (sources, picks) => {
      const turns: ChunkTurns = new Map();
      const incomplete = new Map<number, TurnTaker>();
      const answers: (() => void)[] = [];
      let left = 0;
      const feeders = sources.map((written) => {
        const queue = new TurnQueue(turns, new HandClock());
        const lanes = [0, 1, 2].map((segmentId) => {
          const expected: Send[] = [];
          const forward = (send: Send) => {
            expect(send).toBe(expected.shift());
            if (send.completeTo === undefined) {
              if (incomplete.get(segmentId) === taker) incomplete.delete(segmentId);
            } else {
              expect(incomplete.get(segmentId) ?? taker).toBe(taker);
              incomplete.set(segmentId, taker);
            }
            left--;
            // A remote may answer at once, and the replicator then sends more.
            if ((picks.next().value ?? 0) % 3 > 0) answers.push(() => queue.answered(taker));
            else {
              queue.answered(taker);
              sends.shift()?.();
            }
          };
          const taker: TurnTaker = { segmentId, forward, giveBack: () => undefined };
          return (send: Send) => {
            expected.push(send);
            queue.send(taker, send);
          };
        });
        const sends: (() => void)[] = written.flatMap(({ segmentId, chunks }) =>
          Array.from(
            { length: chunks },
            (_, i) => () => lanes[segmentId]?.((i < chunks - 1 ? { completeTo: null } : {}) as Send),
          ),
        );
        left += sends.length;
        return sends;
      });
      for (const lists = [...feeders, answers]; lists.some(({ length }) => length > 0);) {
        const ready = lists.filter(({ length }) => length > 0);
        ready[(picks.next().value ?? 0) % ready.length]?.shift()?.();
      }
      expect([left, turns.size]).toEqual([0, 0]);
    }),
  );
});
