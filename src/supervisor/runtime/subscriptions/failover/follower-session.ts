/** Follows subscriptions from the time that consumers connect until they leave. After a failure, a new session starts afresh. */

import { IsthmusError, messageOf } from '../../../../modules/errors.js';
import type { Layout } from '../../../../modules/layout/index.js';
import { timeOfDay, withSignals } from '../../../../platform/index.js';
import { lastStepBackMs } from '../../../core/replication/index.js';
import {
  formatStandbyPosition,
  type StandbyCandidate,
  type StandbyPosition,
  StandbyTracker,
} from '../../../core/subscriptions/index.js';
import type { Clock, FailoverRecord, FailoverStore, SubscriptionCluster } from '../../../ports/index.js';
import { clusterOf, type SubscriptionTopic, waitForArrivals } from '../arrival.js';
import { layoutOf } from '../layout.js';
import { PassedChecks, RememberedEnds } from '../sealed-memory.js';
import { cursorsOf } from '../stale-cursors.js';
import { advanceMirror, copyRunsOn } from './advance-mirror.js';
import { CountLost, MessageCounter } from './counter.js';
import type { RoleWatch } from './role-watch.js';

/** The steps that can fail independently. */
const STEPS = ['session', 'consumers', 'observe', 'candidate', 'advance'] as const;
export type FollowerStep = (typeof STEPS)[number] | 'roles' | 'rule';

interface SessionOptions {
  readonly topic: SubscriptionTopic;
  readonly from: string;
  readonly to: string;
  readonly watches: readonly RoleWatch[];
  readonly clock: Clock;
  /** Reports the failure of a step, or its success. */
  readonly report: (subscription: string, step: FollowerStep, reason: string | undefined) => void;
}

export const CONSUMERS_POLL_MS = 10_000;
const POLL_MS = 2_000;
/** The interval of observations while nothing is published and everything is acknowledged. */
const QUIET_MS = 30_000;
/** A session ends after this time without consumers. */
const IDLE_MS = 60_000;
/** The interval for advancing the subscription on the standby. Consumers cannot connect there meanwhile. */
const MOVE_MS = 30_000;
/** A replicator stores its cursor every second. Waiting for that saves a read of the standby, which may be far away. */
const CURSOR_MS = 2_000;

class Followed {
  readonly tracker = new StandbyTracker();
  /** When the last observation was requested; undefined if it has failed. */
  observedAtMs: number | undefined;
  hasBacklog = false;
  /** The time in the last record that this session has stored. */
  writtenAtMs: number | undefined;
  advanced: StandbyPosition | undefined;
  /** The number of messages that the last advance has kept for lack of evidence. */
  unproven = 0;
  private lack: { readonly upToMs: number; readonly isPassed: () => boolean } | undefined;

  constructor(readonly watch: RoleWatch) {}

  get name(): string {
    return this.watch.subscription;
  }

  /** The stored `lackingUpToMs`, until the consumers have acknowledged all that the source had at that time. */
  openLack(stored: FailoverRecord | undefined, observedAtMs: number): number | undefined {
    const upToMs = stored?.lackingUpToMs;
    if (upToMs === undefined) return undefined;
    if (this.lack?.upToMs !== upToMs) this.lack = { upToMs, isPassed: this.tracker.whenNextIsProven() };
    return this.lack.isPassed() || (!this.hasBacklog && observedAtMs > upToMs) ? undefined : upToMs;
  }

  /** True if a switch has removed the record, or if the standby has gone back in time to an earlier one. */
  isUndone(stored: ReadonlyMap<string, FailoverRecord>, writtenAtMs = this.writtenAtMs): boolean {
    return writtenAtMs !== undefined && (stored.get(this.name)?.atMs ?? -1) < writtenAtMs;
  }
}

export class FollowerSession {
  private readonly from: SubscriptionCluster;
  private readonly to: SubscriptionCluster;
  private readonly store: FailoverStore;
  private readonly counter: MessageCounter;
  private readonly followed: readonly Followed[];
  /** The layout of the source at the last snapshot. */
  private layout: Layout | undefined;
  /** A candidate that waits for its snapshot. */
  private prepared: Omit<StandbyCandidate, 'snapshot'> | undefined;

  constructor(private readonly options: SessionOptions) {
    this.from = clusterOf(options.topic, options.from);
    this.to = clusterOf(options.topic, options.to);
    this.store = this.to.failoversFrom(options.from);
    this.counter = new MessageCounter(this.from);
    this.followed = options.watches.map((watch) => new Followed(watch));
  }

  async run(signal: AbortSignal): Promise<void> {
    if (!(await this.isNeeded()) || !(await this.isWriter())) {
      for (const step of STEPS) if (step !== 'consumers') this.reportAll(step, undefined);
      return;
    }
    let tasks: readonly Promise<void>[] = [];
    try {
      const { layout } = await this.counter.snapshot(signal);
      this.layout = layout;
      await withSignals([signal], (running) => {
        tasks = [this.untilIdle(running), this.prepare(running), this.follow(layout, running), this.advance(running)];
        return Promise.race(tasks);
      });
    } catch (error) {
      // Layout changes cause this in normal operation. The next session counts from the start.
      if (!(error instanceof CountLost)) throw error;
    } finally {
      await Promise.allSettled(tasks);
      await this.counter.close();
    }
  }

  /** A subscription can be rewound while its consumers are stopped, and the record must show that too. */
  private async isNeeded(): Promise<boolean> {
    let consumers = 0;
    await this.forEach('consumers', async ({ name }) => {
      consumers += await this.from.consumers(name);
    });
    return consumers > 0 || this.followed.some(({ watch }) => watch.gauge.lacking() > 0);
  }

  private async isWriter(): Promise<boolean> {
    return (await this.store.isWriter?.()) ?? true;
  }

  private async untilIdle(signal: AbortSignal): Promise<void> {
    const { clock } = this.options;
    for (let usedAtMs = clock.now(); clock.now() - usedAtMs < IDLE_MS && (await this.isWriter());) {
      await clock.sleep(CONSUMERS_POLL_MS, signal);
      if (await this.isNeeded()) usedAtMs = clock.now();
    }
  }

  /** Prepares a candidate whenever the source has changed. It runs beside `follow`, because replication may take long. */
  private async prepare(signal: AbortSignal): Promise<void> {
    const { topic, clock } = this.options;
    const pair = [this.from.cluster, this.to.cluster];
    const standbyEnds = new RememberedEnds(this.to);
    const passed = new PassedChecks((source) =>
      topic.directions().flatMap(([from, to]) => (from === source && pair.includes(to) ? to : [])),
    );
    for (let covered = ''; ; await clock.sleep(POLL_MS, signal)) {
      const version = `${this.counter.entries} ${this.layout?.epoch}`;
      if (version === covered) continue;
      try {
        const before = this.counter.tallies;
        // A later step back of one of the two clusters ends the session, but that of a third cluster does not.
        const trustsCursors = covered !== '' && new Set(topic.directions().flat()).size <= 2;
        let isComplete = true;
        const mayLeaveOut = (cluster: string) => {
          isComplete = false;
          return cluster !== this.from.cluster && cluster !== this.to.cluster;
        };
        const waiting = { topic, clock, signal, trustsCursors, mayLeaveOut, passed };
        const stepBackMs = lastStepBackMs(await cursorsOf(this.from, this.to));
        if (!(await waitForArrivals(this.to.cluster, waiting)).has(this.from.cluster)) {
          throw new Error(`nothing is replicated from ${this.from.cluster} to ${this.to.cluster}`);
        }
        const layout = await layoutOf(this.to);
        const { segments } = layout;
        const ends = await standbyEnds.of(layout);
        const createdAtMs = new Map(Array.from(segments, ([segmentId, segment]) => [segmentId, segment.createdAtMs]));
        const arrivals = await waitForArrivals(this.from.cluster, {
          ...waiting,
          judged: this.to.cluster,
          patienceMs: CURSOR_MS,
        });
        const standby = { ends, createdAtMs, arrivals, ...(stepBackMs > 0 && { stepBackMs }) };
        this.prepared = {
          before,
          standby: { ...standby, copyRuns: await copyRunsOn(this.to, this.from, layout, standby) },
        };
        if (isComplete) covered = version;
        this.reportAll('candidate', undefined);
      } catch (error) {
        signal.throwIfAborted();
        this.reportAll('candidate', messageOf(error));
      }
    }
  }

  /** Observes the subscriptions and takes snapshots in turn, and stores the records. Returns when one of them was undone. */
  private async follow(first: Layout, signal: AbortSignal): Promise<void> {
    const { clock } = this.options;
    for (let layout = first; ;) {
      const { entries } = this.counter;
      const observations: (() => void)[] = [];
      await this.forEach('observe', async (followed) => {
        observations.push(await this.observe(followed, layout));
      });
      const { prepared } = this;
      this.prepared = undefined;
      const snapshot = await this.counter.snapshot(signal);
      // Only the snapshot shows that no restore and no new topic has emptied the backlog.
      for (const accept of observations) accept();
      layout = snapshot.layout;
      this.layout = layout;
      const stored = await this.store.load();
      if (this.followed.some((followed) => followed.isUndone(stored))) return;
      let isQuiet = prepared === undefined;
      for (const followed of this.followed) {
        if (prepared !== undefined) followed.tracker.add({ ...prepared, snapshot: snapshot.tallies });
        if (followed.observedAtMs === undefined) continue;
        const repeats = await this.write(followed, followed.observedAtMs, stored.get(followed.name));
        if (followed.hasBacklog || repeats !== followed.unproven) isQuiet = false;
      }
      this.reportAll('session', undefined);
      const quietUntilMs = clock.now() + (isQuiet ? QUIET_MS : 0);
      do await clock.sleep(POLL_MS, signal);
      while (this.counter.entries === entries && this.prepared === undefined && clock.now() < quietUntilMs);
    }
  }

  /** Returns a function that passes the observation to the tracker. */
  private async observe(followed: Followed, layout: Layout): Promise<() => void> {
    const { clock } = this.options;
    const atMs = Math.floor(timeOfDay(clock));
    followed.observedAtMs = undefined;
    const counted = this.counter.tallies;
    const observed = await this.from.observe(followed.name).catch(async (error: unknown) => {
      // A deleted subscription may return before the next regular look, and only its absence shows that it is a new one.
      if (error instanceof IsthmusError && followed.watch.allows.failover) await followed.watch.applyRule();
      throw error;
    });
    // Consumers may acknowledge and leave between two regular looks.
    if (followed.watch.awaitsConsumers) await followed.watch.applyRule();
    followed.hasBacklog = [...observed.values()].some(({ backlog }) => backlog > 0);
    followed.observedAtMs = atMs;
    return () => followed.tracker.observe(layout, counted, observed);
  }

  /** Stores a record, and returns its number of repeats. The evidence of an earlier session stays true, so it is kept. */
  private async write(followed: Followed, atMs: number, stored: FailoverRecord | undefined) {
    const { name, tracker, unproven, watch } = followed;
    const standby = tracker.standby && { ...tracker.standby, isInDoubt: !watch.allows.failover };
    const evidence = standby === undefined ? stored?.evidence : formatStandbyPosition(standby);
    const bound = tracker.repeats(this.counter.tallies);
    const repeats = bound === undefined ? undefined : bound + unproven;
    const rewound = tracker.rewound(this.counter.tallies);
    const lacking = Math.max(rewound, watch.gauge.lacking(stored?.lacking));
    const lackingUpToMs = followed.openLack(stored, atMs);
    await this.store.write(name, {
      atMs,
      ...(lacking > 0 && { lacking }),
      ...(lackingUpToMs !== undefined && { lackingUpToMs }),
      ...(rewound > 0 && { isRewound: true }),
      ...(repeats === undefined ? {} : { repeats }),
      ...(evidence === undefined ? {} : { evidence }),
    });
    followed.writtenAtMs = atMs;
    return repeats;
  }

  private async advance(signal: AbortSignal): Promise<void> {
    const { from, to } = this;
    for (; ; await this.options.clock.sleep(MOVE_MS, signal)) {
      await this.forEach('advance', async (followed) => {
        const { name: subscription, tracker, advanced } = followed;
        const { standby } = tracker;
        if (signal.aborted || (await to.consumers(subscription)) > 0 || standby === advanced) return;
        await followed.watch.applyRule();
        if (!followed.watch.allows.advance) return;
        const { writtenAtMs } = followed;
        if (followed.isUndone(await this.store.load(), writtenAtMs)) return;
        try {
          const advance = { subscription, source: from.cluster, to, standby, scope: 'backlog', signal } as const;
          const step = () => advanceMirror(advance, followed.unproven > 0);
          followed.unproven = (await followed.watch.gauge.syncing(step)).unproven;
          followed.advanced = standby;
        } catch (error) {
          if (!signal.aborted) throw new Error(`${to.cluster} keeps the consumed messages: ${messageOf(error)}`);
        }
      });
    }
  }

  /** Runs a step for each subscription. The failure of one subscription does not affect the others. */
  private async forEach(step: FollowerStep, task: (followed: Followed) => Promise<void>): Promise<void> {
    for (const followed of this.followed) {
      this.options.report(followed.name, step, await task(followed).then(() => undefined, messageOf));
    }
  }

  private reportAll(step: FollowerStep, reason: string | undefined): void {
    for (const { name } of this.followed) this.options.report(name, step, reason);
  }
}
