/** A broker redirects to a peer cluster. All servers are on this machine. */
import { expect, it, onTestFinished } from 'vitest';
import { PulsarConnection, supervisedCluster } from '../../../../src/pulsar/adapter/cluster/index.js';
import { addressesOfOthers } from '../../../../src/pulsar/adapter/connection/other-clusters.js';
import { parseConfig } from '../../../../src/pulsar/cli/config/index.js';
import { openClusters } from '../../../../src/pulsar/cli/invocation.js';
import { createSupervisor } from '../../../../src/supervisor/runtime/supervisor/index.js';
import { serve } from '../../../support/http.js';
import { nothing, scriptedBroker } from '../protocol/scripted-broker.js';

/** Starts east, which sends each request to west. `brokers` is the status of its list of brokers, which names west too. */
async function peers({ brokers = 403, lookUp = 0 } = {}) {
  const requests: string[] = [];
  const westAdmin = await serve(({ url = '' }, response) => {
    requests.push(url);
    response.end('[]');
  });
  const eastAdmin = await serve(({ url }, response) => {
    if (url === '/admin/v2/brokers') return response.writeHead(brokers).end(JSON.stringify([new URL(westAdmin).host]));
    return response.writeHead(307, { location: `${westAdmin}${url}` }).end();
  });
  const westBroker = await scriptedBroker();
  const eastBroker = await scriptedBroker({
    lookup: ({ requestId }) => ({ lookupResponse: { requestId, response: lookUp, brokerServiceUrl: westBroker.url } }),
  });
  const east = { serviceUrls: [eastBroker.url], adminUrls: [eastAdmin] };
  const west = { serviceUrls: [westBroker.url], adminUrls: [westAdmin] };
  return { clusters: { east, west }, requests, westBroker };
}

type Clusters = Awaited<ReturnType<typeof peers>>['clusters'];

function inProgram(clusters: Clusters): PulsarConnection {
  const opened = openClusters(parseConfig(JSON.stringify({ clusters, topics: ['t/n/x'] }), 'isthmus.yaml'));
  for (const cluster of opened.values()) onTestFinished(() => cluster.close());
  return opened.get('east') ?? expect.unreachable();
}

function inSupervisor(clusters: Clusters): PulsarConnection {
  const east = new PulsarConnection({ name: 'east', ...clusters.east });
  const west = new PulsarConnection({ name: 'west', ...clusters.west });
  for (const cluster of [east, west]) onTestFinished(() => cluster.close());
  createSupervisor({ clusters: [supervisedCluster(east), supervisedCluster(west)] }, { topics: { 't/n/x': {} } });
  return east;
}

const HOSTS = [
  { host: 'the program', open: inProgram },
  { host: 'a supervisor', open: inSupervisor },
];
const REFUSED = expect.stringContaining('which is an address of the cluster west');

it.each(HOSTS.flatMap((one) => [403, 200].map((brokers) => ({ ...one, brokers }))))(
  '$host sends no admin request of one cluster to another, if the list of brokers has the status $brokers',
  async ({ open, brokers }) => {
    const { clusters, requests } = await peers({ brokers });
    expect(await open(clusters).admin.persistentTopics('t/n')).toEqual({ type: 'unavailable', reason: REFUSED });
    expect(requests).toEqual([]);
  },
);

it.each(HOSTS.flatMap((one) => [0, 1].map((lookUp) => ({ ...one, lookUp }))))(
  '$host opens no connection of one cluster to another, if a look-up has the response $lookUp',
  async ({ open, lookUp }) => {
    const { clusters, westBroker } = await peers({ lookUp });
    const events = { onReceipt: nothing, onSendError: nothing, onClosed: nothing };
    const result = await open(clusters).client.openProducer({ topic: 'persistent://t/n/x' }, events);
    expect(result).toEqual({ type: 'unreachable', reason: REFUSED });
    expect(westBroker.peers).toEqual([]);
  },
);

it('an ingress that two clusters share, and a name behind another SNI proxy, belong to no other cluster', () => {
  const cluster = (name: string, broker: string, sniProxyUrl: string) => ({
    name,
    serviceUrls: [`pulsar+ssl://${broker}`],
    adminUrls: [`https://ingress/${name}`, `https://${name}:443`],
    sniProxyUrl,
  });
  const east = cluster('east', 'east-broker', 'pulsar+ssl://one');
  const all = [
    east,
    cluster('west', 'west-broker', 'pulsar+ssl://one'),
    cluster('north', 'broker', 'pulsar+ssl://two'),
  ];
  expect(Object.fromEntries(addressesOfOthers(east, all))).toEqual({
    'https://west': 'west',
    'pulsar+ssl://west-broker:6651': 'west',
    'https://north': 'north',
  });
});
