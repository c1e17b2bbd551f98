/** The planned switch for a topic that the brokers replicate themselves, and what a failover would do now. */
import { IsthmusError } from '../../core/errors.js';
import { compareBacklogs, openRuns } from '../../core/subscriptions/index.js';
import { allEnded, ConcurrencyLimit } from '../../platform/index.js';
import type { Clock, TwinTopic } from '../../ports/index.js';
import { eachOnce, withAttempts } from './attempts.js';
import type { SwitchResult } from './switch.js';
import { type Shown, sideOf, sumOf, TwinDirection } from './twin-direction.js';
import { runReadings, type TwinPair } from './twin-reads.js';

export interface TwinSwitchOptions extends TwinPair {
  /** The other clusters. */
  readonly others: readonly TwinTopic[];
  readonly subscription: string;
  /** If true, nothing is changed, nothing is awaited, and consumers may run. */
  readonly isDryRun: boolean;
  readonly isForced: boolean;
  /** See `SubscriptionCluster.storedRanges`. */
  readonly storedRanges: number;
  readonly onWaiting: (reason: string) => void;
  readonly clock: Clock;
}

export interface TwinSwitchResult extends SwitchResult {
  /** The messages that consumers would lack or get again if they had continued on `to` without the switch. */
  readonly failover: { readonly missing: number; readonly repeated: number; readonly skipped: number };
  readonly lacksPositions: boolean;
}

const POLL_MS = 200;
const QUIET_MS = 2_000;
const PARTITIONS_AT_ONCE = 16;

export function switchTwins(options: TwinSwitchOptions): Promise<TwinSwitchResult> {
  const onWaiting = eachOnce(options.onWaiting);
  return withAttempts(() => attempt({ ...options, onWaiting }), options, onWaiting);
}

async function attempt(options: TwinSwitchOptions): Promise<TwinSwitchResult> {
  const { isDryRun, isForced, storedRanges } = options;
  const turns = new ConcurrencyLimit(PARTITIONS_AT_ONCE);
  const direction = new TwinDirection(options, turns);
  const shown = await look(options);
  const differences = await compare(options, shown, turns);
  const planned = await direction.plan([shown]);
  const [missing, skipped] = [sumOf(differences, 'missing'), sumOf(differences, 'skipped')];
  const isApplied = !isDryRun && (missing + skipped === 0 || isForced);
  if (isApplied) await direction.apply(planned, 'stored');
  // The source can delete consumed entries while they are read. The next plan knows that.
  const rest = isApplied ? await direction.plan([shown]) : [];
  await direction.apply(rest, 'stored');
  const all = [...planned, ...rest];
  const [messages, unproven] = [sumOf(all, 'messages'), sumOf(isApplied ? rest : planned, 'unproven')];
  const unstoredRanges = Math.max(...all.map(({ ranges }) => ranges)) - storedRanges;
  return {
    ...{ isApplied, acknowledged: sumOf(all, 'entries'), divided: 0, unproven, notDelivered: missing + skipped },
    remaining: Math.max(0, sumOf(differences, 'open') - messages),
    ...(unstoredRanges > 0 && { unstoredRanges }),
    failover: { missing, repeated: messages + unproven, skipped },
    lacksPositions: all.some(({ lacksPositions }) => lacksPositions),
  };
}

/** Refuses a subscription that cannot be switched now. */
async function look({ from, to, subscription: name, isDryRun }: TwinSwitchOptions) {
  const shown = [from, to].map(async (topic) => {
    const { cluster } = topic;
    const all = await topic.subscriptions();
    if (all === undefined) throw new IsthmusError('invalidOperation', `${cluster} does not have the topic`);
    if (all.get(name)?.hasConsumers && !isDryRun)
      throw new IsthmusError('invalidOperation', `applications consume ${name} on ${cluster}. Stop them first`);
    return all;
  });
  const [sources, destinations] = await allEnded(shown);
  const source = sources?.get(name);
  if (source !== undefined) return { name, source, destination: destinations?.get(name) };
  const names = [...(sources?.keys() ?? [])].sort().join(', ') || 'none';
  throw new IsthmusError('invalidOperation', `${from.cluster} has no subscription ${name}. It has ${names}`);
}

/** Waits until the replicator has passed the entries that a cluster has now. The comparison shows whether they have arrived. */
async function untilReplicated(source: TwinTopic, { to, clock, signal, onWaiting }: TwinSwitchOptions): Promise<void> {
  if ((await source.subscriptions()) === undefined) return;
  const [first, sinceMs] = [await source.partitions(), clock.now()];
  for (let now = first; ; now = await source.partitions()) {
    const late = [...first].filter(([partition, { ledgers, replicated }]) => {
      const passed = now.get(partition)?.replicated.get(to.cluster) ?? [];
      return replicated.has(to.cluster) && openRuns(passed, ledgers).length > 0;
    });
    if (late.length === 0) return;
    if (clock.now() - sinceMs >= QUIET_MS)
      onWaiting(`waiting until Pulsar has replicated all messages of ${source.cluster} to ${to.cluster}`);
    await clock.sleep(POLL_MS, signal);
  }
}

async function compare(pair: TwinSwitchOptions, { name, source }: Shown, turns: ConcurrencyLimit) {
  const { from, to, others, isDryRun } = pair;
  // In this order, an acknowledgement that follows meanwhile does not look skipped, and a message on its way does not look missing.
  const [earlier, sources] = [await to.partitions(), await from.partitions()];
  if (!isDryRun) await allEnded([from, ...others].map((source) => untilReplicated(source, pair)));
  const later = await to.partitions();
  const compared = Array.from(source.marks.keys(), async (partition) => {
    if (!sources.has(partition)) throw new Error(`${from.cluster} does not report partition ${partition} now`);
    const there = { ...sideOf(to.cluster, name, earlier.get(partition)), ledgers: later.get(partition)?.ledgers ?? [] };
    const reading = compareBacklogs(sideOf(from.cluster, name, sources.get(partition)), there);
    return turns.run(() => runReadings(pair, partition, [reading]));
  });
  return (await allEnded(compared)).flat();
}
