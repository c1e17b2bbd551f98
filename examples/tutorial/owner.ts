/** Keeps a cluster from starting on the rows of another cluster. Both would then get the messages in those rows a second time. */
import type { TopicWriter } from './topic.js';

/** Stores the name of the cluster at its first start, and throws if the rows belong to another cluster. */
export async function claimRows(writer: TopicWriter, cluster: string): Promise<void> {
  const owner = await writer.read<string>('cluster');
  if (owner === cluster) return;
  if (owner !== undefined) refuse(cluster, `they belong to ${owner}`);

  // Rows without a name can show it too, because no cluster sends to itself or gets copies from itself.
  const proof = (await writer.keys('segment/')).find((key) => peerOf(key) === cluster);
  if (proof !== undefined) refuse(cluster, `the row ${proof} shows that they belong to a peer of ${cluster}`);
  await writer.write('cluster', cluster);
}

/** The destination of a progress, or the source cluster in the producer key of a window. */
function peerOf(key: string): string | undefined {
  const progress = /^segment\/\d+\/progress\/(.+)$/.exec(key);
  const window = /^segment\/\d+\/window\/pulsar\.repl\.(.+)\.[\d@]+$/.exec(key);
  return (progress ?? window)?.[1];
}

function refuse(cluster: string, reason: string): never {
  const advice = `Start ${cluster} on its own rows or its own backup. If both are lost, make new rows from these with rebuild.ts.`;
  throw new Error(`${cluster} cannot start on these rows: ${reason}. ${advice}`);
}
