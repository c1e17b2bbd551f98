/** The planned switch for a topic that the brokers replicate themselves, and what a failover would do now. */
import { isAfter } from '../../../core/entry/index.js';
import { IsthmusError } from '../../../core/errors.js';
import { compareBacklogs, grantOf, hasConsumers, latestOf, openRuns } from '../../../core/subscriptions/index.js';
import { allEnded, ConcurrencyLimit } from '../../../platform/index.js';
import type { Clock, FollowedTopic } from '../../../ports/index.js';
import { eachOnce, withAttempts } from '../attempts.js';
import type { SwitchResult } from '../switch/switch.js';
import { ClusterView, type Partitions, sideOf } from './cluster-view.js';
import { StandbyDirection, sumOf } from './direction.js';
import { createMissing, storeRoles } from './mirrors.js';
import { runReadings } from './reads.js';
import { ROUND_MS } from './rounds.js';

export interface ClassicSwitchOptions {
  readonly from: FollowedTopic;
  readonly to: FollowedTopic;
  /** The other clusters. */
  readonly others: readonly FollowedTopic[];
  readonly subscription: string;
  /** The setting `active`. A switch stores it as applied, so that a follower which starts later does not undo the switch. */
  readonly active?: string | undefined;
  /** If true, nothing is changed, and consumers may run. */
  readonly isDryRun: boolean;
  readonly isForced: boolean;
  /** Asks whether this many messages may be acknowledged without evidence that consumers have processed them. */
  readonly confirm: (messages: number) => Promise<boolean>;
  /** See `SubscriptionCluster.storedRanges`. */
  readonly storedRanges: number;
  readonly onWaiting: (reason: string) => void;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

export interface ClassicSwitchResult extends SwitchResult {
  /** The messages that consumers would lack or get again if they had continued on `to` without the switch. */
  readonly failover: { readonly missing: number; readonly repeated: number; readonly skipped: number };
  /** The missing and skipped messages, without those that have arrived while a dry run waited for the replicators. */
  readonly lost: number;
  /** The messages that need a confirmation. */
  readonly withoutEvidence: number;
  readonly lacksPositions: boolean;
}

const POLL_MS = 200;
/** How long a dry run waits for missing messages, to tell those on their way from the others. */
const ARRIVAL_MS = 5_000;
const QUIET_MS = 2_000;
/** A round of the follower, and the time that it takes. */
const FOLLOWER_MS = ROUND_MS + 1_500;
const PARTITIONS_AT_ONCE = 16;

/** Carries the acknowledgements, makes `to` the active cluster, and `from` its mirror. */
export function switchClassic(options: ClassicSwitchOptions): Promise<ClassicSwitchResult> {
  let hasBegun = false;
  return attempts(options, async (one) => {
    const result = await one.switch(() => {
      hasBegun = true;
    });
    if (result.isApplied || !hasBegun) return result;
    const what = `the switch was interrupted after it had begun to acknowledge on ${options.to.cluster}, and the backlogs have changed since`;
    throw new IsthmusError('invalidOperation', `${what}. Run it again`);
  });
}

/**
 * For consumers that already run on `to`: makes `from` their mirror, if that is confirmed. Returns the messages that this has
 * acknowledged there; undefined if nothing was changed.
 */
export function declareStandby(options: ClassicSwitchOptions): Promise<number | undefined> {
  return attempts(options, (one) => one.declare());
}

function attempts<T>(options: ClassicSwitchOptions, run: (attempt: Attempt) => Promise<T>): Promise<T> {
  const onWaiting = eachOnce(options.onWaiting);
  let confirmed = -1;
  const confirm = async (messages: number) => {
    if (messages > confirmed && (await options.confirm(messages))) confirmed = messages;
    return messages <= confirmed;
  };
  return withAttempts(() => run(new Attempt({ ...options, onWaiting, confirm })), options, onWaiting);
}

class Attempt {
  private readonly from: ClusterView;
  private readonly to: ClusterView;
  private readonly others: readonly ClusterView[];
  private readonly name: string;
  private readonly reading: StandbyDirection['options'];

  constructor(private readonly options: ClassicSwitchOptions) {
    const { subscription, signal, clock } = options;
    this.name = subscription;
    this.reading = { signal, turns: new ConcurrencyLimit(PARTITIONS_AT_ONCE) };
    const viewOf = (topic: FollowedTopic) =>
      new ClusterView(topic, { ...this.reading, clock, subscriptions: [subscription] });
    this.from = viewOf(options.from);
    this.to = viewOf(options.to);
    this.others = options.others.map(viewOf);
  }

  async switch(onBegun: () => void): Promise<ClassicSwitchResult> {
    const { from, to, name } = this;
    const { isDryRun, isForced, storedRanges, confirm } = this.options;
    const partitions = await this.refuseRunning();
    if (!isDryRun) await this.letFollowerFinish();
    const { differences, stillMissing } = await this.compare(partitions);
    const missing = sumOf(differences, 'missing');
    const skipped = sumOf(differences, 'skipped');
    const direction = new StandbyDirection(from, to, this.reading);
    const snapshot = await this.survey(direction);
    const withoutEvidence = sumOf(direction.plan(name, this.grant(direction, false)), 'doubted');
    const isPossible = !isDryRun && (missing + skipped === 0 || isForced);
    const isApplied = isPossible && (withoutEvidence === 0 || (await confirm(withoutEvidence)));
    const plans = direction.plan(name, this.grant(direction, withoutEvidence > 0));
    if (isApplied) {
      // The question can have taken any time.
      if (withoutEvidence > 0) await this.refuseRunning();
      onBegun();
      if (await createMissing(direction, name, this.next(from), snapshot, 'earliest')) await to.look();
      await to.acknowledge(plans, 'stored');
      await direction.storeMarks(name, plans, ['forgotten']);
      // A mirror would lose the messages that a forced switch leaves behind.
      await this.changeRoles(skipped + missing > 0 ? 'own' : 'declared');
    }
    const messages = sumOf(plans, 'messages');
    const unproven = sumOf(plans, 'unproven');
    const unstoredRanges = Math.max(...plans.map(({ ranges }) => ranges)) - storedRanges;
    return {
      ...{ isApplied, acknowledged: sumOf(plans, 'entries'), divided: 0, unproven, notDelivered: missing + skipped },
      remaining: Math.max(0, sumOf(differences, 'open') - messages),
      ...(unstoredRanges > 0 && { unstoredRanges }),
      failover: { missing, repeated: messages + unproven, skipped },
      lost: stillMissing + skipped,
      withoutEvidence,
      lacksPositions: plans.some(({ lacksPositions }) => lacksPositions),
    };
  }

  async declare(): Promise<number | undefined> {
    const { from, to, name } = this;
    await allEnded([from.look(), to.look()]);
    // A consumer that only looks must not turn the application's cluster into a standby.
    const isActive = to.of(name).isAcknowledging || this.latest?.active === to.cluster;
    if (!isActive || !from.of(name).exists || from.of(name).hasConsumers) return undefined;
    const direction = new StandbyDirection(to, from, this.reading);
    await this.survey(direction);
    const grant = this.grant(direction, false);
    if (grant === 'everything' || !(await this.options.confirm(sumOf(direction.plan(name, grant), 'doubted'))))
      return undefined;
    const plans = direction.plan(name, this.grant(direction, true));
    await from.acknowledge(plans, 'stored');
    await this.changeRoles('declared');
    return sumOf(plans, 'messages');
  }

  /** A running follower has evidence for the last acknowledgements, and this command has none. Waiting saves the question. */
  private async letFollowerFinish(): Promise<void> {
    await this.to.look();
    const { role } = this.to.of(this.name);
    if (role?.active === this.from.cluster && role.mirror === undefined)
      await this.options.clock.sleep(FOLLOWER_MS, this.options.signal);
  }

  private get latest() {
    return latestOf([this.from, this.to, ...this.others].map((view) => view.of(this.name).role));
  }

  private next({ cluster }: ClusterView) {
    return {
      active: cluster,
      term: (this.latest?.term ?? 0) + 1,
      setting: this.options.active ?? this.latest?.setting,
    };
  }

  private grant({ from, to }: StandbyDirection, isConfirmed: boolean) {
    const { exists, mirror } = to.of(this.name);
    // A new subscription can replace that of the application. So without roles, only a trace of consumers makes the source active.
    const used = from.of(this.name).hadApplication ? from.cluster : undefined;
    const active = this.latest?.active ?? this.options.active ?? used;
    return grantOf({ isMirror: !exists || mirror === 'mirror', isFromActive: active === from.cluster, isConfirmed });
  }

  private async survey(direction: StandbyDirection) {
    const isCounted = (view: ClusterView) => view === direction.from && this.grant(direction, false) === 'processed';
    const refresh = (view: ClusterView) =>
      view.refresh(() => ({
        isCounted: isCounted(view),
        hasOtherWriter: false,
        isUndecided: false,
        wasSynced: this.latest !== undefined,
      }));
    // A third cluster that does not answer only leaves the messages of its producers unproven.
    if (!this.options.isDryRun) await Promise.allSettled(this.others.map(refresh));
    await direction.survey([this.name], await direction.snapshot(refresh, this.others));
    // The source can delete consumed entries while they are read. The second survey knows that.
    const snapshot = await direction.snapshot(refresh, this.others);
    await direction.survey([this.name], snapshot);
    return snapshot;
  }

  /** The mirror comes first. Otherwise a follower could take its last acknowledgements for consumers that have come back. */
  private async changeRoles(left: 'declared' | 'own'): Promise<void> {
    const { from, to, name } = this;
    const activation = this.next(to);
    await storeRoles(from, name, () => from.of(name).rolesFor(activation, left));
    await storeRoles(to, name, () => to.of(name).rolesFor(activation, 'own'), from);
  }

  /** Refuses a subscription that cannot be switched now. Returns its partitions on the source. */
  private async refuseRunning(): Promise<readonly number[]> {
    const { from, to, subscription: name, isDryRun } = this.options;
    const shown = [from, to].map(async (topic) => {
      const { cluster } = topic;
      const all = await topic.subscriptions();
      if (all === undefined) throw new IsthmusError('invalidOperation', `${cluster} does not have the topic`);
      if (hasConsumers(all.get(name)) && !isDryRun)
        throw new IsthmusError('invalidOperation', `applications consume ${name} on ${cluster}. Stop them first`);
      return all;
    });
    const [sources] = await allEnded(shown);
    const source = sources?.get(name);
    if (source !== undefined) return [...source.keys()];
    const names = [...(sources?.keys() ?? [])].sort().join(', ') || 'none';
    throw new IsthmusError('invalidOperation', `${from.cluster} has no subscription ${name}. It has ${names}`);
  }

  private async compare(partitions: readonly number[]) {
    const { from, to, others, isDryRun } = this.options;
    // In this order, an acknowledgement that follows meanwhile does not look skipped, and a message on its way does not look missing.
    const earlier = await to.partitions();
    const sources = await from.partitions();
    if (!isDryRun) await allEnded([from, ...others].map((source) => untilReplicated(source, this.options)));
    const later = await to.partitions();
    const differences = await this.compareBacklogs(partitions, { earlier, sources, later });
    const missing = sumOf(differences, 'missing');
    if (!isDryRun || missing === 0) return { differences, stillMissing: missing };
    await Promise.allSettled([from, ...others].map((source) => untilReplicated(source, this.options)));
    const latest = await to.partitions();
    const hasGrown = [...latest].some(([id, { ledgers }]) => isAfter(ledgers.at(-1), later.get(id)?.ledgers.at(-1)));
    const again = hasGrown ? await this.compareBacklogs(partitions, { earlier, sources, later: latest }) : differences;
    return { differences, stillMissing: Math.min(missing, sumOf(again, 'missing')) };
  }

  /** `earlier` and `later` are readings of the destination. */
  private async compareBacklogs(
    partitions: readonly number[],
    { earlier, sources, later }: Readonly<Record<'earlier' | 'sources' | 'later', Partitions>>,
  ) {
    const { from, to, subscription: name } = this.options;
    const compared = partitions.map(async (partition) => {
      if (!sources.has(partition)) throw new Error(`${from.cluster} does not report partition ${partition} now`);
      const there = {
        ...sideOf(to.cluster, name, earlier.get(partition)),
        ledgers: later.get(partition)?.ledgers ?? [],
      };
      const reading = compareBacklogs(sideOf(from.cluster, name, sources.get(partition)), there);
      return this.reading.turns.run(() => runReadings([from, to], partition, [reading], this.reading));
    });
    return (await allEnded(compared)).flat();
  }
}

/** Waits until the replicator has passed the entries that a cluster has now. The comparison shows whether they have arrived. */
async function untilReplicated(
  source: FollowedTopic,
  { to, clock, signal, onWaiting, isDryRun }: ClassicSwitchOptions,
): Promise<void> {
  if ((await source.subscriptions()) === undefined) return;
  const first = await source.partitions();
  const sinceMs = clock.now();
  for (let now = first; ; now = await source.partitions()) {
    const late = [...first].filter(([partition, { ledgers, replicated }]) => {
      const passed = now.get(partition)?.replicated.get(to.cluster) ?? [];
      return replicated.has(to.cluster) && openRuns(passed, ledgers).length > 0;
    });
    if (late.length === 0 || (isDryRun && clock.now() - sinceMs >= ARRIVAL_MS)) return;
    if (!isDryRun && clock.now() - sinceMs >= QUIET_MS)
      onWaiting(`waiting until Pulsar has replicated all messages of ${source.cluster} to ${to.cluster}`);
    await clock.sleep(POLL_MS, signal);
  }
}
