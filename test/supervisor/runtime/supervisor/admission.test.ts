import { describe, expect, it } from 'vitest';
import { memoryStorage } from '../../../../src/supervisor/adapters/memory/index.js';
import { openBroker } from '../../../../src/supervisor/adapters/storage/index.js';
import { admissionOf } from '../../../../src/supervisor/runtime/supervisor/admission.js';
import { createSupervisor } from '../../../../src/supervisor/runtime/supervisor/index.js';
import { HandClock } from '../../../support/hand-clock.js';

function starting(topics: number) {
  const clock = new HandClock(0);
  const state = { isClusterBusy: false, started: 0 };
  const admit = admissionOf({ isBusy: () => state.isClusterBusy }, clock);
  const stops = Array.from({ length: topics }, () => new AbortController());
  const results = stops.map(({ signal }) =>
    admit(signal).then(
      () => ++state.started,
      () => 'cancelled',
    ),
  );
  /** Moves the clock in steps, and returns the number of topics that have started. */
  const startedAfter = async (...stepsMs: number[]) => {
    for (const ms of [0, ...stepsMs]) {
      clock.advance(ms);
      await new Promise(setImmediate);
    }
    return state.started;
  };
  return { state, stops, results, startedAfter };
}

describe('admissionOf', () => {
  it('32 topics start at once, and 32 more each time that the process and the cluster are calm', async () => {
    const { startedAfter } = starting(100);
    expect([await startedAfter(), await startedAfter(50), await startedAfter(50), await startedAfter(50)]).toEqual([
      32, 64, 96, 100,
    ]);
  });

  it('no further topic starts while timers are late', async () => {
    const { startedAfter } = starting(100);
    expect([await startedAfter(200, 200), await startedAfter(50)]).toEqual([32, 64]);
  });

  it('while the cluster is busy, further topics start only every 30 s', async () => {
    const { startedAfter, state } = starting(100);
    state.isClusterBusy = true;
    expect([await startedAfter(...Array(599).fill(50)), await startedAfter(50)]).toEqual([32, 64]);
  });

  it('a topic that is stopped gives up its turn or its place in the queue', async () => {
    const { startedAfter, stops, results } = starting(34);
    await startedAfter();
    for (const i of [32, 0]) stops[i]?.abort();
    expect([await startedAfter(), await results[32], await results[33]]).toEqual([33, 'cancelled', 33]);
  });
});

it.each([
  ['with `isBusy` in turns', { isBusy: () => true }, 32],
  ['without it at once', {}, 100],
])('a supervisor opens the topics of a cluster %s', async (_, more, expected) => {
  const opened: string[] = [];
  const east = {
    name: 'east',
    openTopic: (topic: string) => {
      opened.push(topic);
      return {};
    },
    ...more,
  };
  const topics = Object.fromEntries(Array.from({ length: 100 }, (_, i) => [`t${i}`, {}]));
  const clusters = [east, { name: 'west', openTopic: () => ({}) }];
  const supervisor = createSupervisor({ clusters, clock: new HandClock(0) }, { topics });
  supervisor.start();
  await expect.poll(() => opened.length).toBe(expected);
  await supervisor.stop();
  expect(opened.length).toBe(expected);
});

it('a broker on a storage is busy only while many transactions wait, and the last one was slow', async () => {
  const [clock, inner, held] = [new HandClock(1), memoryStorage(), [] as (() => void)[]];
  let isSlow = false;
  const update: typeof inner.update = async (...call) => {
    if (isSlow) await new Promise<void>((resolve) => held.push(resolve));
    return inner.update(...call);
  };
  const broker = await openBroker({ ...inner, update }, { cluster: 'east', remotes: [], clock });
  const topics = await Promise.all(Array.from({ length: 20 }, (_, i) => broker.createTopic(`t${i}`)));
  isSlow = true;
  const writes = topics.map((topic) => topic.cursors('west').write(new Map()));
  await expect.poll(() => held.length).toBe(20);
  const seen = [broker.isBusy?.()];
  clock.advance(200);
  held[0]?.();
  await writes[0];
  seen.push(broker.isBusy?.());
  for (const release of held) release();
  await Promise.all(writes);
  expect([...seen, broker.isBusy?.()]).toEqual([false, true, false]);
});
