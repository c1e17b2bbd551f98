import { describe, expect, it } from 'vitest';
import { Admission } from '../../../src/adapters/pulsar/cluster/admission.js';
import { HandClock } from '../../support/hand-clock.js';

function starting(topics: number) {
  const clock = new HandClock(0);
  const state = { isClusterBusy: false, started: 0 };
  const admission = new Admission(clock, () => state.isClusterBusy);
  const stops = Array.from({ length: topics }, () => new AbortController());
  const results = stops.map(({ signal }) =>
    admission.admit(signal).then(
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

describe('Admission', () => {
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

  it('while the cluster is busy, further topics start only every 5 s', async () => {
    const { startedAfter, state } = starting(100);
    state.isClusterBusy = true;
    expect([await startedAfter(...Array(99).fill(50)), await startedAfter(50)]).toEqual([32, 64]);
  });

  it('a topic that is stopped gives up its turn or its place in the queue', async () => {
    const { startedAfter, stops, results } = starting(34);
    await startedAfter();
    for (const i of [32, 0]) stops[i]?.abort();
    expect([await startedAfter(), await results[32], await results[33]]).toEqual([33, 'cancelled', 33]);
  });
});
