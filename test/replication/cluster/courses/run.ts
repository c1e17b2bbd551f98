/** Runs many courses, goes on after a failure, and counts the failures. With one seed, it prints the story of that course. */
import { randomInt } from 'node:crypto';
import { type Outcome, runCourse } from './course.js';
import { switchOf } from './switches.js';

const PROGRESS_EVERY = 50;

const [count = 100, first = randomInt(2 ** 30)] = process.argv.slice(2).map(Number);
if (!Number.isSafeInteger(count) || !Number.isSafeInteger(first) || count < 1) {
  throw new Error(`expected a number of courses and a first seed, found ${process.argv.slice(2).join(' ')}`);
}
const without = (process.env.COURSES_WITHOUT?.match(/[^,]+/g) ?? []).map(switchOf);
const hasNodes = process.env.COURSES_NODES === '2';
const hasRules = process.env.COURSES_RULES === '1';

const totals = new Map<string, number>();
let failures = 0;
let known = 0;
for (let seed = first; seed < first + count; seed++) {
  const { complaints, knownFault, story, counts } = await runCourse(seed, { without, hasNodes, hasRules }).catch(
    asOutcome,
  );
  for (const [what, times] of counts) totals.set(what, (totals.get(what) ?? 0) + times);
  if (count === 1) console.log(story.join('\n'));
  if (knownFault !== undefined) {
    known++;
    console.log(`seed ${seed} shows a known fault: ${knownFault}`);
  } else if (complaints.length > 0) {
    failures++;
    console.log(
      `seed ${seed} fails with ${complaints.length} complaints. The first is: ${complaints[0]?.replaceAll(/\s+/g, ' ')}`,
    );
  }
  const done = seed - first + 1;
  if (done % PROGRESS_EVERY === 0) console.log(`${done} courses have run, and ${failures} have failed`);
}
console.log([...totals].map(([what, times]) => `${what}: ${times}`).join(', '));
console.log(`${failures} of ${count} courses have failed, and ${known} have shown a known fault, from seed ${first}`);
if (failures > 0) console.log('To repeat one: npx tsx test/replication/cluster/courses/run.ts 1 SEED');
process.exitCode = failures > 0 ? 1 : 0;

function asOutcome(error: Error): Outcome {
  return { complaints: [`the course has thrown: ${error.stack}`], story: [], counts: new Map() };
}
