/**
 * The judge excuses no known fault. These need several rare events, and a change of the code can give a seed another course:
 * - A source fails over to a clock that is behind, a request with a lost batch arrives after the restart of its loop, and a later copy
 *   follows before the next check. `restores.test.ts` shows it.
 * - Without a lag, a second loop overwrites the record that a segment is drained, the host prunes that segment, and both loops end
 *   within a second. The next loop reports that messages can be missing. Seed 201648 of the first kind shows it.
 * - With a plain list, a failover of the source takes back the record of a release, the host deletes those batches, and its process ends at
 *   once. The next loop reports that messages can be missing. Seed 241425 of the second kind shows it.
 * - With a plain list and a second loop that lags, a failover of the source undoes a split after the host has deleted released batches.
 *   `sourceRestored` also names such a batch, although the destination has it. Seed 290241 of the second kind shows it.
 * - After a failover, one loop sends a batch again to other buckets, and the host prunes its segment before a second loop has compared it
 *   again. That loop reports that messages can be missing. Seed 251042 of the third kind shows it.
 * - A source fails over to a clock that is behind, and a new batch gets the very position of the last lost one.
 *   If it also has the same size and stamp, or the loop is new, nothing reports it.
 */
import * as fc from 'fast-check';
import { it } from 'vitest';
import { cases } from '../../../support/cases.js';
import { type Kind, runCourse } from './course.js';
import { judge } from './course-judge.js';

const BOTH = ['east', 'west'];

it.each<[string, Kind]>([
  ['if they delete what is released', { restored: [], retention: 'released' }],
  ['if one fails over, and they delete what is released', { restored: ['west'], retention: 'released' }],
  ['if both fail over, and they delete what is released', { restored: BOTH, retention: 'released' }],
  ['if one is restored from a backup', { restored: ['west'], hasOldBackups: true, retention: 'none' }],
  ['if both are restored from a backup', { restored: BOTH, hasOldBackups: true, retention: 'none' }],
  ['or report the loss, if a backup is too old', { restored: ['west'], hasOldBackups: true, retention: 'released' }],
  ['or report the loss, if they delete too early', { restored: [], retention: 'careless' }],
  ['or report the loss, if they delete too early, and one fails over', { restored: ['west'], retention: 'careless' }],
])('two clusters store each message once and in order %s', { timeout: 600_000 }, async (_, kind) => {
  const property = fc.asyncProperty(fc.noShrink(fc.integer()), async (seed) => {
    const [east, west] = await runCourse(seed, kind);
    judge(east, west, kind);
    judge(west, east, kind);
  });
  await fc.assert(property, { numRuns: cases(120) });
});

it('released batches that an old backup lacks are reported, also if that backup undoes a split', async () => {
  const kind: Kind = { restored: ['west'], hasOldBackups: true, retention: 'none' };
  const [east, west] = await runCourse(280_115, kind);
  judge(west, east, kind);
});
