/** Keeps a cluster from starting on the rows of another cluster. Both would then get the messages in those rows a second time. */
import type { TopicWriter } from './topic.js';

/** Stores the name of the cluster at its first start, and throws if the rows belong to another cluster. */
export async function claimRows(writer: TopicWriter): Promise<void> {
  const { cluster } = writer;
  const owner = await writer.read<string>('cluster');
  if (owner === cluster) return;
  if (owner !== undefined) refuse(cluster, `they belong to ${owner}`);
  await checkRowsWithoutName(writer, cluster);
  await writer.write('cluster', cluster);
}

/** Such rows show their owner by their producer keys: a progress has a key of the owner, and a window has a key of a peer. */
async function checkRowsWithoutName(writer: TopicWriter, cluster: string): Promise<void> {
  const owners = new Set<string>();
  const peers = new Set<string>();
  for (const key of await writer.keys('segment/')) {
    const [, , kind] = key.split('/');
    const producer = kind === 'progress' ? (await writer.read<{ producer?: string }>(key))?.producer : key;
    const name = producer?.match(/pulsar\.repl\.(.+)\.[\d@]+$/)?.[1];
    if (name !== undefined) (kind === 'progress' ? owners : peers).add(name);
  }
  if (owners.has(cluster)) return;
  if (owners.size > 0) refuse(cluster, `they belong to ${[...owners].join(' or ')}`);
  if (peers.has(cluster)) refuse(cluster, `they have copies from ${cluster}, so they belong to a peer`);
}

function refuse(cluster: string, reason: string): never {
  const advice = `Start ${cluster} on its own rows or its own backup. If both are lost, make new rows from these with rebuild.ts.`;
  throw new Error(`${cluster} cannot start on these rows: ${reason}. ${advice}`);
}
