/**
 * `npm run surface` fails if a name or a signature of the last release is gone or narrower today. That release has passed the same
 * check against the one before it. Additions need no record.
 * `npm run surface -- --record RELEASE` writes the records of a commit that is listed in scripts/releases.ts.
 */
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { LAST_RELEASE, RELEASES, VERSIONS } from '../releases.js';
import { breaksOf } from './breaks.js';
import { entryPointsOf, ROOT, readRecords, writeRecords } from './records.js';

const { record } = parseArgs({ options: { record: { type: 'string' } } }).values;
if (record === undefined) check();
else {
  const release = RELEASES.find((one) => one === record);
  if (release === undefined) throw new Error(`${record} is not among the releases ${RELEASES.join(', ')}`);
  await writeRecords(release);
}

function check(): void {
  const today = new Map(entryPointsOf(ROOT).map(({ name, source }) => [name, join(ROOT, 'src', `${source}.ts`)]));
  const version = VERSIONS[LAST_RELEASE];
  const breaks = [...breaksOf(new Map([[version, readRecords(LAST_RELEASE)]]), today).values()].flat();
  for (const finding of breaks) console.error(`${version}: ${finding}`);
  console.log(`${version}: ${breaks.length} breaks`);
  if (breaks.length > 0) process.exitCode = 1;
}
