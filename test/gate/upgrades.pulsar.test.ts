/** Programs of earlier releases on real clusters, beside today's. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { addExamples } from '../../scripts/old-programs/project.js';
import { installedIn, ReplicatorProcess } from '../../scripts/real-brokers/replicator.js';
import { installRelease } from '../../scripts/releases.js';
import type { StatusDocument } from '../../src/cli/status/index.js';
import { VERSION } from '../../src/cli/version.js';
import { backlogsOf, expectEqual, FORTH, settle, waitFor, write } from '../pulsar/scenario.js';
import { expectOk, Stage, subscribeCheck } from '../pulsar/stage.js';

let stage: Stage;
beforeAll(async () => {
  stage = await Stage.open();
});
afterAll(() => stage?.close());

const stateNamespaceOf = (topic: string) => `public/state-${topic.split('/').at(-1)}`;

const owners = ({ topics }: StatusDocument) =>
  topics[0]?.directions[0]?.segments
    .map(({ process }) => process)
    .sort()
    .join();

it.for([
  ['a25858d3', undefined],
  ['851e82d6', '0.2.0'],
  ['8bb6baa4', '0.3.0'],
  ['10d153bc', '0.4.0'],
] as const)(
  'a process of release %s and one of today share a topic, each is killed once, and every message is stored once',
  async ([release, version]) => {
    const topic = await stage.topic('versions', 4);
    const start = async (name: string, installed: string) => {
      const audit = name === 'new' ? { audit: true, auditIntervalSeconds: 1 } : {};
      const more = { defaults: { ...FORTH.defaults, ...audit }, stateNamespace: stateNamespaceOf(topic) };
      const clusters = [stage.a.broker, stage.b.broker];
      const process = await ReplicatorProcess.start({ clusters, topics: [topic], name, more, installed });
      onTestFinished(async () => void (await process.stop()));
      return process;
    };
    const old = await start('old', await installRelease(release));
    const today = await start('new', installedIn());
    const shared = async () => {
      for (const one of [old, today])
        await one.until('both have two segments', (status) => owners(status) === 'new,new,old,old');
    };
    await shared();
    const { members } = await today.status();
    expect(Object.fromEntries(members.map(({ name, version }) => [name, version]))).toEqual({
      new: VERSION,
      old: version,
    });

    const tallies: string[] = [];
    for (const [seed, killed, other, name] of [
      [1, old, today, 'new'],
      [2, today, old, 'old'],
    ] as const) {
      const copied = async () => (await other.status()).topics[0]?.directions[0]?.counters.verbatimEntries ?? 0;
      const before = await copied();
      const written = write(stage.a, topic, { count: 2_000, seed, ratePerSecond: 200, tally: `versions-${seed}` });
      await waitFor('messages are being replicated', async () => (await copied()) > before + 20);
      await killed.kill();
      await other.until(`${name} has all segments`, (status) => owners(status) === [name, name, name, name].join());
      tallies.push(await written);
      await settle(stage, topic, other);
      // The old process must start although the state topic has a record of the audit.
      if (other === today)
        await today.until('the audit has begun', ({ audits }) => audits?.[0]?.verifiedUpToMs !== undefined, 120_000);
      await killed.restart();
      await shared();
    }
    await expectEqual(stage, topic, tallies, 4_000);
  },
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
