/** Seeds in which judges have found a fault that is now fixed. A change can shift their timing, so they prove less than a plan. */
import { expect, it } from 'vitest';
import { drawPlan, runWorld } from './search.js';

it.for([
  [700_123, 'a layout controller follows a restore that its leader outlasts'],
  [700_064, 'a process that is cut off gives up its segments, although the other one was dead at that time'],
  [810_064, 'a restored segment that is sealed again has new entries after a deleted ledger'],
  [5_000_878, 'the pin passes the copies of entries that a restore brings back into a deleted range'],
  [7_000_275, 'a move replaces the segments of its destination that an interrupted merge has left terminated'],
  [7_000_625, 'a cluster is not ready while its state namespace lacks compaction because a broker was busy'],
  [7_100_317, 'a restored source reaches the position of a cursor that a restore of the destination brings back'],
  [7_000_933, 'a pin that a restore brings back is deleted again before its topic sleeps'],
  [7_000_976, 'a segment waits for its grandparent, whose cursor a restore has removed'],
  [7_001_563, 'a restored source gives the id of a forgotten segment to a new one'],
  [7_101_118, 'after a crash, a topic falls asleep only when it needs no pin any more'],
  [7_002_472, 'the source deletes expired ledgers just while a new reader begins'],
  [7_002_242, 'a later backup of the source has entries whose copies a restore of the destination has removed'],
  [7_101_434, 'the preparation of a failover goes on while a third cluster is gone for ever'],
  [8_000_276, 'a restored destination lacks deleted entries, and the subscription stands at the start of a ledger'],
  [8_001_011, 'a topic releases its pin when it falls asleep, although a request of the pin has no answer'],
  [8_001_188, 'a reset to the earliest message that fails halfway reports no loss'],
  [8_101_273, 'a second restore brings back another layout with the epoch that the controller knows'],
  [8_101_814, 'the status names a segment whose first cursor hangs, and an unload lets the direction go on'],
  [
    9_100_308,
    'the first subscription does not hang on an empty segment that was sealed while the layout was not watched',
  ],
  [9_000_728, 'a new ledger that begins while the end of an earlier one is read does not look like a restore'],
  [9_101_788, 'a pin at the empty last ledger of a sealed segment does not hold back the pins of other segments'],
  [9_002_468, 'a destination is restored after a new process has loaded its cursors, and before it has stored one'],
  [9_003_032, 'an outage of the state topic that ends while a gap is judged raises no alarm'],
  [9_103_334, 'the temporary subscription of a start at the end is deleted from a segment that has just inherited it'],
  [9_103_620, 'a cut-over whose clients are disconnected by an unload loses nothing if the operator restarts them'],
  [9_104_432, '`end` deletes the subscription from a segment that was being created at the first try'],
  [10_000_498, 'a restored destination has a drained cursor of a segment that a restored source has filled and pruned'],
  [10_000_752, 'a process that is cut off from a third cluster runs a direction alone, and shows its loss'],
  [10_101_078, 'an active remote segment that is terminated at an empty ledger does not count as empty'],
  [10_101_339, 'entries that were reported as lost do not arrive after later ones'],
  [10_101_540, 'a move begins when the operator has split the terminated segment that the status names'],
  [10_102_336, 'a process that starts during a reset to the end leaves no cursor behind'],
  [10_002_363, 'a reset continues a segment whose pin a stopped process has moved because of a full quota'],
  [10_002_972, 'a compaction that overtakes a reader before its first write does not fail a check'],
  [10_003_937, '`verify` may miss deleted copies after the report of a possible loss'],
] as const)('seed %i: %s', { timeout: 300_000 }, async ([seed]) => {
  expect((await runWorld(drawPlan(seed))).violations).toEqual([]);
});
