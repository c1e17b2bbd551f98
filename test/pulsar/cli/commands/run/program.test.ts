/** Tests how the program finds the topics to replicate, and what its status shows while it cannot find them. */
import { PulsarAdmin, StateTopic } from 'isthmus/adapters/pulsar';
import { expect, it, onTestFinished } from 'vitest';
import { systemClock } from '../../../../../src/platform/index.js';
import { check } from '../../../../../src/pulsar/cli/commands/check/check.js';
import { Program } from '../../../../../src/pulsar/cli/commands/run/program.js';
import { parseConfig } from '../../../../../src/pulsar/cli/config/index.js';
import type { ConfiguredCluster } from '../../../../../src/pulsar/cli/configured-cluster.js';
import { createOn, ISTHMUS, scalable, topic } from '../../../../supervisor/core/topic-creation/turns.js';
import { serve } from '../../../../support/http.js';
import { MemoryTopicAdmins } from '../../../../support/memory-topic-admins.js';
import { until } from '../../../../support/until.js';
import { ModelBroker } from '../../../adapter/model-broker.js';

const STATE = 'persistent://public/isthmus/state';
const LOCK = 'persistent://public/isthmus/lock';
const POLICIES = 'namespaces/shop/orders';

/** A cluster whose admin REST gives these answers, by path, and refuses to read anything else. */
async function clusterOf(
  name: string,
  answers: Readonly<Record<string, unknown>>,
  more: Partial<ConfiguredCluster['client']> = {},
): Promise<ConfiguredCluster> {
  const url = await serve((request, response) => {
    const answer = request.method === 'GET' ? answers[request.url?.replace('/admin/v2/', '') ?? ''] : {};
    response.writeHead(answer === undefined ? 401 : 200);
    response.end(JSON.stringify(answer ?? { reason: 'the token has expired' }));
  });
  const broker = new ModelBroker();
  for (const topic of [STATE, LOCK]) broker.create(topic);
  const client: ConfiguredCluster['client'] = {
    ...broker.client(),
    openLayoutSession: async () => ({ type: 'refused', code: 11, message: 'no such topic' }),
    watchTopics: async () => ({ type: 'unsupported', reason: 'no list of topics' }),
    ...more,
  };
  const state = new StateTopic({ client, topic: STATE, process: 'one', clock: systemClock });
  const close = () => state.close();
  const admin = new PulsarAdmin({ urls: [url] });
  return {
    name,
    client,
    admin,
    state,
    stateNamespace: 'public/isthmus',
    subscriptionPrefix: 'isthmus',
    stateTopic: STATE,
    lockTopic: LOCK,
    brokerName: async () => name,
    keepApartFrom: () => undefined,
    close,
  } as Partial<ConfiguredCluster> as ConfiguredCluster;
}

function configOf(topics: string) {
  const cluster = (name: string) => `${name}: { serviceUrls: pulsar://${name}, adminUrls: http://${name} }`;
  return parseConfig(`clusters: { ${cluster('east')}, ${cluster('west')} }\ntopics: ${topics}`, 'isthmus.yaml');
}

it('the status shows why topics are not found, if a policy cannot be read or the brokers do not list the topics', async () => {
  const lists = { 'namespaces/public/isthmus/topics?mode=ALL': [STATE], [`${POLICIES}/topics?mode=ALL`]: [] };
  const clusters = new Map([
    ['east', await clusterOf('east', { ...lists, [POLICIES]: { replication_clusters: ['east', 'west'] } })],
    ['west', await clusterOf('west', lists)],
  ]);
  const program = new Program(configOf('{ shop/orders/*: { directions: policy } }'), clusters, () => undefined);
  onTestFinished(() => program.stop());
  program.start();
  const shown = () => program.status().obstacles.map(({ where, what }) => `${where}: ${what}`);
  await until(() => shown().length === 3);
  expect(shown().sort()).toEqual([
    'cluster west: the policies of shop/orders cannot be read: the role has too few permissions',
    'namespace shop/orders on cluster east: the brokers do not list its topics: no list of topics',
    'namespace shop/orders on cluster west: the brokers do not list its topics: no list of topics',
  ]);
});

it('if the configuration changes while namespace policies are being read, the policies are immediately read again', async () => {
  let isChanged = false;
  let hasReadNew = false;
  const answers = {
    'namespaces/public/isthmus/topics?mode=ALL': [STATE],
    get 'namespaces/shop'() {
      if (!isChanged) program.change(configOf('{ toys/*/*: { directions: policy } }'));
      isChanged = true;
      return [];
    },
    get 'namespaces/toys'() {
      hasReadNew = true;
      return [];
    },
  };
  const clusters = new Map([
    ['east', await clusterOf('east', answers)],
    ['west', await clusterOf('west', {})],
  ]);
  const program = new Program(configOf('{ shop/*/*: { directions: policy } }'), clusters, () => undefined);
  onTestFinished(() => program.stop());
  program.start();
  await until(() => hasReadNew);
});

it('isthmus check reports a configured cluster whose name appears in no replication_clusters policy', async () => {
  const answers = { [POLICIES]: { replication_clusters: ['east', 'us-west'] } };
  const clusters = new Map([
    ['east', await clusterOf('east', answers)],
    ['west', await clusterOf('west', answers)],
  ]);
  const { findings } = await check(configOf('{ shop/orders/*: { directions: policy } }'), clusters);
  const found = findings.filter(({ what }) => what.includes('replication_clusters'));
  expect(found.map(({ where, what }) => `${where}: ${what}`)).toEqual([
    'cluster west: no policy replication_clusters contains this name. They contain east, us-west',
  ]);
});

it('one-way replication of a topic that matches a pattern starts even if the destination becomes available after the source', async () => {
  const admins = new MemoryTopicAdmins();
  let open: () => void = () => undefined;
  const isOpen = new Promise<void>((resolve) => {
    open = resolve;
  });
  const clusters = new Map<string, ConfiguredCluster>();
  for (const name of ['east', 'west']) {
    admins.addNamespace(name, topic);
    await createOn(admins, name, scalable([0]));
    const cluster = await clusterOf(
      name,
      { 'namespaces/public/isthmus/topics?mode=ALL': [STATE], 'namespaces/public/default/topics?mode=ALL': [] },
      {
        openLayoutSession: async () => {
          if (name === 'west') await isOpen;
          return { type: 'refused', code: 11, message: 'no such topic' };
        },
        watchTopics: async () => ({
          type: 'opened',
          session: { close: () => undefined },
          first: { type: 'snapshot', topics: ['topic://public/default/orders'] },
        }),
      },
    );
    clusters.set(name, { ...cluster, topicAdmin: admins.admin(name, ISTHMUS) } as ConfiguredCluster);
  }
  const said: string[] = [];
  const config = configOf('{ public/default/*: { directions: [east -> west], createTopics: true } }');
  const program = new Program(config, clusters, (text) => said.push(text));
  onTestFinished(() => program.stop());
  program.start();
  await until(() => program.metrics().includes('state="running"'));
  open();
  await until(() => said.includes('public/default/orders: replicating from east to west'));
});

it('the program stops although a cluster does not answer any more', async () => {
  const lists = { 'namespaces/public/isthmus/topics?mode=ALL': [STATE] };
  let end: () => void = () => undefined;
  const closed = new Promise<void>((resolve) => {
    end = resolve;
  });
  const silent = await clusterOf('west', lists, {
    openProducer: async () => {
      await closed;
      return { type: 'unreachable', reason: 'closed' };
    },
    close: async () => end(),
  });
  const clusters = new Map([
    ['east', await clusterOf('east', lists)],
    ['west', silent],
  ]);
  const program = new Program(configOf('[shop/orders/x]'), clusters, () => undefined);
  program.start();
  await until(() => program.isReady);
  await program.stop();
});

it('the program logs once why it cannot get the leader lock of a cluster', async () => {
  let refusals = 0;
  const openProducer: ConfiguredCluster['client']['openProducer'] = async ({ topic }) => {
    if (topic === LOCK) refusals++;
    return { type: 'refused', code: 4, message: 'no right to produce' };
  };
  const clusters = new Map([
    ['east', await clusterOf('east', {}, { openProducer })],
    ['west', await clusterOf('west', {})],
  ]);
  const said: string[] = [];
  const program = new Program(configOf('{ shop/orders/*: {} }'), clusters, (text) => said.push(text));
  onTestFinished(() => program.stop());
  program.start();
  await until(() => refusals === 2);
  expect(said.filter((text) => text.includes('cannot lead cluster east'))).toEqual([
    expect.stringContaining('no right to produce'),
  ]);
});
