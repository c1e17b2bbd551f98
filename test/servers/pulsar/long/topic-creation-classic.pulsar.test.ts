/** The table of PIP-370, through the program. Pulsar replicates from `a` to `b`, and its own creation of remote topics is off. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { type Cluster, type Clusters, startNamed } from '../../../../scripts/real-brokers/brokers.js';
import { ReplicatorProcess } from '../../../../scripts/real-brokers/replicator.js';
import { rest } from '../../../../scripts/real-brokers/rest.js';

type Count = number | 'missing';
type Row = readonly [name: string, source: number, before: Count, after: Count, reason?: string];

const TABLE: readonly Row[] = [
  ['create-partitioned', 2, 'missing', 2],
  ['create-plain', 0, 'missing', 0],
  ['create-equal', 2, 2, 2],
  ['create-both-plain', 0, 0, 0],
  ['create-smaller', 2, 1, 1, 'partitionMismatch'],
  ['create-on-plain', 2, 0, 0, 'typeMismatch'],
  ['create-on-partitioned', 0, 1, 1, 'typeMismatch'],
  ['expand-smaller', 2, 1, 2],
  ['expand-larger', 2, 3, 3, 'partitionMismatch'],
  ['off-partitioned', 2, 'missing', 'missing', 'topicMissing'],
  ['off-plain', 0, 'missing', 'missing', 'topicMissing'],
  ['create-volatile', 2, 'missing', 2],
  ['expand-volatile', 3, 1, 3],
  ['create-local', 2, 'missing', 'missing'],
];
const NAMESPACE = 'geo/shop';
const classicTopics = {
  [`${NAMESPACE}/*`]: {},
  [`${NAMESPACE}/create-*`]: { createTopics: true },
  [`${NAMESPACE}/expand-*`]: { createTopics: true, onPartitionMismatch: 'expand' },
};
const WAIT = { timeout: 120_000, interval: 1_000 };

const pathOf = (name: string) => `${name.endsWith('volatile') ? 'non-' : ''}persistent/${NAMESPACE}/${name}`;
const create = (cluster: Cluster, name: string, count: number) =>
  count === 0 ? rest(cluster, 'PUT', pathOf(name)) : rest(cluster, 'PUT', `${pathOf(name)}/partitions`, count);

async function countOn(cluster: Cluster, name: string): Promise<Count> {
  try {
    const { partitions } = (await rest(cluster, 'GET', `${pathOf(name)}/partitions`)) as { partitions: number };
    return partitions === 0 && name.endsWith('volatile') ? 'missing' : partitions;
  } catch (error) {
    if (String(error).includes(': 404 ')) return 'missing';
    throw error;
  }
}

let clusters: Clusters;
let [a, b] = [] as unknown as [Cluster, Cluster];
let replicator: ReplicatorProcess | undefined;
beforeAll(async () => {
  const settings = {
    createTopicToRemoteClusterForReplication: false,
    systemTopicEnabled: true,
    topicLevelPoliciesEnabled: true,
  };
  clusters = await startNamed(['a', 'b'], (i) => ({ settings, version: i === 0 ? 5 : 4 }));
  [a, b] = clusters.all as [Cluster, Cluster];
  await rest(a, 'PUT', 'clusters/b', { serviceUrl: b.adminUrl, brokerServiceUrl: b.serviceUrl });
  for (const cluster of [a, b]) {
    await rest(cluster, 'PUT', 'tenants/geo', { allowedClusters: cluster === a ? ['a', 'b'] : ['b'] });
    await rest(cluster, 'PUT', `namespaces/${NAMESPACE}`, { bundles: { numBundles: 1 } });
  }
  for (const [name, source, before] of TABLE) {
    await create(a, name, source);
    if (before !== 'missing') await create(b, name, before);
  }
  await rest(a, 'POST', `${pathOf('create-local')}/replication`, ['a']);
  await rest(a, 'POST', `namespaces/${NAMESPACE}/replication`, ['a', 'b']);
});
afterAll(async () => {
  await replicator?.stop();
  await clusters?.stop();
});

const counts = () => Promise.all(TABLE.map(async ([name]) => [name, await countOn(b, name)]));
const REPORTED = TABLE.flatMap(([name, , , , reason]) => (reason ? `${NAMESPACE}/${name} ${reason}` : [])).sort();
const reported = async () =>
  (await replicator?.status())?.problems?.map(({ place, cause }) => `${place.topic} ${cause.split(':')[0]}`).sort();

it('check names what would be created and what differs, and changes nothing', async () => {
  const { code, output } = await ReplicatorProcess.run({ clusters: [a, b], more: { classicTopics } }, 'check');
  expect(output).toMatch(/advice: .*create-plain from a to b: topicMissing/);
  expect(output).toMatch(/fault: .*create-smaller from a to b: partitionMismatch: local: 2 partitions; remote: 1/);
  expect([code, await counts()]).toEqual([1, TABLE.map(([name, , before]) => [name, before])]);
});

it('the program creates and expands the topics by the table, and reports each mismatch with a metric', async () => {
  replicator = await ReplicatorProcess.start({ clusters: [a, b], more: { classicTopics } });
  await expect.poll(reported, WAIT).toEqual(REPORTED);
  expect(await counts()).toEqual(TABLE.map(([name, , , after]) => [name, after]));
  expect(await (await fetch(`${replicator.url}metrics`)).text()).toMatch(/code="classicTopicDiffers".*} [1-9]/);
});

it("Pulsar's replicator connects to a topic that is created later, and a repaired mismatch is no longer reported", async () => {
  await create(a, 'create-later', 3);
  await rest(b, 'POST', `${pathOf('create-smaller')}/partitions`, 2);
  const stats = () => rest(a, 'GET', `${pathOf('create-later')}-partition-2/stats`);
  await expect.poll(stats, WAIT).toMatchObject({ replication: { b: { connected: true } } });
  await expect.poll(reported, WAIT).toEqual(REPORTED.filter((line) => !line.includes('create-smaller')));
});
