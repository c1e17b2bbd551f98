/**
 * A topic while it is awake in this process. Its owner runs it alone, without layout controllers. If it needs the leaders or more
 * hands, the owner calls all processes, and they run it together as if no topic slept.
 */
import { equalShapes } from '../../../../modules/join-lattice/index.js';
import { ABORTED, orUndefined, sharedAbortController, sleepOrAbort } from '../../../../platform/index.js';
import type { SupervisedTopic } from '../../../ports/index.js';
import type { Activity } from '../../replicator/types.js';
import type { Context } from '../context.js';
import type { ReplicatedTopic } from '../topic.js';
import { remoteWatch } from './remote-watch.js';
import { type Row, stampOf } from './row.js';
import type { Shares } from './shares.js';
import type { Watches } from './watches.js';

/** The processes stay together for this time after the last reason. Controllers repeat a request less often, so that ends. */
export const TOGETHER_MS = 20_000;
/** A topic that has been blocked for this time may need a repair by the leader, or a process that its source accepts. */
const BLOCKED_MS = 10_000;
/** From this rate on, the segments of a topic are spread over the processes. */
const BUSY_ENTRIES_PER_MS = 0.2;
const LOOK_MS = { least: 20, most: 1_000 };
const MAX_PAUSE_MS = 60_000;

export interface AwakeHost {
  readonly context: Context;
  readonly shares: Shares;
  readonly watches: Watches;
  /** False if no topic ever sleeps. */
  readonly sleeps: boolean;
  /** How long a topic stays awake after its last entry. */
  idleMs(): number;
  /** Nothing of the topic is needed here any more. */
  onRest(awake: AwakeTopic): void;
}

export class AwakeTopic {
  /** The time of the last entry or alarm. */
  activeAtMs = Number.NEGATIVE_INFINITY;
  askedUntilMs = Number.NEGATIVE_INFINITY;
  private readonly running = Promise.withResolvers<void>();
  /** Resolves when the replicators know their layouts, or the topic has ended. */
  readonly started = this.running.promise;
  /** Resolves when the topic rests or stops. */
  readonly ended: Promise<void>;
  private readonly ending = sharedAbortController();
  private readonly wokenAtMs: number;
  private callsUntilMs = Number.NEGATIVE_INFINITY;
  private healthyAtMs: number;
  private seen: { readonly entries: number; readonly atMs: number };
  private scaling: Promise<boolean> | undefined;
  /** The ports on which `callForRepair` waits. */
  private readonly inspected = new Set<SupervisedTopic>();
  private failedProofs = 0;
  private nextProofAtMs = Number.NEGATIVE_INFINITY;

  constructor(
    readonly row: Row,
    readonly topic: ReplicatedTopic,
    private readonly host: AwakeHost,
  ) {
    this.wokenAtMs = this.healthyAtMs = this.nowMs;
    this.seen = { entries: 0, atMs: this.nowMs };
    this.ended = host.sleeps ? this.run(this.ending.signal) : this.started;
  }

  get calls(): boolean {
    return this.nowMs < this.callsUntilMs;
  }

  /** True if the topic woke only for a check, and its settings let it sleep. */
  get isChecking(): boolean {
    return this.activeAtMs === Number.NEGATIVE_INFINITY && this.row.share !== undefined && this.maySleep;
  }

  /** Call this when the row or a reason to run together has changed. */
  update(): void {
    const { settings, owned, clusters } = this.row.plan;
    this.topic.assign(settings, clusters, this.isTogether ? undefined : owned);
  }

  stop(): Promise<void> {
    this.ending.abort(ABORTED);
    return this.topic.stop();
  }

  private get nowMs(): number {
    return this.host.context.clock.now();
  }

  private get isTogether(): boolean {
    const { sleeps, shares } = this.host;
    return !sleeps || this.calls || this.nowMs < this.askedUntilMs || shares.called.has(this.row.name);
  }

  private get maySleep(): boolean {
    const { audit, subscriptions } = this.row.plan.settings;
    return !audit && subscriptions.length === 0;
  }

  private async run(signal: AbortSignal): Promise<void> {
    const { clock } = this.host.context;
    for (;;) {
      const ms = Math.min(LOOK_MS.most, Math.max(LOOK_MS.least, Math.ceil((this.nowMs - this.wokenAtMs) / 4)));
      await sleepOrAbort(clock, ms, signal);
      if (signal.aborted) return this.running.resolve();
      const activities = this.look();
      this.update();
      if (this.isTogether) continue;
      if (this.row.share === undefined) this.host.onRest(this);
      else if (activities !== undefined && this.seemsIdle(activities)) void this.tryToRest(activities, signal);
    }
  }

  private replicators() {
    return this.row.plan.running.map(([from, to]) => this.topic.direction(from, to)?.replicator);
  }

  /** Returns the activity of each direction that this process owns; undefined unless all have started. */
  private look(): readonly Activity[] | undefined {
    const { nowMs, seen, row, topic } = this;
    const all = this.replicators().flatMap((replicator) => replicator?.activity?.() ?? []);
    const hasStarted = all.length === row.plan.running.length;
    const entries = all.reduce((sum, one) => sum + one.entries, 0);
    if (entries > seen.entries) [this.activeAtMs, this.failedProofs] = [nowMs, 0];
    const isBusy = entries - seen.entries > BUSY_ENTRIES_PER_MS * Math.max(LOOK_MS.most, nowMs - seen.atMs);
    this.seen = { entries, atMs: nowMs };
    const isRefused = topic.directions.some(({ failure }) => failure !== undefined);
    if (hasStarted && !isRefused && all.every(({ isBlocked }) => !isBlocked)) this.healthyAtMs = nowMs;
    const isBlocked = nowMs - this.healthyAtMs > BLOCKED_MS;
    // Under a limit on consumers, a watch can have the place that a replicator needs.
    if (isBlocked) this.host.watches.closeAll(row);
    if (isBlocked || all.some((one) => this.needsOthers(one, isBusy))) this.call();
    if (!hasStarted || all.length === 0) return undefined;
    this.running.resolve();
    this.scaling ??= this.restrictScaling();
    for (const name of row.plan.watched) void this.callForRepair(name);
    return all;
  }

  /** Only a leader repairs a layout. The watch of a segment that accepts no messages ends at once, so its topic stays awake. */
  private async callForRepair(cluster: string): Promise<void> {
    const ports = this.topic.portsOn(cluster);
    if (ports?.untilRepairNeeded === undefined || this.inspected.has(ports)) return;
    this.inspected.add(ports);
    if (!(await orUndefined(async () => ports.untilRepairNeeded?.(this.ending.signal).then(() => true)))) return;
    this.inspected.delete(ports);
    this.call();
  }

  private call(): void {
    this.callsUntilMs = this.nowMs + TOGETHER_MS;
  }

  /** Without a leader's controller, nothing else keeps the brokers from merging. A leader repeats a failure, and reports it. */
  private async restrictScaling(): Promise<boolean> {
    if (await this.topic.restrictScaling(this.ending.signal)) return true;
    this.call();
    await sleepOrAbort(this.host.context.clock, TOGETHER_MS / 2, this.ending.signal);
    this.scaling = undefined;
    return false;
  }

  private needsOthers({ source, remote }: Activity, isBusy: boolean): boolean {
    const { settings, clusters } = this.row.plan;
    const isDivided = source.active.length > 1;
    if (settings.audit || (isBusy && isDivided && this.host.shares.hasOthers)) return true;
    if (!settings.convergeLayouts) return false;
    if (!equalShapes({ cells: source.active }, { cells: remote.active })) return true;
    const scales = settings.mergeColdSegments || clusters.some((name) => this.topic.portsOn(name)?.autoScale);
    const isActive = this.nowMs - this.activeAtMs < TOGETHER_MS;
    return Boolean((scales && isDivided) || ((scales || settings.keepLowestCap) && isActive));
  }

  private seemsIdle(activities: readonly Activity[]): boolean {
    const isDue = this.nowMs >= Math.max(this.activeAtMs + this.host.idleMs(), this.nextProofAtMs);
    return this.maySleep && isDue && activities.every(({ isIdle }) => isIdle);
  }

  private async tryToRest(activities: readonly Activity[], signal: AbortSignal): Promise<void> {
    this.nextProofAtMs = Number.POSITIVE_INFINITY;
    await orUndefined(() => this.restIfProven(activities, signal));
    this.nextProofAtMs = this.nowMs + Math.min(MAX_PAUSE_MS, 100 * 2 ** this.failedProofs++);
  }

  /**
   * The watches are opened first, and the replicators then prove that nothing is left. So each entry is either covered by the proof,
   * or ends a watch.
   */
  private async restIfProven(activities: readonly Activity[], signal: AbortSignal): Promise<void> {
    const { row, host } = this;
    const { plan, share } = row;
    const replicators = this.replicators();
    const areNew = !this.isChecking || share?.slots.some((slot) => slot?.watch === undefined);
    const slots = await host.watches.openAll(row, (cluster) => this.watchOf(cluster, activities));
    if (share === undefined || slots === undefined || !(await this.scaling) || signal.aborted) return;
    const prove = async () => (await Promise.all(replicators.map((one) => one?.proveRest?.()))).every(Boolean);
    const askedAtMs = this.nowMs;
    // An adapter can answer the first question from a request that began before the watches.
    if (areNew && !(await prove())) return;
    if (!(await prove()) || signal.aborted || this.isTogether) return;
    const isWatched = slots.every((slot, i) => slot === row.share?.slots[i]);
    if (!isWatched || this.replicators().some((one, i) => one !== replicators[i])) return;
    const stampOn = (cluster: string) => slots[plan.watched.indexOf(cluster)]?.stamp;
    const drained = new Map<string, readonly number[]>();
    for (const [i, [from, to]] of plan.running.entries()) {
      const now = replicators[i]?.activity?.();
      if (!now?.isIdle || now.source !== activities[i]?.source || now.remote !== activities[i]?.remote) return;
      if (stampOf(now.source) !== stampOn(from) || stampOf(now.remote) !== stampOn(to))
        return host.watches.closeAll(row);
      const sealed = [...now.source.segments.values()].flatMap((one) => (one.state === 'sealed' ? one.segmentId : []));
      if (sealed.length > 0) drained.set(from, sealed);
    }
    Object.assign(share, {
      provenAtMs: askedAtMs,
      sinceMs: askedAtMs,
      drained: drained.size > 0 ? drained : undefined,
    });
    host.onRest(this);
  }

  private watchOf(name: string, activities: readonly Activity[]) {
    const { clusters, stopping } = this.host.context;
    const sent = this.row.plan.running.flatMap(([from, to], i) =>
      to === name ? [[from, activities[i]?.identities ?? []] as const] : [],
    );
    const cluster = clusters.get(name);
    return cluster && remoteWatch(cluster, new Map(sent), stopping);
  }
}
