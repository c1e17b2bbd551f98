/** Releases and today's code take turns in auditing a classic topic on the simulated Pulsar. */
import { join } from 'node:path';
import { createSupervisor, defaultCodecs, type Supervisor } from 'isthmus';
import { pulsarCluster } from 'isthmus/adapters/pulsar';
import { expect, it } from 'vitest';
import { installRelease, LAST_RELEASE, type Release } from '../../scripts/releases.js';
import { main } from '../../src/pulsar/cli/commands.js';
import type { Broker } from '../world/broker/broker.js';
import { onModels } from '../world/on-model.js';
import { CLASSIC, CLUSTERS, command, publish, start, TOPIC, wait } from './sample-clusters.js';

await defaultCodecs();
const today = { createSupervisor, pulsarCluster };

async function sdkOf(release: Release): Promise<typeof today> {
  const dist = join(await installRelease(release), 'node_modules/isthmus/dist');
  return { ...(await import(join(dist, 'index.js'))), ...(await import(join(dist, 'adapters/pulsar/index.js'))) };
}
const [released, last] = [await sdkOf('d57dfed1'), await sdkOf(LAST_RELEASE)];

const AUDITED = { topics: {}, classicTopics: { [TOPIC]: { audit: true } } };
const MISSING = { code: 'copiesDiffer', cause: expect.stringMatching(/^2 messages missing; the first is entry/) };
/** One for each direction. */
const KEPT = { code: 'auditNotSelected' };

async function run(sdk: typeof today, process: string, settings: Parameters<typeof start>[2]): Promise<Supervisor> {
  const supervisor = start(sdk, process, settings);
  await wait(200);
  return supervisor;
}

/** Pulsar's replicator drops two messages, which the audit of `sdk` finds. */
async function lose(sdk: typeof today, { east, west }: Record<keyof typeof CLUSTERS, Broker>): Promise<void> {
  for (const broker of [east, west]) {
    broker.disk.namespaces.set('geo/shop', { replication: Object.keys(CLUSTERS) });
    broker.createTopic(CLASSIC);
  }
  const supervisor = await run(sdk, 'first', AUDITED);
  publish(east.topic(CLASSIC), 'before');
  await wait(200);
  publish(east.topic(CLASSIC), 'lost', 'lost too');
  east.topic(CLASSIC)?.subscriptions.get('pulsar.repl.west')?.clear();
  publish(east.topic(CLASSIC), 'after');
  await wait(200);
  expect(supervisor.status().problems).toMatchObject([MISSING]);
  await supervisor.stop();
}

it('a finding of version 0.10.0 is shown, outlasts a file without its topic, and is repaired', () =>
  onModels(CLUSTERS, async (brokers) => {
    await lose(released, brokers);
    const supervisor = await run(today, 'new', { topics: {} });
    expect(supervisor.status().problems).toMatchObject([MISSING, KEPT, KEPT]);
    for (const broker of Object.values(brokers)) broker.topic(CLASSIC)?.roll();
    supervisor.change(AUDITED);
    await wait(200);
    expect(supervisor.status().problems).toMatchObject([MISSING]);
    await command(main, `verify ${TOPIC} --repair --yes`, AUDITED);
    await wait(200);
    const stored = brokers.west.disk.history.flatMap(({ entry }) => entry.payloads);
    expect([stored, supervisor.status().problems]).toEqual([['before', 'after', 'lost', 'lost too'], []]);
  }));

it('the last release shows the missing and the deleted messages in a record of today', () =>
  onModels(CLUSTERS, async (brokers) => {
    await lose(today, brokers);
    const topic = brokers.east.topic(CLASSIC);
    publish(topic, 'deleted');
    for (const subscription of topic?.subscriptions.values() ?? []) subscription.clear();
    topic?.roll();
    await wait(30);
    const supervisor = await run(today, 'new', AUDITED);
    expect(supervisor.status().problems).toMatchObject([MISSING, { code: 'messagesNotVerified' }]);
    await supervisor.stop();
    expect((await run(last, 'old', AUDITED)).status().problems).toMatchObject([
      MISSING,
      { code: 'messagesNotVerified' },
    ]);
  }));
