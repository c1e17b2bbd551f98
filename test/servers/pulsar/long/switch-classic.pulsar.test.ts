/** Positions follow from Pulsar 4.0.8 to 5.0.1 on topics with transactions, chunks and new partitions. Java clients judge that. */

import { afterAll, beforeAll, expect, it } from 'vitest';
import type { Broker, Brokers } from '../../../../scripts/real-brokers/brokers.js';
import { replicatedNamespace, startReplicating } from '../../../../scripts/real-brokers/replicating.js';
import { ReplicatorProcess } from '../../../../scripts/real-brokers/replicator.js';
import { judgeBystanders } from '../bystanders.js';
import { type Application, Judge } from '../judge/index.js';
import { waitFor } from '../scenario.js';

const NAMESPACE = 'geo/shop';
const TOPICS = { source: 0, standby: 0, chunks: 0, growing: 1 };
type Topic = keyof typeof TOPICS;

const judge = new Judge();
let brokers: Brokers;
let program: ReplicatorProcess;
let east: Application;
let west: Application;

beforeAll(async () => {
  brokers = await startReplicating({ transactions: true });
  const both = brokers.all as [Broker, Broker];
  await replicatedNamespace(both, NAMESPACE, { retains: true });
  east = judge.application('java', { cluster: both[0], namespace: NAMESPACE });
  west = judge.application('java', { cluster: both[1], namespace: NAMESPACE });
  const leaves = [];
  for (const [topic, partitions] of Object.entries(TOPICS)) {
    await east.create(topic, partitions);
    leaves.push(await east.listen(topic, 'billing', { type: 'Shared' }));
  }
  const more = { classicTopics: { [`${NAMESPACE}/*`]: { subscriptions: ['billing'] } } };
  program = await ReplicatorProcess.start({ clusters: both, more });
  for (const topic of Object.keys(TOPICS))
    await waitFor(`${topic} is followed`, async () => (await lineOf(topic))?.repeats === 0);
  // East stays the source, because it has had consumers last.
  await Promise.all(leaves.map((leave) => leave()));
}, 600_000);

afterAll(async () => {
  await Promise.all([program?.stop(), judge.close()]);
  if (brokers) await judgeBystanders(brokers.all).finally(brokers.stop);
});

async function lineOf(topic: string) {
  return (await program.status()).topics.find((one) => one.topic === `${NAMESPACE}/${topic}`)?.subscriptions[0];
}

const texts = (...values: string[]) => values.map((value) => ({ value }));

/** Waits until the standby has this many entries, and its subscription has this backlog. */
function untilBacklog(topic: Topic, entries: number, backlog: number): Promise<unknown> {
  return waitFor(`${topic} has a backlog of ${backlog} on west`, async () => {
    const { msgInCounter, subscriptions } = (await west.admin(
      'GET',
      topic,
      TOPICS[topic] ? 'partitioned-stats' : 'stats',
    )) as {
      readonly msgInCounter: number;
      readonly subscriptions: Record<string, { readonly msgBacklog: number }>;
    };
    return msgInCounter >= entries && subscriptions.billing?.msgBacklog === backlog;
  });
}

async function failOver(topic: Topic, atLeast: number): Promise<readonly string[]> {
  const seen = await west.consume(topic, 'billing', { atLeast, type: 'Shared' });
  return seen.map(({ value }) => String(value).replace(/\|.*/, ''));
}

it.concurrent('transactions on the source delay nothing, and an acknowledgement follows only after its commit', async () => {
  await east.send('source', texts('aborted'), { transaction: 'aborted' });
  await east.end('aborted', 'abort');
  await east.send('source', texts('a', 'b', 'c', 'd'));
  await east.send('source', texts('late'), { transaction: 'open' });
  const consume = (text: string, transaction?: string) =>
    east.consume('source', 'billing', {
      type: 'Shared',
      atLeast: 1,
      acknowledges: [text],
      ...(transaction && { transaction }),
    });
  await consume('a', 'committed');
  await consume('b', 'taken back');
  await consume('c');
  await untilBacklog('source', 4, 3);
  await east.end('committed', 'commit');
  await east.end('taken back', 'abort');
  await untilBacklog('source', 4, 2);
  await consume('b');
  await consume('d');
  // The first open message of the source is now the one of the open transaction.
  await untilBacklog('source', 4, 0);
  await waitFor('the next round has ended', async () => (await lineOf('source'))?.repeats === 0);
  expect(await lineOf('source')).toMatchObject({ from: 'east' });
  expect((await lineOf('source'))?.failure).toBeUndefined();
  await east.end('open', 'commit');
  expect(await failOver('source', 1)).toEqual(['late']);
});

it.concurrent('an open transaction on the standby holds back only the later messages, and the status says so', async () => {
  await west.send('standby', texts('aborted'), { transaction: 'aborted there' });
  await west.end('aborted there', 'abort');
  await east.send('standby', texts('before'));
  await west.replay('standby', { atLeast: 1 });
  await west.send('standby', texts('late'), { transaction: 'open there' });
  await east.send('standby', texts('after'));
  await east.consume('standby', 'billing', { type: 'Shared', atLeast: 2 });
  await untilBacklog('standby', 4, 2);
  const failure = 'an open transaction on west holds the later messages back';
  await waitFor('the status names the transaction', async () => (await lineOf('standby'))?.failure === failure);
  await west.end('open there', 'commit');
  await untilBacklog('standby', 4, 1);
  expect(await failOver('standby', 1)).toEqual(['late']);
});

it.concurrent('all chunks of a consumed message are acknowledged, and an open one comes whole', async () => {
  const large = ['done', 'open', 'last'].map((value) => ({ value, bytes: 250_000 }));
  await east.send('chunks', large, { chunkBytes: 100_000 });
  await east.consume('chunks', 'billing', { type: 'Shared', atLeast: 3, acknowledges: ['done', 'last'] });
  await untilBacklog('chunks', 9, 3);
  expect(await failOver('chunks', 1)).toEqual(['open']);
});

it.concurrent('partitions that are added while the program runs follow too', async () => {
  await east.admin('POST', 'growing', 'partitions', 3);
  const all = Array.from({ length: 12 }, (_, i) => ({ value: `m${i}`, key: `k${i}` }));
  await east.send('growing', all);
  const acknowledges = all.slice(1).map(({ value }) => value);
  const seen = await east.consume('growing', 'billing', { type: 'Shared', atLeast: 12, acknowledges });
  expect(new Set(seen.map(({ partition }) => partition)).size).toBe(3);
  await untilBacklog('growing', 12, 1);
  expect(await failOver('growing', 1)).toEqual(['m0']);
});
