/** A rolling upgrade: a process of a release runs beside one of today. */
import { expect, onTestFinished } from 'vitest';
import { installedIn, ReplicatorProcess } from '../../../scripts/real-brokers/replicator.js';
import { installRelease, type Release, VERSIONS } from '../../../scripts/releases.js';
import type { StatusDocument } from '../../../src/pulsar/cli/status/index.js';
import { VERSION } from '../../../src/pulsar/cli/version.js';
import { expectEqual, FORTH, settle, waitFor, write } from './scenario.js';
import type { Stage } from './stage.js';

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
    // This release does not tell its version.
    old: release === 'a25858d3' ? undefined : VERSIONS[release],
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
