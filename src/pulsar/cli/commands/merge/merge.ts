/** The command `merge`. */

import type { Direction, Operator } from '../../operate/operator.js';
import type { MergeRequest } from '../../operator-requests.js';

/** How long the command waits for the result. A timeout does not cancel the merge request. */
const MERGE_MS = 60_000;

/** Asks the leader of every cluster to merge two segments, because a merge needs all clusters. Waits until all have merged. */
export async function merge(operator: Operator, directions: readonly Direction[]): Promise<'done'> {
  const { topic, segments } = operator.operation;
  if (directions.some(({ as }) => as !== undefined)) throw new Error('it is moved, and a move does not change layouts');
  const source = directions[0]?.from ?? '';
  const { active } = await operator.layout(source);
  const [left, right] = active.filter(({ segmentId }) => segments.includes(segmentId));
  if (left === undefined || right === undefined || left.range.end + 1 !== right.range.start) {
    const ids = active.map(({ segmentId }) => segmentId).join(', ');
    throw new Error(`${segments.join(' and ')} are not neighbours among the active segments of ${source}: ${ids}`);
  }
  const boundary = right.range.start;
  const members = [...new Set((operator.session.topics.get(topic) ?? []).flatMap(({ from, to }) => [from, to]))];
  const what = `segments ${segments.join(' and ')} of ${topic} on ${members.join(', ')}`;
  if (!operator.isDryRun) await mergeOn(operator, members, boundary);
  operator.log(`${operator.isDryRun ? 'would merge' : 'merged'} ${what}`);
  operator.output.add({ segments, boundary, clusters: members });
  return 'done';
}

async function mergeOn(operator: Operator, members: readonly string[], boundary: number): Promise<void> {
  const { topic } = operator.operation;
  const merge: MergeRequest = { topic, boundary };
  for (const name of members) await operator.cluster(name).state.ask({ merge }, operator.signal);
  const hasBoundary = async (name: string) =>
    (await operator.layout(name)).active.some(({ range }) => range.start === boundary);
  for (const name of members) {
    const isMerged = await operator.within(MERGE_MS, async () => !(await hasBoundary(name)));
    if (isMerged) continue;
    throw new Error(`the merge on ${name} is not done yet. To see why: ${operator.suggest(['status', topic])}`);
  }
}
