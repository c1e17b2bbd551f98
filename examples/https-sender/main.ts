/** Runs the HTTPS sender demo in a temporary folder and prints the results. Usage: `main.ts [--records N] [--kills N]`. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { MOST_DUPLICATES, runStory } from './story.js';

const { values } = parseArgs({
  options: { records: { type: 'string', default: '60000' }, kills: { type: 'string', default: '2' } },
});
const records = Number(values.records);
const kills = Number(values.kills);
const folder = mkdtempSync(join(tmpdir(), 'isthmus-https-sender-'));
process.on('exit', () => rmSync(folder, { recursive: true, force: true }));
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.on(signal, () => process.exit(1));

const outcome = await runStory({ records, kills, folder, print: (line) => console.log(line) });
const { lost, strangers, overtaken, duplicates } = outcome;
const most = (kills + 1) * MOST_DUPLICATES;
const checks: readonly (readonly [what: string, passed: boolean, detail: string])[] = [
  ['no record lost', lost === 0, `${records - lost} of ${records} records`],
  ['no unknown or changed message', strangers === 0, `${strangers} messages`],
  ['each key sent in order', overtaken === 0, `${overtaken} overtaken`],
  [`at most ${most} duplicates`, duplicates <= most, `${duplicates}`],
];
for (const [what, passed, detail] of checks) console.log(`${passed ? 'ok    ' : 'FAILED'}  ${what}: ${detail}`);
process.exitCode = checks.every(([, passed]) => passed) ? 0 : 1;
