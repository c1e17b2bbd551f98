/** Runs many courses, goes on after a failure, and counts the failures. With one seed, it prints the story of that course. */
import { randomInt } from 'node:crypto';
import { runCourse } from './course.js';

const PROGRESS_EVERY = 50;

const [count = 100, first = randomInt(2 ** 30)] = process.argv.slice(2).map(Number);
if (!Number.isSafeInteger(count) || !Number.isSafeInteger(first) || count < 1) {
  throw new Error(`expected a number of courses and a first seed, found ${process.argv.slice(2).join(' ')}`);
}

const hasNodes = process.env.COURSES_NODES === '2';
const totals = new Map<string, number>();
let failures = 0;
let known = 0;
for (let seed = first; seed < first + count; seed++) {
  const { kind, complaints, knownComplaints, story, counts } = await runCourse(seed, { hasNodes });
  for (const [what, times] of counts) totals.set(what, (totals.get(what) ?? 0) + times);
  if (count === 1) console.log(story.join('\n'));
  if (knownComplaints > 0 && knownComplaints === complaints.length) {
    known++;
    console.log(`seed ${seed} shows the known fault: ${complaints[0]}`);
  } else if (complaints.length > 0) {
    failures++;
    console.log(`seed ${seed} (${kind}) fails: ${complaints[0]?.replaceAll(/\s+/g, ' ')}`);
  }
  const done = seed - first + 1;
  if (done % PROGRESS_EVERY === 0) console.log(`${done} courses have run, and ${failures} have failed`);
}
console.log([...totals].map(([what, times]) => `${what}: ${times}`).join(', '));
console.log(`${failures} of ${count} courses have failed, and ${known} have shown the known fault, from seed ${first}`);
if (failures > 0) console.log('To repeat one: npx tsx test/replication/cluster/regions/run.ts 1 SEED');
process.exitCode = failures > 0 ? 1 : 0;
