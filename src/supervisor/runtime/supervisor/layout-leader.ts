/** Repairs the layout of a topic on one cluster and runs its controller, while this process is the leader of that cluster. */

import type { Layout } from '../../../modules/layout/index.js';
import { orUndefined, sleepOrAbort } from '../../../platform/index.js';
import { DEFAULT_CAPS } from '../../../replication/convergence/index.js';
import { createLayoutController, type LayoutController } from '../../../replication/layout-controller/index.js';
import type { SupervisedCluster, SupervisedTopic } from '../../ports/index.js';
import { type Context, reportFailure } from './context.js';
import type { Leadership } from './leadership.js';
import { noticingRecreation } from './recreation.js';
import { wakingTogether } from './repeated-exchanges.js';
import { type Instance, Restarter } from './restarter.js';
import { coldMerges, type ScalingPlan, TopicScaling } from './scaling.js';
import type { Obstacle } from './types.js';

/** The wanted state of a layout controller. A change of `members` does not restart it. */
export interface LayoutPlan extends ScalingPlan {
  readonly leadership: Leadership;
  /** The clusters that have the topic. */
  readonly members: readonly string[];
  /** If false, the layout is only repaired, and no controller runs. */
  readonly converges: boolean;
}

export interface LayoutLeaderListener {
  /** Returns true if a sealed segment of the cluster is fully replicated to the cluster `peer`. */
  hasDrained(peer: string, segmentId: number): boolean | undefined;
  /** The layout is that of a new topic with the same name. */
  onRecreated(): void;
  /** There is no plan, and nothing runs any more. */
  onIdle(): void;
}

const SCALING_MS = 60_000;

/**
 * The interval at which an unchanged layout is sent again. That is work for each idle topic, so it grows with the number
 * of topics. It stays below the five minutes after which the layout of a peer counts as unknown.
 */
const RESEND = { minMs: 60_000, msPerTopic: 100, maxMs: 240_000 };

interface Running extends Instance {
  readonly controller: LayoutController;
}

/** A repair of the layout that replicators wait for. */
interface Repair {
  readonly deleted: Layout | undefined;
  readonly done: () => void;
}

export class LayoutLeader {
  readonly scaling = new TopicScaling();
  /** Resolves when the latest repair after a recreation has ended. Replicators of the topic must not start before that. */
  repaired: Promise<void> | undefined;
  private plan: LayoutPlan | undefined;
  private readonly restarter: Restarter<Running>;
  private readonly repairs: Repair[] = [];
  private readonly place: { readonly cluster: string; readonly topic: string };

  constructor(
    private readonly context: Context,
    private readonly cluster: SupervisedCluster,
    topic: string,
    private readonly listener: LayoutLeaderListener,
  ) {
    this.place = { cluster: cluster.name, topic };
    this.restarter = new Restarter(context, {
      step: 'control',
      place: this.place,
      start: async (signal) => this.plan?.leadership.starts.run(() => this.start(signal), signal),
      onIdle: () => {
        for (const { done } of this.repairs.splice(0)) done();
        listener.onIdle();
      },
    });
  }

  /** Undefined as soon as the controller is to stop, so that it gets no more requests. */
  get controller(): LayoutController | undefined {
    return this.plan?.converges ? this.restarter.current?.controller : undefined;
  }

  get term(): number | undefined {
    return this.plan?.converges ? this.plan.leadership.term : undefined;
  }

  get obstacles(): readonly Obstacle[] {
    return this.restarter.obstacles;
  }

  /** Resolves when no controller of an earlier plan runs. */
  get stopped(): Promise<void> {
    return this.restarter.stopped;
  }

  change(plan: LayoutPlan | undefined): void {
    const before = this.plan;
    this.plan = plan;
    if (isSameController(plan, before)) {
      if (plan !== undefined) this.controller?.changeMembers(plan.members);
    } else if (plan === undefined) this.restarter.stop();
    else this.restarter.restart();
  }

  restart(): void {
    if (this.plan !== undefined) this.restarter.restart();
  }

  /** Repairs the layout of a recreated topic, and restarts its controller. */
  repair(deleted: Layout | undefined): void {
    if (this.plan === undefined) return;
    const { promise, resolve: done } = Promise.withResolvers<void>();
    this.repairs.push({ deleted, done });
    this.repaired = promise;
    this.restarter.restart();
  }

  private async start(signal: AbortSignal): Promise<Running | undefined> {
    const { context, place } = this;
    const topic = this.plan?.topic;
    // Repair the layout before the controller starts. A running controller could reuse the name of a deleted topic's leftover
    // segment, and the repair would then delete live messages.
    const repairs = this.repairs.splice(0);
    const deleted = repairs.flatMap((repair) => repair.deleted ?? []);
    const notify = (message: string) => context.emit({ type: 'notice', place, message });
    await reportFailure(context, place, () => topic?.repairLayout?.(deleted, notify));
    if (this.plan?.converges) await this.scaling.apply(this.plan, signal);
    for (const { done } of repairs) done();
    if (signal.aborted || this.plan === undefined) return undefined;
    void this.restartForRepair(this.plan.topic, signal);
    if (!this.plan.converges) return undefined;
    const running = this.run(this.plan, signal);
    void this.followScaling(signal);
    return running;
  }

  private run(
    { topic, leadership, members, mergeColdSegments }: LayoutPlan,
    replaced: AbortSignal,
  ): Running | undefined {
    const { context, place } = this;
    const [clock, random] = [wakingTogether(context.clock), context.random];
    const { channel, holds } = leadership;
    if (topic.layoutHost === undefined) return undefined;
    const host = noticingRecreation(topic.layoutHost(holds), () => {
      if (!replaced.aborted) this.listener.onRecreated();
    });
    const { maxSegments: foldLimit } = this.scaling;
    const policy = mergeColdSegments && topic.scaling ? coldMerges(topic.scaling, clock) : topic.autoScale;
    const controller = createLayoutController(
      { host, channel, policy, hasDrained: this.listener.hasDrained, clock, random },
      {
        antiEntropyMs: Math.min(RESEND.maxMs, Math.max(RESEND.minMs, context.topicCount() * RESEND.msPerTopic)),
        ...context.options.controller,
        ...(foldLimit !== undefined && { foldLimit }),
        ...place,
        members,
        caps: this.cluster.caps ?? DEFAULT_CAPS,
        term: leadership.nextControllerTerm(),
      },
    );
    void this.forwardEvents(controller);
    // Starting the controller fails only if it is stopped while waiting for the cluster, so the error can be ignored.
    void controller.start().catch(() => undefined);
    return { controller, stop: () => controller.stop() };
  }

  private async restartForRepair(topic: SupervisedTopic, signal: AbortSignal): Promise<void> {
    const isNeeded = await orUndefined(async () => topic.untilRepairNeeded?.(signal).then(() => true));
    if (isNeeded && !signal.aborted) this.restart();
  }

  private async forwardEvents(controller: LayoutController): Promise<void> {
    for await (const event of controller) this.context.emit({ type: 'controller', ...this.place, event });
  }

  /** Repeats a failed change of the brokers' scaling. With settings that depend on their policies, it follows those too. */
  private async followScaling(signal: AbortSignal): Promise<void> {
    const { scaling } = this;
    const { maxSegments } = scaling;
    while (scaling.failure !== undefined || this.plan?.keepLowestCap || this.plan?.mergeColdSegments) {
      await sleepOrAbort(this.context.clock, SCALING_MS, signal);
      if (signal.aborted || this.plan === undefined) return;
      await scaling.apply(this.plan, signal);
      if (scaling.maxSegments !== maxSegments && !signal.aborted) return this.restart();
    }
  }
}

function isSameController(a: LayoutPlan | undefined, b: LayoutPlan | undefined): boolean {
  const keys = ['topic', 'leadership', 'converges', 'mergeColdSegments', 'keepLowestCap'] as const;
  return keys.every((key) => a?.[key] === b?.[key]);
}
