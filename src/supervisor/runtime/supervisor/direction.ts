/** Replicates a topic from one cluster to another. Restarts the replicator when its settings or one of its two topics change. */

import { ABORTED, orAborted, sleepOrAbort } from '../../../platform/index.js';
import type { Rate, TopicSettings } from '../../core/selection/index.js';
import type { DirectionConnection } from '../../ports/index.js';
import { createReplicator, type Replicator, type ReplicatorOptions } from '../replicator.js';
import { SharedLimit } from '../shared-limit.js';
import { SubscriptionFollower, SubscriptionRoster } from '../subscriptions/index.js';
import { type Context, reportFailure } from './context.js';
import { type AuditPlan, SupervisedAudit } from './direction-audit.js';
import { Refused } from './obstacles.js';
import { type Instance, Restarter } from './restarter.js';
import type { DirectionControl, DirectionPlace, Obstacle } from './types.js';

/** The wanted state of a direction. A change of `rate` or `subscriptions` does not restart the replicator. */
export interface DirectionPlan extends AuditPlan {
  /** False while another process replicates the direction. */
  readonly runsHere: boolean;
  readonly rate: Rate;
  readonly subscriptions: readonly string[];
  readonly active?: string | undefined;
  readonly options: Partial<ReplicatorOptions>;
}

export interface DirectionOwner {
  /** All directions that the settings of the topic have. */
  readonly directions: () => TopicSettings['directions'];
  /** Resolves when no layout of the two clusters is being repaired. */
  repaired(): Promise<unknown>;
  /** True if only the holder of the source's lease replicates, and this process is certain to hold it. */
  isSoleLeader?(): boolean;
  /** The replicator has stopped by itself, because the topic was deleted and created again on a cluster. */
  onRecreated(cluster: string): void;
  /** The direction has no plan, and nothing of it runs any more. */
  onIdle(): void;
}

/**
 * Shutdown timeout for an unresponsive cluster, in milliseconds. It is short, because service managers kill a process after about
 * 30 seconds. Unacknowledged entries are resent after the next start.
 */
const STOP_TIMEOUT_MS = 10_000;
const HALT_MS = 60_000;

interface Running extends Instance {
  readonly replicator: Replicator;
  readonly connection: DirectionConnection;
  /** The pauses that the replicator was given. */
  paused: ReadonlySet<number | undefined>;
}

export class Direction implements DirectionControl {
  readonly follower: SubscriptionFollower;
  readonly roster: SubscriptionRoster;
  readonly audit: SupervisedAudit;
  private plan: DirectionPlan | undefined;
  private readonly restarter: Restarter<Running>;
  private readonly rate: SharedLimit;
  private readonly paused = new Set<number | undefined>();
  /** Aborted to end the latest halt. */
  private halted = new AbortController();
  /** Resolves when the present halt has ended. No replicator starts before that. */
  private released: Promise<void> | undefined;
  /** The latest connection. It is kept after it was closed, until the other processes have been told that this one leaves. */
  private joined: DirectionConnection | undefined;
  private followerStopped: Promise<void> | undefined;

  /** Replication does not start until `change` is called with a plan. */
  constructor(
    private readonly context: Context,
    readonly place: DirectionPlace,
    private readonly owner: DirectionOwner,
  ) {
    this.rate = new SharedLimit({}, context.clock, context.rates.get(place.to));
    this.follower = new SubscriptionFollower({
      topic: {
        cluster: (name) => context.clusters.get(name)?.subscriptions?.(place.topic),
        directions: owner.directions,
      },
      from: place.from,
      to: place.to,
      clock: context.clock,
      topicName: place.topic,
      unreplicated: async () => this.plan?.source.backlogs?.(place.to),
      onActive: (subscription, cluster) => {
        const message = `the active cluster of the subscription ${subscription} is now ${cluster}`;
        context.emit({ type: 'notice', place: { topic: place.topic }, message });
      },
      isByPattern: (subscription) => this.roster.isByPattern(subscription),
      unresolved: () => this.roster.lines(place),
      listingFailure: () => this.roster.failureOn(place.from),
      onFailure: (subscription, reason) => context.emit({ type: 'failoverAtRisk', ...place, subscription, reason }),
    });
    this.roster = new SubscriptionRoster(
      () => [place.from, place.to].flatMap((name) => context.clusters.get(name)?.subscriptions?.(place.topic) ?? []),
      context.clock,
      () => this.follow(),
    );
    this.audit = new SupervisedAudit(context, place);
    this.restarter = new Restarter(context, {
      step: 'connect',
      place,
      start: (signal) => this.start(signal),
      onIdle: () => this.leave(),
    });
  }

  get replicator(): Replicator | undefined {
    return this.restarter.current?.replicator;
  }

  get isHalted(): boolean {
    return this.released !== undefined;
  }

  /** Why this process cannot claim a source segment. */
  get failure(): string | undefined {
    return this.restarter.current?.connection.failure;
  }

  get obstacles(): readonly Obstacle[] {
    return this.plan?.runsHere ? this.restarter.obstacles : [];
  }

  /** Resolves when nothing runs that belongs to an earlier plan. */
  get stopped(): Promise<void> {
    return this.restarter.stopped;
  }

  /** Without a plan, replication stops: it waits for entries in flight, then releases the segments. */
  change(plan: DirectionPlan | undefined): void {
    const before = this.plan;
    this.plan = plan;
    const [wasRunning, isRunning] = [before?.runsHere === true, plan?.runsHere === true];
    this.rate.configure(plan?.rate ?? {});
    this.audit.change(isRunning ? plan : undefined);
    this.roster.change(plan?.runsHere ? plan.subscriptions : [], plan?.active);
    if (isRunning) this.follow();
    else if (wasRunning) this.followerStopped = this.follower.stop();
    if (isSameReplicator(before, plan)) return;
    if ((wasRunning || isRunning) && !this.context.stopping.aborted) {
      const change = !wasRunning ? 'started' : isRunning ? 'restarted' : 'stopped';
      this.context.emit({ type: 'direction', change, ...this.place });
    }
    if (isRunning) this.restarter.restart();
    else this.restarter.stop(this.followerStopped);
  }

  private follow(): void {
    this.follower.change(this.roster.names, this.plan?.options.startAt, this.plan?.active);
  }

  /** Replaces the replicator. */
  restart(): void {
    if (this.plan?.runsHere) this.restarter.restart();
  }

  async halt(timeoutMs = HALT_MS): Promise<void> {
    this.release();
    this.halted = new AbortController();
    const released = sleepOrAbort(this.context.clock, timeoutMs, this.halted.signal).then(() => {
      if (this.released === released) this.released = undefined;
    });
    this.released = released;
    this.restart();
    await this.restarter.stopped;
  }

  release(): void {
    this.halted.abort(ABORTED);
  }

  pause(segmentId?: number): void {
    this.paused.add(segmentId);
    this.applyPauses(this.restarter.current);
  }

  resume(segmentId?: number): void {
    this.paused.delete(segmentId);
    this.applyPauses(this.restarter.current);
  }

  /** True if `pause` covers the segment, also while another process replicates it. */
  isPausedHere(segmentId: number): boolean {
    return this.paused.has(undefined) || this.paused.has(segmentId);
  }

  /** A segment is paused if it was paused in this process, or if an operator has stored a pause. */
  private applyPauses(running: Running | undefined): void {
    if (running === undefined) return;
    const { replicator, connection, paused: before } = running;
    running.paused = new Set([...this.paused, ...(connection.pauses?.paused ?? [])]);
    for (const segmentId of running.paused) if (!before.has(segmentId)) replicator.pause(segmentId);
    for (const segmentId of before) if (!running.paused.has(segmentId)) replicator.resume(segmentId);
  }

  private async start(signal: AbortSignal): Promise<Running | undefined> {
    const { plan, context, place } = this;
    if (plan === undefined) return undefined;
    const codecs = await context.codecs();
    await orAborted(Promise.all([this.released, this.owner.repaired()]), signal);
    if (plan.options.startAt === undefined && plan.source.checkStart !== undefined) {
      const faults = await orAborted(plan.source.checkStart(place.to), signal);
      if (faults.length > 0) throw new Refused(faults);
    }
    const connection = await this.connect(plan);
    this.joined = connection;
    let running: Running | undefined;
    try {
      // Do not start a replicator that was replaced while it connected: it could send entries during a halt.
      if (signal.aborted) return undefined;
      const { source, remote, cursors, schemas, remoteNames } = connection;
      const { slowPath, threads, memory, laggingPolls, stopping: processStopping, clock, random } = context;
      const shared = { slowPath, threads, memory, laggingPolls, link: context.links.get(place.to), rate: this.rate };
      const trace = context.options.trace?.(place);
      const replicator = createReplicator(
        { source, remote, cursors, ...(schemas && { schemas }), ...shared, processStopping, clock, random },
        {
          stopTimeoutMs: STOP_TIMEOUT_MS,
          ...context.options.replicator,
          ...plan.options,
          codecs,
          ...(remoteNames && { remoteNames }),
          ...(trace && { trace }),
        },
      );
      running = this.run(replicator, connection, signal);
      return running;
    } finally {
      if (running === undefined) await connection.close?.();
    }
  }

  private async connect({ source, destination }: DirectionPlan): Promise<DirectionConnection> {
    const { place, context } = this;
    const { from, to } = place;
    const notify = (message: string) => context.emit({ type: 'notice', place, message });
    if (source.connect) return source.connect(destination, notify, context.options.nearCluster);
    if (!source.source || !source.cursors)
      throw new Error(`the topic on ${from} needs both \`source\` and \`cursors\``);
    if (!destination.remote) throw new Error(`the topic on ${to} has no \`remote\``);
    return { source: source.source(to), cursors: source.cursors(to), remote: destination.remote(from) };
  }

  private run(replicator: Replicator, connection: DirectionConnection, replaced: AbortSignal): Running {
    const unlisten = connection.pauses?.onChange(() => this.applyPauses(running));
    const running: Running = {
      replicator,
      connection,
      paused: new Set(),
      stop: async () => {
        await replicator.stop();
        unlisten?.();
        await connection.close?.();
      },
    };
    this.applyPauses(running);
    void this.forwardEvents(replicator, replaced);
    replicator.start();
    return running;
  }

  private async forwardEvents(replicator: Replicator, replaced: AbortSignal): Promise<void> {
    for await (const event of replicator) {
      this.context.emit({ type: 'replicator', ...this.place, event });
      // The last write of an earlier leader can arrive after this one has read the cursors.
      const isTakenOver = event.type === 'stoppedBy' && event.reason === 'fenced';
      if (isTakenOver && !replaced.aborted && this.owner.isSoleLeader?.()) this.restart();
    }
    const { recreatedOn } = replicator.status();
    if (recreatedOn !== undefined && !replaced.aborted) this.owner.onRecreated(recreatedOn);
  }

  private leave(): void {
    const { joined } = this;
    this.joined = undefined;
    void reportFailure(this.context, this.place, () => joined?.leave?.());
    if (this.plan !== undefined) return;
    this.release();
    this.owner.onIdle();
  }
}

function isSameReplicator(a: DirectionPlan | undefined, b: DirectionPlan | undefined): boolean {
  if (a === undefined || b === undefined) return a === b;
  const hasSameTopics = a.source === b.source && a.destination === b.destination;
  return hasSameTopics && a.runsHere === b.runsHere && JSON.stringify(a.options) === JSON.stringify(b.options);
}
