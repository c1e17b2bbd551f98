/**
 * Keeps the segments of one topic equal to those on other clusters. The state machine in `replication/convergence` decides. This code
 * carries out its decisions through the ports, and regularly asks the policy whether segments should be split or merged because
 * of their load.
 */

import { IsthmusError, show } from '../../modules/errors.js';
import { hasGoneBack, hasShape, type Layout } from '../../modules/layout/index.js';
import { NO_MARKS, type PeerState } from '../../modules/merge-rule/internal.js';
import {
  BackgroundTasks,
  detached,
  EventStream,
  Notifier,
  RETRY,
  retry,
  systemClock,
  systemRandom,
  Timer,
} from '../../platform/index.js';
import type { Clock, Random } from '../../platform/ports/index.js';
import {
  type ControllerEffect,
  type ControllerEvent,
  type ControllerState,
  type ControllerStatus,
  controllerStatus,
  type ExchangeResult,
  effectiveCaps,
  heardStates,
  joinedBase,
  type ManualOperation,
  startController,
  stepController,
} from '../convergence/index.js';
import { isAtomic, orFailure } from './host-calls.js';
import { commitLayout, healSegments } from './layout-change.js';
import { Pushes } from './pushes.js';
import type {
  LayoutController,
  LayoutControllerEvent,
  LayoutControllerOptions,
  LayoutControllerPorts,
} from './types.js';

export type * from './types.js';

/**
 * Creates the layout controller of one topic, which splits and merges its segments until all clusters have the same. It does
 * nothing until it is started. Throws `invalidArgument`.
 *
 * @example
 * ```ts
 * const caps = { maxSegments: 64, maxEntryBucketsPerSegment: 64 };
 * const options = { topic: 'orders', cluster: 'east', members: ['west'], caps };
 * const controller = createLayoutController({ host: eastTopic.layoutHost(), channel }, options);
 * await controller.start();
 * ```
 */
export function createLayoutController(
  ports: LayoutControllerPorts,
  options: LayoutControllerOptions,
): LayoutController {
  for (const name of ['antiEntropyMs', 'retryInitialMs', 'retryMaxMs', 'retryDelayMs', 'peerSilenceGraceMs'] as const) {
    const value = options[name];
    if (value === undefined || (typeof value === 'number' && (name === 'antiEntropyMs' ? value > 0 : value >= 0)))
      continue;
    const rule = name === 'antiEntropyMs' ? 'above 0' : 'of 0 or more';
    throw new IsthmusError('invalidArgument', `${name} is ${show(value)}: must be a number of milliseconds ${rule}`);
  }
  return new TopicController(ports, options);
}

/** How often the controller checks which sealed segments are fully replicated, in milliseconds. */
const DRAIN_DELAY_MS = 1_000;
/** Interval between evaluations of the load policy, which decides on splits and merges, in milliseconds. */
const POLICY_INTERVAL_MS = 60_000;

class TopicController implements LayoutController {
  private state: ControllerState | undefined;
  private readonly clock: Clock;
  private readonly random: Random;
  private readonly events = new EventStream<LayoutControllerEvent>();
  private readonly tasks: BackgroundTasks;
  private readonly requests = new Map<number, (result: Omit<ExchangeResult, 'topic'>) => void>();
  private nextRequestId = 1;
  private readonly pushes: Pushes;
  private readonly timer: Timer;
  private readonly happened = new Notifier();
  /** The epoch of this controller's latest layout write, which may still be in flight. */
  private committing: number | undefined;
  private members: readonly string[];

  constructor(
    private readonly ports: LayoutControllerPorts,
    private readonly options: LayoutControllerOptions,
  ) {
    this.clock = ports.clock ?? systemClock;
    this.random = ports.random ?? systemRandom;
    this.members = detached(options.members);
    this.pushes = new Pushes(ports.channel, options.topic, this.clock, this.random);
    this.tasks = new BackgroundTasks();
    this.timer = new Timer(this.clock, () => this.dispatch({ type: 'tick', nowMs: this.clock.now() }));
  }

  get topic(): string {
    return this.options.topic;
  }

  async start(): Promise<void> {
    const layout = await this.retrying(() => this.load());
    if (this.tasks.signal.aborted) return;
    if (hasShape(layout)) this.lead(layout);
    else this.run(this.leadAfterMigration());
  }

  private async leadAfterMigration(): Promise<void> {
    await this.retrying(async () => {
      for await (const layout of this.ports.host.store.watch(this.tasks.signal)) if (hasShape(layout)) return;
    });
    if (!this.tasks.signal.aborted) this.lead(await this.retrying(() => this.load()));
  }

  private lead(layout: Layout): void {
    const { host } = this.ports;
    const { signal } = this.tasks;
    const { topic: _, members: __, term, retryDelayMs: ___, ...options } = this.options;
    const step = startController({
      options: host.segments.supports.atomicLayoutChange ? options : { ...options, operations: host.segments.supports },
      term,
      layout,
      members: this.otherMembers(),
      nowMs: this.clock.now(),
    });
    this.state = step.state;
    this.perform(step.effects);
    this.run(this.watch(signal));
    if (this.ports.hasDrained !== undefined) this.run(this.followDrains(this.ports.hasDrained, signal));
    if (this.ports.policy === undefined) {
      // Without a load policy, publish an empty set of cold marks. Other clusters do not merge segments until they know this
      // cluster's cold marks.
      this.dispatch({ type: 'policy', decision: { coldMarks: NO_MARKS }, nowMs: this.clock.now() });
    } else {
      this.run(this.evaluateRegularly(signal));
    }
  }

  async stop(): Promise<void> {
    this.timer.clear();
    await this.tasks.stop();
    for (const [requestId, resolve] of this.requests) {
      this.requests.delete(requestId);
      resolve({ error: { code: 'notLeader', message: 'the controller of this topic has been stopped' } });
    }
    this.events.close();
  }

  status(): ControllerStatus | undefined {
    return this.state === undefined ? undefined : controllerStatus(this.state, this.clock.now());
  }

  exchanges(): ReturnType<LayoutController['exchanges']> {
    return new Map(this.pushes.counts);
  }

  async receive(from: string, state: PeerState): Promise<ExchangeResult> {
    if (this.state === undefined || this.tasks.signal.aborted) {
      return { topic: this.topic, error: { code: 'notLeader', message: 'this topic is not led here now' } };
    }
    const requestId = this.nextRequestId++;
    const result = await new Promise<Omit<ExchangeResult, 'topic'>>((resolve) => {
      this.requests.set(requestId, resolve);
      this.dispatch({ type: 'pushed', requestId, from, state: detached(state), nowMs: this.clock.now() });
    });
    return { topic: this.topic, ...result };
  }

  operate(operation: ManualOperation): void {
    if (this.state === undefined) {
      throw new IsthmusError('invalidOperation', `the controller of ${show(this.topic)} has not been started`);
    }
    if (this.tasks.signal.aborted) {
      throw new IsthmusError('invalidOperation', `the controller of ${show(this.topic)} has been stopped`);
    }
    this.dispatch({ type: 'manual', operation: detached(operation), nowMs: this.clock.now() });
  }

  changeMembers(members: readonly string[]): void {
    this.members = detached(members);
    if (this.tasks.signal.aborted) return;
    this.dispatch({ type: 'members', members: this.otherMembers(), nowMs: this.clock.now() });
  }

  async evaluatePolicy(): Promise<void> {
    try {
      await this.evaluate();
    } catch (error) {
      this.events.emit({ type: 'failed', error });
      // A segment whose load is unknown may be busy, so the earlier marks must not allow a merge.
      if (!this.tasks.signal.aborted)
        this.dispatch({ type: 'policy', decision: { coldMarks: NO_MARKS }, nowMs: this.clock.now() });
    }
  }

  private async evaluate(): Promise<void> {
    const { policy } = this.ports;
    if (policy === undefined || this.state === undefined) return;
    const { loads, consumers } = await policy.loads.read();
    if (this.tasks.signal.aborted) return;
    const { state } = this;
    const nowMs = this.clock.now();
    const { lastSplitAtMs, lastMergeAtMs, lastRebucketAtMs } = state;
    const decision = policy.policy.decide({
      layout: { ...state.layout, base: joinedBase(state) },
      loads,
      consumers,
      caps: effectiveCaps(state.options.caps, heardStates(state)).caps,
      nowMs,
      ...(state.policyMarks === undefined ? {} : { standingMarks: state.policyMarks }),
      lastSplitAtMs,
      lastMergeAtMs,
      lastRebucketAtMs,
    });
    this.dispatch({ type: 'policy', decision, nowMs });
  }

  [Symbol.asyncIterator](): AsyncIterator<LayoutControllerEvent> {
    return this.events.read();
  }

  private otherMembers(): string[] {
    return this.members.filter((cluster) => cluster !== this.options.cluster);
  }

  /** Loads the layout. If isthmus creates the segments itself, it first repairs a change that a crash has interrupted. */
  private async load(): Promise<Layout> {
    const { host } = this.ports;
    if (!isAtomic(host)) return host.store.load();
    return healSegments(host.store, host.segments, this.clock.now());
  }

  private dispatch(event: ControllerEvent): void {
    if (this.state === undefined) return;
    const before = this.state.layout;
    const { state, effects } = stepController(this.state, event);
    this.state = state;
    // Without sealed segments, only a new layout or new members can change what is drained.
    const hasSealed = state.layout.segments.size > state.layout.active.length;
    if (hasSealed || state.layout !== before || event.type === 'members') this.happened.wake();
    if (state.layout !== before) this.events.emit({ type: 'layout', layout: state.layout });
    this.perform(effects);
  }

  private perform(effects: readonly ControllerEffect[]): void {
    for (const effect of effects) {
      switch (effect.type) {
        case 'commit':
          this.run(this.commit(effect.expectedEpoch, effect.layout));
          break;
        case 'perform':
          this.run(this.operateHost(effect));
          break;
        case 'push':
          this.run(this.pushes.push(effect, this.tasks.signal).then((event) => this.dispatch(event)));
          break;
        case 'answer':
          this.requests.get(effect.requestId)?.(effect.result);
          this.requests.delete(effect.requestId);
          break;
        case 'reload':
          this.run(this.reload());
          break;
        case 'wake':
          if (!this.tasks.signal.aborted) this.timer.set(effect.atMs);
          break;
        case 'report':
          this.events.emit({ type: 'report', report: effect.report });
          break;
      }
    }
  }

  private async commit(expectedEpoch: number, layout: Layout): Promise<void> {
    const { host } = this.ports;
    if (!isAtomic(host)) throw new Error('a commit was asked of a host that performs operations');
    this.committing = layout.epoch;
    const result = await orFailure(() => commitLayout(host.store, host.segments, expectedEpoch, layout));
    if (result.type === 'committed') {
      return this.dispatch({ type: 'committed', layout, nowMs: this.clock.now() });
    }
    this.committing = undefined;
    // Reload the layout from the store: a layout write that reported an error may still have taken effect.
    const now = await this.retrying(() => this.load());
    const nowMs = this.clock.now();
    if (result.type !== 'failed') this.dispatch({ type: 'conflict', layout: now, nowMs });
    else {
      const random = this.random.next();
      this.dispatch({ type: 'changeFailed', reason: result.reason, layout: now, nowMs, random });
    }
  }

  private async operateHost({ operation }: Extract<ControllerEffect, { type: 'perform' }>): Promise<void> {
    const { host } = this.ports;
    if (isAtomic(host)) throw new Error('an operation was asked of a host that commits layouts');
    const result = await orFailure(() => host.segments.perform(operation));
    if (result.type === 'performed') {
      return this.dispatch({ type: 'committed', layout: result.layout, nowMs: this.clock.now() });
    }
    const layout = await this.retrying(() => this.load());
    const random = this.random.next();
    this.dispatch({ type: 'changeFailed', reason: result.reason, layout, nowMs: this.clock.now(), random });
  }

  private async reload(): Promise<void> {
    let before: number | undefined;
    let layout: Layout;
    do {
      before = this.state?.layout.epoch;
      layout = await this.retrying(() => this.ports.host.store.load());
      // Reload if a newer layout was stored during the load. The stale layout's lower epoch would be mistaken for a recreated
      // topic.
    } while (this.state !== undefined && this.state.layout.epoch !== before && layout.epoch < this.state.layout.epoch);
    this.takeLayout(layout, true);
  }

  private watch(signal: AbortSignal): Promise<void> {
    let before: Layout | undefined;
    return this.retrying(async () => {
      for await (const layout of this.ports.host.store.watch(signal)) {
        // A lower epoch is ignored as outdated, unless it is reloaded.
        if (before !== undefined && hasGoneBack(layout, before)) await this.reload();
        else this.takeLayout(layout, false);
        before = layout;
      }
    });
  }

  /** Adopts a stored layout and creates its new segments, in case the leader crashed between storing and creating them. */
  private takeLayout(layout: Layout, reloaded: boolean): void {
    const { host } = this.ports;
    const known = this.state?.layout.segments;
    this.dispatch({ type: 'layout', layout, nowMs: this.clock.now(), reloaded });
    if (!isAtomic(host) || layout.epoch === this.committing) return;
    const added = [...layout.segments.values()].filter(({ segmentId }) => known?.has(segmentId) === false);
    if (added.length > 0) this.run(this.retrying(() => host.segments.create(added)));
  }

  private async followDrains(
    hasDrained: NonNullable<LayoutControllerPorts['hasDrained']>,
    signal: AbortSignal,
  ): Promise<void> {
    while (this.state !== undefined) {
      const sealed = [...this.state.layout.segments.values()].filter(({ state }) => state === 'sealed');
      const ids = sealed.map(({ segmentId }) => segmentId);
      const drained = new Map(this.otherMembers().map((peer) => [peer, ids.filter((id) => hasDrained(peer, id))]));
      this.dispatch({ type: 'drained', drained, nowMs: this.clock.now() });
      const isDone = [...drained.values()].every(({ length }) => length === ids.length);
      await (isDone ? this.happened.changed(signal) : this.clock.sleep(DRAIN_DELAY_MS, signal));
    }
  }

  private async evaluateRegularly(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      await this.evaluatePolicy();
      await this.clock.sleep(POLICY_INTERVAL_MS, signal);
    }
  }

  private retrying<T>(ask: () => Promise<T>): Promise<T> {
    const { clock, random, failed } = this;
    const { retryDelayMs: ms = RETRY.call.initialMs } = this.options;
    return retry(ask, { initialMs: ms, maxMs: ms }, { clock, random, failed, signal: this.tasks.signal });
  }

  private run(task: Promise<void>): void {
    this.tasks.run(task, this.failed);
  }

  private readonly failed = (error: unknown) => this.events.emit({ type: 'failed', error });
}
