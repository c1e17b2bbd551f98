import { orUndefined, RETRY, retry } from '../../../../platform/index.js';
import { coverOf } from '../../../../supervisor/core/selection/index.js';
import { briefOf } from '../../brief.js';
import { isByPattern } from '../../classic-subscriptions.js';
import { type Config, clustersOf, followsPolicies, settingsFor } from '../../config/index.js';
import type { ConfiguredCluster } from '../../configured-cluster.js';
import type { Invocation } from '../../invocation.js';
import { type Job, type Report, runJobs } from '../../jobs.js';
import { plural } from '../../status/index.js';
import { leftBehind } from '../../subscription-cover.js';
import { findJobs, type Move } from '../../subscription-jobs.js';
import { applicationLines } from './applications.js';
import { areApplication } from './early-consumers.js';
import { declareOnly, replaceLost, switchConsumers } from './switch.js';
import { switchBrief } from './switch-brief.js';
import { switchClassic } from './switch-classic.js';

export async function switchCommand(
  invocation: Invocation,
  config: Config,
  clusters: ReadonlyMap<string, ConfiguredCluster>,
): Promise<number> {
  const { lost, to = '', force, 'dry-run': isDryRun } = invocation.call;
  const found = await findJobs({ invocation, config, clusters }, { classic: switchClassic, scalable: moveOne });
  if (found === undefined) return 1;
  const { batch, move, covers, isAllClassic, reaching } = found;
  const isForecast = isDryRun && isAllClassic;
  const code = await runJobs(
    {
      ...batch,
      destroys: force && lost === undefined ? 'notDelivered' : undefined,
      totals: {
        ...(isForecast ? {} : { repeats: (sum: number) => `up to ${plural(sum, 'message')} repeated on ${to}` }),
        missing: (sum) => `a failover now would miss ${plural(sum, 'message')}`,
        repeated: (sum) => `repeat ${plural(sum, 'message')}`,
        skipped: (sum) => `skip ${plural(sum, 'message')}`,
        ...(force ? { notDelivered: (sum: number) => `${plural(sum, 'message')} not delivered there` } : {}),
      },
      brief: briefOf(batch.jobs.length, invocation.print, switchBrief(to, isDryRun)),
      ifNoneApplies: `no subscription can continue on ${to}`,
      async close(results) {
        const { leftOut = [], notes = [] } = await leftBehind(move, covers);
        const starts = isDryRun && lost === undefined ? await applicationLines(move, covers, results) : [];
        return { leftOut, notes: [...starts, ...notes] };
      },
    },
    invocation,
  );
  if (code !== 0) await reaching;
  return code;
}

async function moveOne(move: Move, topic: string, subscription: string, report: Report): ReturnType<Job['run']> {
  const { config, clusters, source, destination } = move;
  const { lost, force: isForced } = move.invocation.call;
  const { isDryRun, log, progress, confirm } = report;
  const hasConsumers = ({ name, admin }: ConfiguredCluster) =>
    retry(
      async () => {
        const found = await admin.subscriptions(topic);
        // The switch itself reports a missing topic.
        if (found.type === 'notFound') return false;
        if (found.type !== 'ok') throw new Error(`${name}: ${found.reason}`);
        return (found.value.get(subscription)?.consumers ?? 0) > 0;
      },
      lost === undefined ? { ...RETRY.moment, forMs: 1_000 } : RETRY.moment,
    );
  const { subscriptionPrefix } = config;
  const options = { topic, subscription, subscriptionPrefix, to: destination, isDryRun, log, progress, confirm };
  if (lost !== undefined) {
    const others = [...clustersOf(config, topic)].filter((name) => name !== lost && name !== destination.name);
    const isRunning = await hasConsumers(destination);
    const confirmApplication = () => areApplication(move, `${subscription} of ${topic}`, report);
    report.add(await replaceLost({ ...options, lost, others, isRunning, confirmApplication }));
    return 'done';
  }
  const { startAt, directions, active } = settingsFor(config, topic);
  const readMoved = async () => (await hasConsumers(destination)) && !(await hasConsumers(source));
  // The refusal below needs no cluster, so a failed read must not hide it.
  const hasMoved = await (startAt === 'latest' && !isForced ? orUndefined(readMoved) : readMoved());
  const isFollowed = coverOf(settingsFor(config, topic).subscriptions, subscription) === 'listed';
  if (hasMoved && isFollowed && (await declareOnly({ ...options, from: source }))) return 'done';
  if (move.isMany && hasMoved) {
    log(`${subscription} of ${topic} has consumers on ${destination.name} already, and stays as it is`);
    return 'unchanged';
  }
  if (startAt === 'latest') {
    // Old messages may exist only on the destination. The switch would acknowledge them unread.
    const reason = `${source.name} may lack old messages of ${destination.name}, because the topic is replicated with startAt: latest`;
    const loss = `${reason}. Consumers would never get them on ${destination.name}`;
    if (!isForced) throw new Error(`${loss}. To continue without them, add --force`);
    if (isDryRun) log(loss);
  }
  // Contact only the clusters of this topic, so that an outage of another one cannot fail the command.
  const names = new Set([source.name, destination.name, ...clustersOf(config, topic)]);
  const facts = await switchConsumers({
    ...options,
    from: source,
    clusters: [...clusters.values()].filter(({ name }) => names.has(name)),
    directions: followsPolicies(config) ? undefined : directions,
    isForced,
    active,
    isByPattern: isByPattern(move, topic, subscription, false),
  });
  report.add(startAt === 'latest' ? { ...facts, notDelivered: null } : facts);
  return 'done';
}
