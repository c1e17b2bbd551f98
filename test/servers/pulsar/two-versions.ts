/** A rolling upgrade: a process of a release runs beside one of today. */
import { expect, onTestFinished } from 'vitest';
import { installedIn, ReplicatorProcess } from '../../../scripts/real-brokers/replicator.js';
import { installRelease, type Release, VERSIONS } from '../../../scripts/releases.js';
import type { StatusDocument } from '../../../src/pulsar/cli/status/index.js';
import { VERSION } from '../../../src/pulsar/cli/version.js';
import { BOTH, backlogsOf, expectEqual, FORTH, settle, waitFor, write } from './scenario.js';
import { CHECK, expectOk, type Stage } from './stage.js';

export const stateNamespaceOf = (topic: string) => `public/state-${topic.split('/').at(-1)}`;

const owners = ({ topics }: StatusDocument) =>
  topics[0]?.directions[0]?.segments
    .map(({ process }) => process)
    .sort()
    .join();

/** Both processes share a topic, and each is killed once. Every message must be stored once. */
export async function expectSharedTopic(stage: Stage, release: Release): Promise<void> {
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
    old: VERSIONS[release],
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
}

const BILLING = 'billing';
/** The messages that the consumer acknowledges before the failover, and those that it has not processed by then. */
const [PROCESSED, OPEN] = [200, 100];

/**
 * One process runs beside each cluster, and replicates from there. The process beside `a` must prepare the failover to `b`, although
 * the other has the lower name. The other version then reads those records, shows them, and fails over by them.
 */
export async function expectSharedFailover(stage: Stage, installed: { near: string; far: string }): Promise<void> {
  const { a, b } = stage;
  const topic = await stage.topic('versions-failover', 2);
  // The program creates the subscription on the standby.
  expectOk(await a.admin.putSubscription(topic, BILLING, 'STREAM'));
  const start = async (name: 'near' | 'far', nearCluster: string) => {
    const more = {
      nearCluster,
      defaults: { subscriptions: [BILLING, `!${CHECK}`], active: 'a' },
      stateNamespace: stateNamespaceOf(topic),
    };
    const settings = { clusters: [a.broker, b.broker], topics: [topic], name, more, installed: installed[name] };
    const process = await ReplicatorProcess.start(settings);
    onTestFinished(async () => void (await process.stop()));
    return process;
  };
  const [far, near] = [await start('far', 'b'), await start('near', 'a')];
  const ownersFrom = ({ topics }: StatusDocument, cluster: string) =>
    topics[0]?.directions
      .find(({ from }) => from === cluster)
      ?.segments.map(({ process }) => process)
      .join();
  const isDivided = (status: StatusDocument) =>
    ownersFrom(status, 'a') === 'near,near' && ownersFrom(status, 'b') === 'far,far';
  for (const one of [near, far]) await one.until('each process replicates from its cluster', isDivided, 120_000);

  const written = [
    await write(a, topic, { count: PROCESSED / 2, seed: 1, tally: `${topic}-1` }),
    await write(b, topic, { count: PROCESSED / 2, seed: 2, tally: `${topic}-2` }),
  ];
  await settle(stage, topic, far, BOTH);
  const active = await a.java.streamConsumer(`topic://${topic}`, BILLING);
  const processed = (await active.read({ count: PROCESSED })).messages.map(({ hash }) => hash);
  const standbyBacklog = async () =>
    [...(await backlogsOf(b, topic, BILLING)).values()].reduce((sum, one) => sum + one);
  const isPrepared = ({ topics }: StatusDocument) =>
    topics[0]?.subscriptions.some(
      ({ from, repeats, failure }) => from === 'a' && repeats === 0 && failure === undefined,
    ) === true;
  for (const one of [near, far]) await one.until('a failover would repeat nothing', isPrepared, 120_000);
  await waitFor('the standby has acknowledged the processed messages', async () => (await standbyBacklog()) === 0);

  written.push(await write(a, topic, { count: OPEN, seed: 3, tally: `${topic}-3` }));
  await settle(stage, topic, far, BOTH);
  expect([(await near.status()).problems, (await far.status()).problems]).toEqual([[], []]);
  await near.kill();
  await active.close();
  const switched = await far.call('switch', topic, BILLING, '--lost', 'a', '--to', 'b');
  // Without the record of the other version, the command would say that it does not know what was acknowledged. Its
  // figure is only a bound, because it counts each open batch as one message. The consumer below counts the real repeats.
  const byRecord = /continues on b with its state of \S+\nup to \d+ messages? will be redelivered/;
  expect(switched).toEqual({ code: 0, output: expect.stringMatching(byRecord) });

  const standby = await b.java.streamConsumer(`topic://${topic}`, BILLING);
  const reads = [await standby.read({ count: OPEN }), await standby.read({ quietMs: 2_000 })];
  await standby.close();
  const after = reads.flatMap(({ messages }) => messages.map(({ hash }) => hash));
  expect([processed.length, after.length, new Set([...processed, ...after]).size]).toEqual([
    PROCESSED,
    OPEN,
    PROCESSED + OPEN,
  ]);
  await expectEqual(stage, topic, written, PROCESSED + OPEN);
}
