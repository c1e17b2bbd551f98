/** The audit of a classic topic that is deleted and created again, on both clusters or only on the destination. */
import { expect, it } from 'vitest';
import { systemClock } from '../../../../src/platform/index.js';
import { changeFindings } from '../../../../src/supervisor/runtime/audit/index.js';
import { onStage, pass, type Stage, TOPIC } from '../stage.js';
import { DELETING, started } from './audit-scene.js';

const BOTH_WAYS = { ...DELETING, senders: ['a', 'b'] };
/** Several comparisons come within this time. */
const COMPARED_MS = 40_000;

function createAgain(stage: Stage, ...clusters: string[]): void {
  for (const name of clusters) stage.broker(name).deleteTopic(stage.topic(name).name);
  for (const name of clusters) stage.broker(name).createClassic(TOPIC, 0);
}

/** Starts a process that has compared five messages of `a`, and returns a function that gives its problems. */
async function withCompared(stage: Stage) {
  const supervisor = await started();
  await stage.write('a', 5);
  await pass(COMPARED_MS);
  const problems = () => supervisor.status().problems.map(({ code, place }) => `${code} ${place.from} ${place.to}`);
  const compared = () => supervisor.status().audits.find(({ from }) => from === 'a')?.compared;
  expect([problems(), compared()]).toEqual([[], 5]);
  return { problems, compared };
}

it('a topic that is created again on both clusters at once is no loss, and its audit goes on', () =>
  onStage(BOTH_WAYS, async (stage) => {
    const { problems, compared } = await withCompared(stage);
    createAgain(stage, 'a', 'b');
    await stage.write('a', 5);
    await pass(COMPARED_MS);
    expect(problems()).toEqual([]);
    const before = Number(compared());
    await stage.write('a', 2);
    await pass(COMPARED_MS);
    expect([problems(), compared()]).toEqual([[], before + 2]);
  }));

it.each([
  ['a', 'b'],
  ['b', 'a'],
])('a topic is no loss if it is created again on %s, and some comparisons later on %s', (first, second) =>
  onStage(BOTH_WAYS, async (stage) => {
    const { problems } = await withCompared(stage);
    createAgain(stage, first);
    await pass(COMPARED_MS);
    createAgain(stage, second);
    await stage.write('a', 5);
    await pass(COMPARED_MS);
    expect(problems()).toEqual([]);
  }),
);

it.each([
  ['a', 'b'],
  ['b', 'a'],
])('an old topic is no loss either if it is created again on %s, and some comparisons later on %s', (first, second) =>
  onStage(BOTH_WAYS, async (stage) => {
    const { problems } = await withCompared(stage);
    await pass(11 * 60_000);
    createAgain(stage, first);
    await pass(COMPARED_MS);
    createAgain(stage, second);
    await pass(COMPARED_MS);
    expect(problems()).toEqual([]);
  }),
);

it('a destination alone that is created again is a loss, also if its source follows much later', () =>
  onStage(BOTH_WAYS, async (stage) => {
    const { problems } = await withCompared(stage);
    // The source has deleted the messages too, so only the earlier comparisons know of them.
    stage.roll('a');
    await pass(5_000);
    createAgain(stage, 'b');
    await pass(11 * 60_000);
    expect(problems()).toEqual(['copiesDiffer a b']);
    createAgain(stage, 'a');
    await pass(COMPARED_MS);
    // For the other direction, `a` is now a destination alone too.
    expect(problems()).toEqual(['copiesDiffer a b', 'copiesDiffer b a']);
  }));

it('a destination that is created again is a loss if it had copies of a new source, which no comparison has seen', () =>
  onStage(BOTH_WAYS, async (stage) => {
    const first = await started();
    await first.stop();
    createAgain(stage, 'a');
    await stage.write('a', 3);
    createAgain(stage, 'b');
    await stage.write('a', 1);
    const { problems } = (await started()).status();
    expect(problems).toMatchObject([{ code: 'copiesDiffer', place: { from: 'a', to: 'b' } }]);
  }));

it('a destination alone that is created again is a loss if its copies are older than the audit, and the source has deleted them', () =>
  onStage(BOTH_WAYS, async (stage) => {
    await stage.write('a', 5);
    stage.roll('a');
    await pass(5_000);
    stage.topic('a').trim();
    const supervisor = await started();
    await pass(11 * 60_000);
    createAgain(stage, 'b');
    await pass(COMPARED_MS);
    expect(supervisor.status().problems).toMatchObject([{ code: 'copiesDiffer', place: { from: 'a', to: 'b' } }]);
  }));

it('a source that is created again withdraws no difference of another kind', () =>
  onStage(BOTH_WAYS, async (stage) => {
    const { problems } = await withCompared(stage);
    const counts = { missing: 0, changed: 1, extra: 0, outOfOrder: 0, unexamined: 0 };
    const differences = { ...counts, example: 'a changed copy', atMs: Date.now() };
    await changeFindings(stage.connect('b').classicTopics.auditStore(TOPIC, 'a'), systemClock, () => ({ differences }));
    createAgain(stage, 'a');
    await pass(COMPARED_MS);
    expect(problems()).toEqual(['copiesDiffer a b']);
  }));
