import { expect, it } from 'vitest';
import { countStop } from './cutover-round-trips.js';

/** The stop waits twice for cursors, which are stored once a second. So a mere shift of the timing can add this many. */
const CURSOR_DELAY = 6;

/** The table in docs/internals/round-trips.md has the same counts. */
it.for([
  { partitions: 2, subscriptions: 2, keepsClients: false, most: 83, mostStatistics: 12 },
  { partitions: 2, subscriptions: 2, keepsClients: true, most: 74, mostStatistics: 13 },
  { partitions: 64, subscriptions: 20, keepsClients: false, most: 90, mostStatistics: 12 },
  { partitions: 64, subscriptions: 20, keepsClients: true, most: 91, mostStatistics: 13 },
])(
  'a cut-over of $partitions partitions with $subscriptions subscriptions (running clients: $keepsClients) stops applications for about $most round trips',
  async ({ most, mostStatistics, ...move }) => {
    const { roundTrips, statistics, steps } = await countStop(move);
    expect(roundTrips, steps.join('\n')).toBeLessThanOrEqual(most + CURSOR_DELAY);
    expect(statistics).toBeLessThanOrEqual(mostStatistics);
    expect(steps.filter((line) => line.includes(' DELETE '))).toEqual([]);
  },
);
