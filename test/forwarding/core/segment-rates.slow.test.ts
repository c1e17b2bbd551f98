/** The rates of a backlog, in virtual time, so they do not depend on the machine. */
import { forwardTopic } from 'isthmus/forwarding';
import { expect, it } from 'vitest';
import { segmentRate } from '../../../bench/spans/locked-segments.js';
import { forwardingOf } from '../../upgrades/released-forwarding.js';

const released = await forwardingOf('c2004bd6');

it.each(['slow commits', 'slow disks', 'a long link'] as const)(
  'with %s, the default options reach 85 percent of the rates of 0.8.0',
  async (store) => {
    for (const partitions of [1, 3, 16]) {
      const before = await segmentRate(released.forwardTopic, { store, partitions });
      const now = await segmentRate(forwardTopic, { store, partitions });
      expect(now / before, `${partitions} partitions`).toBeGreaterThanOrEqual(0.85);
    }
  },
);

it('with a named limit and recordBytes, three segments are more than twice as fast as one', async () => {
  const rateOf = (partitions: number) =>
    segmentRate(forwardTopic, { store: 'slow commits', partitions, maxJoinedBytes: 2 ** 21 });
  expect(await rateOf(3)).toBeGreaterThan(2 * (await rateOf(1)));
});
