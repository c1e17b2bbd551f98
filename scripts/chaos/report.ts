/** Sums up the summaries of fault runs as a table: `npx tsx scripts/chaos/report.ts chaos-runs`. */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Summary } from './run.js';
import { ALL_KINDS } from './schedule.js';

/** Older runs have not judged the status. */
type StoredSummary = Omit<Summary, 'status'> & Partial<Pick<Summary, 'status'>>;

const folder = process.argv[2] ?? 'chaos-runs';
const runs = readdirSync(folder)
  .map((name) => join(folder, name, 'summary.json'))
  .filter((file) => existsSync(file))
  .map((file) => JSON.parse(readFileSync(file, 'utf8')) as StoredSummary)
  .sort((a, b) => a.seed - b.seed);

const sum = (numbers: readonly number[]) => numbers.reduce((a, b) => a + b, 0);
const row = (...cells: readonly (string | number)[]) => console.log(`| ${cells.join(' | ')} |`);

function rowOf(name: string, some: readonly StoredSummary[]): void {
  const recoveries = some.flatMap(({ recoverySeconds }) => recoverySeconds ?? []);
  row(
    name,
    sum(some.map(({ minutes }) => minutes)),
    sum(some.map(({ messages }) => messages)).toLocaleString('en'),
    sum(some.flatMap(({ faults }) => Object.values(faults))),
    recoveries.length === 0 ? 'unknown' : `${Math.max(...recoveries)} s`,
    some.flatMap(({ findings }) => Object.keys(findings)).join(', ') || 'none',
  );
}

row('seed', 'minutes', 'messages', 'faults', 'recovery', 'findings');
row(...Array.from({ length: 6 }, () => '---'));
for (const run of runs) {
  rowOf(`${run.seed}${run.near ? ', `--near`' : ''}${run.twoBrokers ? ', `--two-brokers`' : ''}`, [run]);
}
rowOf('all', runs);
const counts = ALL_KINDS.map((kind) => `${sum(runs.map(({ faults }) => faults[kind] ?? 0))} \`${kind}\``);
console.log(`\nFaults by kind: ${counts.join(', ')}.`);
const judged = runs.flatMap(({ status }) => status ?? []);
if (judged.length > 0) {
  const [samples, greens] = [sum(judged.map((one) => one.samples)), sum(judged.map((one) => one.greenDirections))];
  const oldest = Math.max(...judged.map((one) => one.oldestUnderGreenSeconds));
  console.log(
    `\n${judged.length} runs took ${samples.toLocaleString('en')} samples of the status and the metrics, which called a direction ` +
      `green ${greens.toLocaleString('en')} times. The oldest message that such a direction lacked was ${oldest} s old.`,
  );
}
