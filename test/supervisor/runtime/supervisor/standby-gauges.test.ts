/** Tests the requests for the backlogs of many directions that have not started. */
import { getEventListeners } from 'node:events';
import { expect, it } from 'vitest';
import { StandbyGauges } from '../../../../src/supervisor/runtime/supervisor/standby-gauges.js';
import { HandClock } from '../../../support/hand-clock.js';

it('1,000 waiting directions add no listener to the signal of the supervisor, and send no request after it has stopped', async () => {
  const [clock, stopping, answer] = [
    new HandClock(),
    new AbortController(),
    Promise.withResolvers<Map<number, number>>(),
  ];
  const gauges = new StandbyGauges(clock, stopping.signal);
  let requests = 0;
  const source = {
    backlogs() {
      requests++;
      return answer.promise;
    },
  };
  for (let round = 0; round < 2; round++) {
    for (let i = 0; i < 1_000; i++) gauges.read(`t${i}`, source, 'b');
    gauges.sweep();
    clock.advance(5_000);
  }
  await new Promise(setImmediate);
  expect(requests).toBe(4);
  expect(getEventListeners(stopping.signal, 'abort')).toEqual([]);
  stopping.abort();
  answer.resolve(new Map());
  await new Promise(setImmediate);
  expect(requests).toBe(4);
});
