/** Reads policies of namespaces from the admin REST of a cluster. */
import { PulsarAdmin } from 'isthmus/adapters/pulsar';
import { expect, it } from 'vitest';
import { readPolicies } from '../../../../src/pulsar/adapter/cluster/index.js';
import { parseConfig } from '../../../../src/pulsar/cli/config/index.js';
import { serve } from '../../../support/http.js';

/** Reads namespace policies from a fake admin REST API that serves `answers` by URL path, and returns 401 for other paths. */
async function policiesOf(topics: string, answers: Readonly<Record<string, unknown>>) {
  const url = await serve((request, response) => {
    const answer = answers[request.url?.replace('/admin/v2/', '') ?? ''];
    response.writeHead(answer === undefined ? 401 : 200);
    response.end(JSON.stringify(answer ?? { reason: 'no' }));
  });
  const cluster = (name: string) => `${name}: { serviceUrls: pulsar://${name}, adminUrls: http://${name} }`;
  const config = parseConfig(`clusters: { ${cluster('east')}, ${cluster('west')} }\ntopics: ${topics}`, 'isthmus.yaml');
  const { policies, findings } = await readPolicies(config, { name: 'east', admin: new PulsarAdmin({ urls: [url] }) });
  return { policies: Object.fromEntries(policies), said: findings.map(({ what }) => what) };
}

const ORDERS = { replication_clusters: ['east', 'west'], message_ttl_in_seconds: 60 };

it('with the setting `topics: policy`, the policies of all namespaces of all tenants are read', async () => {
  const answers = {
    tenants: ['shop', 'public'],
    'namespaces/shop': ['shop/orders', 'shop/local'],
    'namespaces/public': [],
    'namespaces/shop/orders': ORDERS,
    'namespaces/shop/local': { replication_clusters: ['east'], message_ttl_in_seconds: 0 },
  };
  expect(await policiesOf('policy', answers)).toEqual({
    policies: {
      'shop/orders': { clusters: ['east', 'west'], messageTtlSeconds: 60 },
      'shop/local': { clusters: ['east'], messageTtlSeconds: 0 },
    },
    said: [],
  });
});

it('if reading the policies of a namespace is denied, the namespace is omitted instead of getting an empty cluster list', async () => {
  const { policies, said } = await policiesOf('{ shop/orders/*: { directions: policy } }', {});
  expect([policies, said.length]).toEqual([{}, 1]);
});

it('a topic pattern within one tenant works without permission to list tenants, and an unreadable namespace policy is reported only if it is needed', async () => {
  const answers = { 'namespaces/shop': ['shop/orders', 'shop/bills'], 'namespaces/shop/orders': ORDERS };
  const { policies, said } = await policiesOf('{ shop/*/*: { directions: policy } }', answers);
  expect(policies).toMatchObject({ 'shop/orders': { clusters: ['east', 'west'] } });
  expect(said).toEqual(['the policies of shop/bills cannot be read: the role has too few permissions']);
  expect((await policiesOf('policy', answers)).said).toEqual(['the tenants cannot be listed: no']);
  // The message TTL is optional, so a missing permission to read it is not reported.
  expect(await policiesOf('[shop/bills/x]', answers)).toEqual({
    policies: { 'shop/bills': { clusters: [], messageTtlSeconds: 0 } },
    said: [],
  });
});
