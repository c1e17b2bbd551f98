/**
 * `npm run surface` fails if a name or a signature of a release is gone or narrower today. Additions need no record.
 * `npm run surface -- --record RELEASE` writes the records of a commit that is listed in scripts/releases.ts.
 */
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { RELEASES } from '../releases.js';
import { breaksOf } from './breaks.js';
import { entryPointsOf, knownBreaks, ROOT, readRecords, writeRecords } from './records.js';

const { record } = parseArgs({ options: { record: { type: 'string' } } }).values;
if (record === undefined) check();
else {
  const release = RELEASES.find((one) => one === record);
  if (release === undefined) throw new Error(`${record} is not among the releases ${RELEASES.join(', ')}`);
  await writeRecords(release);
}

function check(): void {
  const today = new Map(entryPointsOf(ROOT).map(({ name, module }) => [name, join(ROOT, 'src', `${module}.ts`)]));
  const breaks = breaksOf(new Map(RELEASES.map((release) => [release, readRecords(release)])), today);
  for (const [release, found] of breaks) {
    const known = knownBreaks(release);
    const fresh = found.filter((finding) => !known.has(finding));
    for (const finding of fresh) console.error(`${release}: ${finding}`);
    console.log(`${release}: ${fresh.length} new breaks, ${found.length - fresh.length} known ones`);
    if (fresh.length > 0) process.exitCode = 1;
  }
}
