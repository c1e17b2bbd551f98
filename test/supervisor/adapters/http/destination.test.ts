import { inspect } from 'node:util';
import { createSupervisor } from 'isthmus';
import { createHttpCluster, createHttpExchangeHandler, createHttpRemoteTopic } from 'isthmus/adapters/http';
import { memoryStorage } from 'isthmus/adapters/memory';
import { expect, it } from 'vitest';
import { recordingHandler, requestFor } from '../../../support/http.js';
import { brokerOn } from '../../../support/storage.js';

const SOURCE = { segmentId: 0, createdAtMs: 1 };
const BOTH_NAMES = expect.stringContaining('is for cluster "north", but cluster "west" answers');

async function reach(name: string, cluster: string, token = 'secret') {
  const topic = await (await brokerOn(memoryStorage(), { cluster })).createTopic('orders');
  const handler = recordingHandler();
  const answer = createHttpExchangeHandler({ cluster, credentials: { a: 'secret' }, handler, copies: topic.copyStore });
  const fetch: typeof globalThis.fetch = (url, init) => answer(new Request(url, init));
  const peer = { url: 'http://peer.invalid', token };
  const remote = createHttpRemoteTopic({ cluster: name, topic: 'orders', peer, fetch });
  return { handler, remote, other: createHttpCluster({ name, ...peer, fetch }) };
}

it.each(['secret', 'token-for-north'])(
  'a cluster refuses requests for another cluster, with the token %s',
  async (token) => {
    const { handler, remote, other } = await reach('north', 'west', token);
    expect(await remote.open(SOURCE, 0, () => undefined)).toEqual({ type: 'unauthorized', reason: BOTH_NAMES });
    expect(await remote.watermark(SOURCE, 0)).toEqual({ type: 'unauthorized', reason: BOTH_NAMES });
    const reply = await other.channel?.('a').exchange('north', [requestFor('orders')], new AbortController().signal);
    expect(reply).toEqual({ type: 'failed', reason: BOTH_NAMES });
    expect(handler.calls).toEqual([]);
  },
);

it('the check of a supervisor names both clusters of a wrong URL', async () => {
  const broker = await brokerOn(memoryStorage(), { cluster: 'a' });
  await broker.createTopic('orders');
  const { other } = await reach('north', 'west');
  const supervisor = createSupervisor({ clusters: [broker, other] }, { topics: { orders: {} } });
  expect(inspect(await supervisor.check(), { depth: null })).toEqual(BOTH_NAMES);
  await supervisor.stop();
});

it.each(['東京', ' a&b=%\r\n'])('the cluster %j accepts the requests that name it', async (name) => {
  expect(await (await reach(name, name)).remote.watermark(SOURCE, 0)).toMatchObject({ type: 'known' });
});

it.each<[string, typeof fetch]>([
  ['an error of fetch', (_, init) => Promise.reject(new Error(JSON.stringify(init?.headers)))],
  ['a response', async (_, init) => new Response(new Headers(init?.headers).get('authorization'))],
])('a failure does not show the token that %s quotes', async (_, fetch) => {
  const peer = { url: 'http://peer.invalid', token: 'hunter' };
  const result = await createHttpRemoteTopic({ cluster: 'west', topic: 'orders', peer, fetch }).watermark(SOURCE, 0);
  expect(result).toEqual({ type: 'unavailable', reason: expect.not.stringContaining('hunter') });
});
