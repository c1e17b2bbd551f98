/** Pulsar 5.0.1 lacks these requests. The answers follow the source of its later versions. */
import { expect, it } from 'vitest';
import { ownTtls } from '../../../../src/pulsar/adapter/check/own-ttls.js';
import { readPolicies } from '../../../../src/pulsar/adapter/connection/index.js';
import { PulsarAdmin } from '../../../../src/pulsar/adapter/index.js';
import { discardRulesOf } from '../../../../src/pulsar/adapter/source/index.js';
import { defaultSettings, type Selection } from '../../../../src/supervisor/core/selection/index.js';

const ANSWERS: Record<string, unknown> = {
  'namespaces/t/n': { message_ttl_in_seconds: 60 },
  'scalable/t/n': ['topic://t/n/long', 'topic://t/n/endless', 'topic://t/n/usual'],
  'topic/t/n/long/messageTTL': 3_600,
  'topic/t/n/endless/messageTTL': 0,
};

function broker(offers: boolean, paths: string[]) {
  const admin = new PulsarAdmin({ urls: ['http://broker.example'] });
  admin.read = async (path, parse) => {
    paths.push(path);
    if (path.startsWith('brokers/')) return { type: 'unauthorized', reason: 'no super-user' };
    if (path.startsWith('persistent/') || (path.startsWith('topic/') && !offers))
      return { type: 'notFound', reason: 'Not Found' };
    if (path.includes('probe'))
      return { type: 'notFound', reason: 'Scalable topic not found: topic://t/n/isthmus-probe' };
    return { type: 'ok', value: parse(ANSWERS[path]) };
  };
  return admin;
}

it.each([
  [true, [3_600, 0, 60], 'the topic has a time to live of 3600 s'],
  [false, [60, 60, 60], 'the namespace has a time to live of 60 s'],
])("a scalable topic's own time to live applies where the broker offers one: %s", async (offers, seconds, cause) => {
  const paths: string[] = [];
  const admin = broker(offers, paths);
  const cluster = { name: 'a', admin };
  const selection: Selection = {
    clusters: new Map(),
    defaults: defaultSettings(['a', 'b']),
    topics: new Map([['t/n/*', {}]]),
    policies: new Map(),
  };
  const policies = (await readPolicies(selection, cluster)).policies.get('t/n');
  expect(paths.filter((path) => path.endsWith('messageTTL'))).toEqual([]);
  const selected = ['t/n/long', 't/n/endless', 't/n/usual'];
  const listed = new Map(selected.map((topic) => [topic, new Set(['a'])]));
  const { ttls } = await ownTtls({ clusters: new Map([['a', cluster]]), selected, listed });
  expect(selected.map((topic) => ttls.get('a')?.get(topic) ?? policies?.messageTtlSeconds)).toEqual(seconds);
  const unreadable = { cause: expect.stringContaining('the defaults of the brokers') };
  expect(await discardRulesOf(admin, 't/n/long', 0)).toMatchObject([{ cause }, unreadable]);
});
