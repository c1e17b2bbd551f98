/** Says in a dry run whether applications can start on the standby. A difference may be intended, so it does not fail the command. */
import { standbyRefusals } from '../../../adapters/pulsar/cluster/index.js';
import { topicsText } from '../../../core/health/index.js';
import { messageOf } from '../../../modules/errors.js';
import { ConcurrencyLimit, getOrCreate } from '../../../platform/index.js';
import type { ClassicMove } from '../../classic-subscriptions.js';
import type { Result } from '../../jobs.js';
import type { Cover } from '../../subscription-cover.js';

const AT_ONCE = 8;

/** One line for each cause. Leaves out the topics on which no subscription could switch. */
export async function applicationLines(
  { source: active, destination: standby }: ClassicMove,
  covers: readonly Cover[],
  results: readonly Result[],
): Promise<readonly string[]> {
  const compared = new Set(results.flatMap(({ job, failure }) => (failure === undefined ? job.topic : [])));
  const [refused, doubted] = [new Map<string, string[]>(), new Map<string, string[]>()];
  const differing = new Map<string, string[]>();
  const turns = new ConcurrencyLimit(AT_ONCE);
  const look = async (cover: Cover) => {
    const {
      refusals,
      differences = [],
      doubts,
    } = await standbyRefusals({ active, standby }, cover).catch((error: unknown) => ({
      refusals: [],
      differences: [],
      doubts: [messageOf(error)],
    }));
    for (const text of refusals) getOrCreate(refused, text, () => []).push(cover.topic);
    for (const text of differences) getOrCreate(differing, text, () => []).push(cover.topic);
    for (const text of doubts) getOrCreate(doubted, text, () => []).push(cover.topic);
  };
  await Promise.all(covers.filter(({ topic }) => compared.has(topic)).map((cover) => turns.run(() => look(cover))));
  const linesOf = (start: string, found: ReadonlyMap<string, readonly string[]>) =>
    Array.from(found, ([text, topics]) => `${start} of ${topicsText(topics)}: ${text}`).sort();
  const lines = [
    ...linesOf(`${standby.name} can refuse the applications`, refused),
    ...linesOf(`${standby.name} differs for the applications`, differing),
    ...linesOf('not checked for the applications', doubted),
  ];
  if (lines.length > 0 || compared.size === 0) return lines;
  const where = compared.size < new Set(results.map(({ job }) => job.topic)).size ? ` for ${topicsText(compared)}` : '';
  return [
    `the compared permissions, limits, schemas, transactions and delayed delivery show no obstacle on ${standby.name}${where}`,
  ];
}
