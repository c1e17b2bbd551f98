/** Programs of the last and the first release on real clusters. test/servers/pulsar/long/older-releases.pulsar.test.ts has those between. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { addExamples } from '../../../../scripts/old-programs/project.js';
import { installedIn } from '../../../../scripts/real-brokers/replicator.js';
import { RELEASES } from '../../../../scripts/releases.js';
import { backlogsOf, expectEqual, waitFor, write } from '../scenario.js';
import { expectOk, Stage, subscribeCheck } from '../stage.js';
import { expectSharedTopic, stateNamespaceOf } from '../two-versions.js';

let stage: Stage;
beforeAll(async () => {
  stage = await Stage.open();
});
afterAll(() => stage?.close());

it.for(RELEASES.slice(-1))(
  'a process of release %s and one of today share a topic, each is killed once, and every message is stored once',
  (release) => expectSharedTopic(stage, release),
);

it("the replicator in the examples of release 7aaa885 creates a topic and replicates it with today's package", async () => {
  const topic = `public/default/first-${Date.now().toString(36)}`;
  expectOk(await stage.a.admin.createScalable(topic, 2));
  await subscribeCheck(stage.a.broker, topic);
  const folder = await addExamples('7aaa885', installedIn());
  const urls = stage.sides.map(({ broker }) => [
    broker.name,
    { serviceUrls: [broker.serviceUrl], adminUrls: [broker.adminUrl] },
  ]);
  const settings = { directions: [['a', 'b']], createTopics: true, startAt: 'latest', http: null };
  const config = {
    clusters: Object.fromEntries(urls),
    topics: [topic],
    stateNamespace: stateNamespaceOf(topic),
    ...settings,
  };
  writeFileSync(join(folder, 'isthmus.json'), JSON.stringify(config));
  const args = ['--import', 'tsx', 'examples/pulsar-replicator/main.ts', '--config', 'isthmus.json'];
  const child = spawn(process.execPath, args, { cwd: folder, stdio: ['ignore', 'inherit', 'inherit'] });
  const ended = once(child, 'close');
  onTestFinished(() => void child.kill('SIGKILL'));

  const isStarted = async () => {
    expect(child.exitCode).toBeNull();
    const subscriptions = expectOk(await stage.a.admin.subscriptions(topic));
    return subscriptions.has('isthmus.b') && !subscriptions.has('isthmus.b.starting');
  };
  await waitFor('the example has subscribed', isStarted);
  await subscribeCheck(stage.b.broker, topic);
  const tally = await write(stage.a, topic, { count: 500, seed: 3 });
  await expectEqual(stage, topic, [tally], 500);
  const backlogs = async () => [...(await backlogsOf(stage.a, topic, 'isthmus.b')).values()];
  await waitFor('everything is acknowledged', async () => (await backlogs()).every((backlog) => backlog === 0));
  child.kill('SIGTERM');
  expect(await ended).toEqual([0, null]);
});
