/** The leases by which the nodes of a cluster divide the topics of a ready store on PostgreSQL. */
import type { TopicShare } from 'isthmus/replication';
import { afterAll, expect, it } from 'vitest';
import { startPostgres } from '../../../../scripts/postgres/server.js';
import { numbered } from '../../../replication/ready-store/batches.js';
import { PATIENCE, writeTo } from '../../../replication/ready-store/cluster.js';
import { FAST, newName, processAt, storeAt } from './stage.js';

const server = await startPostgres(FAST);
afterAll(server.stop);

const TOPICS = numbered('topic', 300).sort();

async function startNode(url: string, name: string) {
  const process = await processAt(url, { node: name });
  const share = process.store.share?.() as TopicShare;
  await share.listTopics();
  return { ...process, name, share, topics: async () => (await share.listTopics()).toSorted() };
}

type Node = Awaited<ReturnType<typeof startNode>>;

async function threeNodes() {
  const url = await server.createDatabase(newName());
  const store = await storeAt(url);
  await Promise.all(TOPICS.map((topic) => writeTo(store, topic, 'batch')));
  return { url, a: await startNode(url, 'a'), b: await startNode(url, "b's"), c: await startNode(url, 'c') };
}

/** A topic in two shares appears twice. */
async function topicsOf(...nodes: readonly Node[]): Promise<string[]> {
  return (await Promise.all(nodes.map((node) => node.topics()))).flat().sort();
}

it('each topic is in exactly one share, the shares are similar, and each node names the owner', async () => {
  const { a, b, c } = await threeNodes();
  expect(await topicsOf(a, b, c)).toEqual(TOPICS);
  for (const owner of [a, b, c]) {
    const topics = await owner.topics();
    expect(topics.length).toBeGreaterThan(50);
    for (const { share } of [a, b, c]) expect(await share.ownerOf(topics[0] ?? '')).toBe(owner.name);
  }
});

it('a node that joins takes a share, and no topic moves between the other nodes', async () => {
  const { url, a, b, c } = await threeNodes();
  const before = await a.topics();
  const d = await startNode(url, 'd');
  expect(await topicsOf(a, b, c, d)).toEqual(TOPICS);
  expect(await d.topics()).not.toEqual([]);
  expect(before).toEqual(expect.arrayContaining(await a.topics()));
});

it('a node that leaves, or that closes its store, hands its topics over at once', async () => {
  const { a, b, c } = await threeNodes();
  await c.share.leave();
  expect(await topicsOf(a, b)).toEqual(TOPICS);
  await b.end();
  expect(await a.topics()).toEqual(TOPICS);
});

it('the topics of a dead node move, and a live node keeps its lease without a call', async () => {
  const { a, b, c } = await threeNodes();
  const [ofB = ''] = await b.topics();
  const [ofC = ''] = await c.topics();
  await c.pool.end();
  await expect.poll(() => a.share.ownerOf(ofC), PATIENCE).not.toBe(c.name);
  expect(await a.share.ownerOf(ofB)).toBe(b.name);
  expect(await topicsOf(a, b)).toEqual(TOPICS);
});
