import { createLayout } from 'isthmus';
import { expect, it } from 'vitest';
import { StandbyTracker } from '../../../../src/supervisor/core/subscriptions/index.js';

const LAYOUT = createLayout({ segments: 1, buckets: 1, nowMs: 0 });
const standby = { ends: new Map(), createdAtMs: new Map(), arrivals: new Map() };

const tallies = (entries: number) =>
  new Map([[0, { entries, messages: entries, hidden: 0, last: { ledgerId: 1n, entryId: BigInt(entries - 1) } }]]);

it('a small backlog proves only a snapshot that was taken after the cumulative consumer had come', () => {
  const tracker = new StandbyTracker();
  const observed = new Map([[0, { backlog: 1, cumulativeConsumer: 'ordered' }]]);
  tracker.add({ before: tallies(5), standby, snapshot: tallies(5) });
  // Earlier consumers may have acknowledged all entries except the first one.
  tracker.observe(LAYOUT, tallies(10), observed);
  expect(tracker.standby).toBeUndefined();
  tracker.add({ before: tallies(10), standby, snapshot: tallies(10) });
  tracker.observe(LAYOUT, tallies(11), observed);
  expect(tracker.standby).toBe(standby);
});

it('a backlog beyond the entries since the proven snapshot shows a rewind', () => {
  const tracker = new StandbyTracker();
  const rewoundAt = (backlog: number) => {
    tracker.observe(LAYOUT, tallies(8), new Map([[0, { backlog }]]));
    return tracker.rewound(tallies(8));
  };
  tracker.add({ before: tallies(5), standby, snapshot: tallies(5) });
  expect([8, 0, 3, 7].map(rewoundAt)).toEqual([0, 0, 0, 4]);
});

it('an empty backlog proves nothing if a segment was pruned, and a new one lacks the subscription', () => {
  const tracker = new StandbyTracker();
  const active = [{ segmentId: 0 }, { segmentId: 2 }];
  const pruned = { nextSegmentId: 3, active, segments: new Map(active.map((one) => [one.segmentId, one])) };
  const emptyIn = (...ids: number[]) => new Map(ids.map((id) => [id, { backlog: 0 }]));
  tracker.add({ before: tallies(5), standby, snapshot: tallies(5) });
  tracker.observe(pruned, tallies(5), emptyIn(0));
  expect(tracker.standby).toBeUndefined();
  tracker.observe(pruned, tallies(5), emptyIn(0, 2));
  expect(tracker.standby).toBe(standby);
});

it('a small backlog proves nothing after the cumulative consumer has left', () => {
  const tracker = new StandbyTracker();
  tracker.observe(LAYOUT, tallies(5), new Map([[0, { backlog: 5, cumulativeConsumer: 'ordered' }]]));
  tracker.add({ before: tallies(5), standby, snapshot: tallies(5) });
  tracker.observe(LAYOUT, tallies(10), new Map([[0, { backlog: 1 }]]));
  expect(tracker.standby).toBeUndefined();
});
