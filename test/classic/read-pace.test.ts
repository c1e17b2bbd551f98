import { expect, it } from 'vitest';
import { ReadPace } from '../../src/core/comparison/index.js';

/** Returns the messages a second after 400 requests. `delayMs` gets the number of a request, and the rate at that time. */
function rateAfter(delayMs: (request: number, rate: number) => number): number {
  const pace = new ReadPace('unknown');
  pace.received({ messages: 1, bytes: 100 }, 0);
  for (let request = 0; request < 400; request++) pace.served(delayMs(request, 4 * pace.entries));
  return 4 * pace.entries;
}

it('a late delivery every five seconds does not slow a comparison whose dispatch rate is unknown', () => {
  expect(rateAfter((request) => (request % 20 === 5 ? 400 : 80))).toBeGreaterThan(100_000);
});

it('a broker that holds deliveries back once a second keeps a comparison near its unknown dispatch rate', () => {
  let highest = 0;
  rateAfter((request, rate) => {
    if (request > 20) highest = Math.max(highest, rate);
    return rate > 500 && request % 4 === 0 ? 400 : 80;
  });
  expect(highest).toBeGreaterThan(400);
  expect(highest).toBeLessThan(600);
});
