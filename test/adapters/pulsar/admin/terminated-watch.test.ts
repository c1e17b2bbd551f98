/** Tests how a segment is found that is active in the layout, but accepts no messages. */
import { expect, it } from 'vitest';
import { TerminatedWatch } from '../../../../src/adapters/pulsar/admin/terminated-watch.js';

type Answer = readonly number[] | 'down';

/** Returns the waits of a watch until it has resolved, or until the answers have run out. */
async function watchWith(answers: Answer[], otherTopics = 0) {
  const waits: number[] = [];
  const [own, others] = [new AbortController().signal, new AbortController().signal];
  const sleep = async (ms: number, signal: AbortSignal) => {
    if (signal === others) await new Promise(() => undefined);
    if (answers.length === 0) throw new Error('no more answers');
    waits.push(ms);
  };
  const terminatedSegments = async () => {
    const value = answers.shift() ?? [];
    return value === 'down' ? ({ type: 'unavailable', reason: 'down' } as const) : ({ type: 'ok', value } as const);
  };
  const watch = new TerminatedWatch({ terminatedSegments }, { now: () => 0, sleep });
  for (let i = 0; i < otherTopics; i++) void watch.untilTerminated(`t/n/${i}`, others);
  const isFound = await watch.untilTerminated('t/n/x', own).then(
    () => true,
    () => false,
  );
  return { isFound, waits };
}

it('a segment that is terminated in two answers in a row is found', async () => {
  expect(await watchWith([[], [13], [13]])).toEqual({ isFound: true, waits: [15_000, 15_000, 15_000] });
});

it('segments that layout changes terminate for a moment are not found', async () => {
  expect((await watchWith([[13], [14], [], [14], 'down', [14]])).isFound).toBe(false);
});

it('with many topics, each is polled less often, except after a suspicion', async () => {
  expect((await watchWith([[], [13], [13]], 999)).waits).toEqual([1_000_000, 1_000_000, 15_000]);
});
