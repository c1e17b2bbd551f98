/** A caller may empty or change its list as soon as a published function has returned. */
import { batchExchanges, createLayoutController, createSupervisor, type PeerChannel } from 'isthmus';
import { createHttpPeerChannel } from 'isthmus/adapters/http';
import { memoryStorage } from 'isthmus/adapters/memory';
import { openBroker } from 'isthmus/adapters/storage';
import { expect, it, onTestFinished } from 'vitest';
import { answerRequests, type ExchangeRequest } from '../../src/core/convergence/index.js';
import { detached } from '../../src/platform/index.js';

const broker = (cluster = 'east', remotes: string[] = []) => openBroker(memoryStorage(), { cluster, remotes });
const requests = () => [{ topic: 't', state: {} } as ExchangeRequest];
const { signal } = new AbortController();

/** Calls a function, and empties the list before the result is there. */
function emptying<Item, Result>(list: Item[], call: (list: Item[]) => Result): Result {
  const result = call(list);
  list.length = 0;
  return result;
}

it('a producer stores the messages as they were at the call, although the caller reuses the list, a message and its properties', async () => {
  const topic = await (await broker()).createTopic('t');
  const producer = topic.producer('p');
  const property: [string, string] = ['n', ''];
  const message = { partitionKey: 'k', properties: [property], payload: Buffer.from('') };
  const sends = ['1', '2'].map((text) => {
    message.payload = Buffer.from(text);
    property[1] = text;
    return emptying([message], (list) => producer.send(list));
  });
  await Promise.all(sends);
  const consumer = await topic.subscribe('s');
  expect(await consumer.backlog()).toBe(2);
  const { messages } = await consumer.receive(signal);
  const seen = messages.map(({ payload, properties }) => `${Buffer.from(payload)} ${properties}`);
  expect(seen).toEqual(['1 n,1', '2 n,2']);
});

it('a topic on a storage gets the boundaries, cursors and copies of the call', async () => {
  const east = await broker();
  const topic = await emptying([100], (boundaries) => east.createTopic('t', { boundaries }));
  expect((await topic.loadLayout()).active).toHaveLength(2);
  const changes = new Map([[0, { session: 1, drained: false, skipped: [], checkpoints: new Map() }]]);
  const written = topic.cursors('west').write(changes);
  changes.clear();
  await written;
  expect([...(await topic.cursors('west').load()).keys()]).toEqual([0]);
  await emptying([new Uint8Array(1)], (entries) => topic.copyStore().store(0, entries, { producers: {} }));
  expect(await topic.source('west').lastPosition(0)).toEqual({ ledgerId: 0n, entryId: 0n });
});

it('an exchange of layouts has a result for each request of the call', async () => {
  const resultsOf = async (all: readonly ExchangeRequest[]) => all.map(({ topic }) => ({ topic }));
  const direct: PeerChannel = { exchange: async (_, all) => ({ type: 'answered', results: await resultsOf(all) }) };
  const peers = { west: { url: 'http://127.0.0.1', token: 'a-token-of-the-test' } };
  const fetch = async () => Response.json({ results: [{ topic: 't', error: { code: 'failed', message: 'm' } }] });
  for (const channel of [batchExchanges(direct), createHttpPeerChannel({ cluster: 'east', peers, fetch })]) {
    const reply = await emptying(requests(), (list) => channel.exchange('west', list, signal));
    expect(reply).toMatchObject({ type: 'answered', results: [{ topic: 't' }] });
  }
  expect(await emptying(requests(), (list) => answerRequests(list, resultsOf))).toEqual([{ topic: 't' }]);
});

it('a layout controller has the members with which it was created', async () => {
  const host = (await (await broker()).createTopic('t')).layoutHost();
  const channel: PeerChannel = { exchange: async () => ({ type: 'failed', reason: 'down' }) };
  const caps = { maxSegments: 4, maxEntryBucketsPerSegment: 4 };
  const controller = emptying(['west'], (members) =>
    createLayoutController({ host, channel }, { topic: 't', cluster: 'east', members, caps }),
  );
  onTestFinished(() => controller.stop());
  await controller.start();
  expect(controller.status()?.unheard).toEqual(['west']);
});

it('a supervisor replicates the directions with which it was created', async () => {
  const clusters = [await broker('east', ['west']), await broker('west')] as const;
  const [east, west] = [await clusters[0].createTopic('t'), await clusters[1].createTopic('t')];
  const supervisor = emptying([['east', 'west'] as const], (directions) =>
    createSupervisor({ clusters }, { topics: { t: { directions } } }),
  );
  onTestFinished(() => supervisor.stop());
  await east.producer('p').send([{ payload: Buffer.from('1') }]);
  supervisor.start();
  await supervisor.untilReplicated('t');
  expect(await (await west.subscribe('s')).backlog()).toBe(1);
});

it('`detached` copies lists, maps and plain objects at each depth, and shares buffers', () => {
  const [bytes, list] = [new Uint8Array(1), [1]];
  const copy = detached({ bytes, map: new Map([[0, [{ list }]]]) });
  list.length = 0;
  expect(copy.map.get(0)).toEqual([{ list: [1] }]);
  expect(copy.bytes).toBe(bytes);
});
