/** Several topics are cut over, undone and terminated as one. The simulator checks that under faults. */
import { randomUUID } from 'node:crypto';
import { expect, it } from 'vitest';
import { isCaughtUp } from '../../../../scripts/real-brokers/replicator.js';
import { ensureNamespace, numbered, outcomeOf } from '../judge/index.js';
import { expectCall, startMoves, useJudge } from '../move-stage.js';
import { RunningApplication } from '../running/index.js';

const { judge, way } = useJudge();

async function moving(names: readonly string[], partitions?: number) {
  const namespace = `public/group-${randomUUID().slice(0, 8)}`;
  const source = judge.application('java', { cluster: way.from, namespace });
  const destination = judge.application('java', { cluster: way.to, namespace });
  for (const { place } of [source, destination]) await ensureNamespace(place);
  for (const name of names) await source.create(name, 0, ['app']).then(() => source.send(name, numbered(0, 5)));
  const isthmus = await startMoves(source, destination, { '*': { partitions } });
  await isthmus.until('all is copied', (now) => now.topics.length === names.length && isCaughtUp(now));
  const stages = async () => {
    const { topics } = await isthmus.status();
    return names.map((name) => topics.find(({ topic }) => topic === source.nameOf(name))?.move?.stage);
  };
  return { source, destination, isthmus, stages };
}

it('two names and their dead-letter topics are cut over, undone and terminated all together or not at all', async () => {
  const { source, destination, isthmus, stages } = await moving(['a', 'b', 'a-app-DLQ', 'app-DLQ', 'other']);
  const command = ['cutover', source.nameOf('a'), source.nameOf('b')];
  const expectStage = (stage: string) => expect.poll(stages).toEqual([stage, stage, stage, stage, 'copying']);
  await expectCall(isthmus, [...command, source.nameOf('misspelt')], 1, 'misspelt: no move of it has begun');
  await expectStage('copying');
  await expectCall(isthmus, command, 0, '4 topics: 4 done');
  await destination.send('b', numbered(5, 6));
  await expectCall(isthmus, [...command, '--undo', '--verbose'], 1, /\/a: its group has failed at \S+\/b\n/);
  await expectStage('done');
  await expectCall(isthmus, [...command, '--undo', '--force'], 0, '4 topics: 4 done');
  await expectStage('copying');
  await expectCall(isthmus, [...command, '--terminate'], 0, '4 topics: 4 done');
  await expectStage('terminated');
});

it('no topic is fenced while one has a consumer, or if that consumer creates a dead-letter topic', async () => {
  const { source, isthmus, stages } = await moving(['a', 'b']);
  const consumer = await RunningApplication.start('python', way.from.serviceUrl, [source.nameOf('b')], ['Shared']);
  await expect.poll(() => consumer.progress).toBeGreaterThan(0);
  let steps = '';
  const cutting = isthmus.callWatching((text) => (steps += text), 'cutover', '--all');
  await expect.poll(() => steps).toContain(`stop the consumers of Shared on ${source.nameOf('b')} now`);
  await source.create('b-Shared-DLQ', 0, ['app']);
  await isthmus.until(
    'the new topic is copied',
    (now) => now.topics.length === 3 && now.topics.every(({ move }) => move?.stage === 'copying'),
  );
  expect(await outcomeOf(source.send('a', numbered(5, 6)))).toBe('ok');
  consumer.stop();
  expect(await cutting).toMatchObject({ code: 1, output: expect.stringContaining('b-Shared-DLQ during the cut-over') });
  expect(await stages()).toEqual(['copying', 'copying']);
  await expectCall(isthmus, 'cutover --all', 0, '3 topics: 3 done');
});

it('clients cannot keep running if the number of partitions changes', async () => {
  const { isthmus } = await moving(['a'], 1);
  await expectCall(isthmus, 'cutover --all --keep-clients --dry-run', 1, 'keeps its name and its number of partitions');
});
