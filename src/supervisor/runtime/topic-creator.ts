/**
 * Creates a topic on one remote cluster if that is allowed, and runs a replicator while the topic exists on both clusters.
 * The decisions are made in `supervisor/core/topic-creation`.
 */

import { messageOf } from '../../modules/errors.js';
import { BackgroundTasks, Backoff, EventStream, Notifier, systemClock, Timer } from '../../platform/index.js';
import { newCounters } from '../core/replication/index.js';
import {
  CREATION_REASONS,
  type Creation,
  type CreationChange,
  type CreationCounters,
  type CreationDecision,
  type CreationEffect,
  type CreationEvent,
  type CreationOptions,
  type CreationState,
  type LookUp,
  type ReplicationScope,
  startCreation,
  stepCreation,
} from '../core/topic-creation/index.js';
import type {
  Clock,
  CreationResult,
  Random,
  TopicAdmin,
  TopicAttributes,
  TopicKind,
  TopicName,
} from '../ports/index.js';
import { answerOf, ClusterAdmin, type ConnectAdmin } from './cluster-admin.js';
import type { Replicator, ReplicatorStatus } from './replicator.js';
import type { ProducerPermit, ReplicatorRun } from './replicator-run.js';

/** What a topic creator needs from its host: access to both clusters, and a function that creates the replicator. */
export interface TopicCreatorPorts {
  /** The source cluster, which the topic creator never modifies. */
  readonly local: ConnectAdmin<Pick<TopicAdmin, 'lookUps'>>;
  readonly remote: ConnectAdmin<TopicAdmin>;
  /** Creates a replicator. The topic creator starts each replicator once, and stops it once. */
  readonly replicator: (run: ReplicatorRun) => Pick<Replicator, 'start' | 'stop' | 'status'>;
  /** The clock; default: that of this process. */
  readonly clock?: Clock;
  /** The source of random numbers; default: `Math.random`. */
  readonly random?: Random;
  /** Schedules each request that looks up or creates the topic, to limit concurrency across topics. Default: run immediately. */
  readonly inTurn?: <Result>(work: () => Promise<Result>) => Promise<Result>;
}

/** The options of `createTopicCreator`. */
export interface TopicCreatorOptions extends CreationOptions {
  readonly topic: TopicName;
  /** The remote cluster's name. */
  readonly cluster: string;
  /** If true, a created topic gets the properties, policies and subscriptions of the source topic. Default: false. */
  readonly copyAttributes?: boolean;
  /** @internal After each of these pauses, a created topic also gets the subscriptions that its source has got meanwhile. */
  readonly subscriptionPausesMs?: readonly number[];
  /** Time limit of one look-up of the topic, or of its creation, in milliseconds; default 30,000. */
  readonly callLimitMs?: number;
}

/**
 * The combined status of a topic creator and its replicator. While no replicator runs, `failure` gives the reason, and the
 * segments and counters come from the last replicator that ran.
 */
export interface TopicCreatorStatus extends ReplicatorStatus {
  readonly creation: {
    /** In the state `waiting`, replication will start without intervention. In the state `stopped`, an operator has to act. */
    readonly state: 'running' | 'waiting' | 'stopped';
    /** The latest decision on whether to create and replicate the topic; absent before the topic was first looked up. */
    readonly decision?: CreationDecision;
    /** The remote's response to the latest topic creation request. To learn whether the topic exists, see `decision`. */
    readonly answer?: string;
    /** Which attributes the created topic still lacks, and why. The topic creator keeps trying to add them. */
    readonly missingAttributes?: string;
    /** Advice for the operator while the topic is not replicated. */
    readonly remedy?: string;
    readonly counters: CreationCounters;
  };
}

/** What a topic creator reports to a `for await` loop over it. */
export type TopicCreatorEvent =
  /** A change in the topic creator's state that the application should log. Each change is reported once. */
  | { readonly type: 'changed'; readonly change: CreationChange }
  /** The remote has answered a request to create the topic. The topic creator then checks whether the topic exists. */
  | { readonly type: 'created'; readonly creation: Creation; readonly answer: string }
  /** The replicator could not be created, started or stopped. */
  | { readonly type: 'failed'; readonly error: unknown };

/** Creates one topic on one remote and replicates it. Iterating over it yields the events that occur from then on. */
export interface TopicCreator extends AsyncIterable<TopicCreatorEvent> {
  start(): void;
  /** Stops the topic creator and its replicator. A creation request that is in flight may still take effect on the remote. */
  stop(): Promise<void>;
  status(): TopicCreatorStatus;
  /** Looks up the topic immediately instead of at the next interval, for example after an operator has changed the topic. */
  check(): void;
}

/** Creates a topic creator for one topic and one remote. It can be started once. Throws `invalidArgument` for invalid options. */
export function createTopicCreator(ports: TopicCreatorPorts, options: TopicCreatorOptions): TopicCreator {
  return new RunningTopicCreator(ports, options);
}

/** The attributes that a created topic lacks or may lack. `attributes` is undefined if the remote has not said which. */
interface OwedAttributes {
  readonly creation: Creation;
  readonly attributes: TopicAttributes | undefined;
  readonly reason: string;
}

const NEW_TOPICS: { readonly [type in Creation['type']]?: TopicKind } = {
  createPlain: 'plain',
  createPartitioned: 'partitioned',
  createScalable: 'scalable',
};

class RunningTopicCreator implements TopicCreator {
  private state: CreationState;
  private readonly firstEffects: readonly CreationEffect[];
  private readonly local: ClusterAdmin<Pick<TopicAdmin, 'lookUps'>>;
  private readonly remote: ClusterAdmin<TopicAdmin>;
  private readonly clock: Clock;
  private readonly random: Random;
  private readonly timer: Timer;
  private readonly events = new EventStream<TopicCreatorEvent>();
  private readonly decided = new Notifier();
  private readonly tasks: BackgroundTasks;
  private readonly queue: CreationEvent[] = [];
  private isStepping = false;
  private isStarted = false;
  private answer: string | undefined;
  private owed: OwedAttributes | undefined;
  private isAdding = false;
  private current: ReplicatorRun | undefined;
  /** The running replicator. If none runs, the last one that did. */
  private replicator: ReturnType<TopicCreatorPorts['replicator']> | undefined;

  constructor(
    private readonly ports: TopicCreatorPorts,
    private readonly options: TopicCreatorOptions,
  ) {
    const { clock = systemClock, random = { next: Math.random } } = ports;
    const { callLimitMs = 30_000 } = options;
    this.clock = clock;
    this.random = random;
    this.local = new ClusterAdmin(ports.local, clock, callLimitMs);
    this.remote = new ClusterAdmin(ports.remote, clock, callLimitMs);
    this.tasks = new BackgroundTasks();
    this.timer = new Timer(clock, () => this.dispatch({ type: 'tick' }));
    const { state, effects } = startCreation(options);
    this.state = state;
    this.firstEffects = effects;
  }

  start(): void {
    if (this.isStarted) return;
    this.isStarted = true;
    this.perform(this.firstEffects);
  }

  async stop(): Promise<void> {
    this.isStarted = true;
    this.dispatch({ type: 'end' });
    this.timer.clear();
    await this.tasks.stop();
    this.events.close();
  }

  check(): void {
    if (this.isStarted) this.dispatch({ type: 'ask' });
  }

  status(): TopicCreatorStatus {
    const { decision, replicator, counters, hasEnded } = this.state;
    const none = { remote: this.options.cluster, segments: [], counters: newCounters(), pinnedSegments: [] };
    const last: ReplicatorStatus = this.replicator?.status() ?? { ...none, state: 'idle' };
    const creation = {
      ...(decision === undefined ? {} : { decision }),
      ...(this.answer === undefined ? {} : { answer: this.answer }),
      ...(this.owed === undefined || replicator.type !== 'running' ? {} : { missingAttributes: this.owed.reason }),
      counters,
    };
    if (replicator.type === 'running') return { ...last, creation: { state: 'running', ...creation } };
    const state = hasEnded ? 'stopped' : 'idle';
    if (decision === undefined) return { ...last, state, creation: { state: 'waiting', ...creation } };
    const remedy = CREATION_REASONS[decision.reason];
    return {
      ...last,
      state,
      failure: `notReady: ${wordsOf(decision)}`,
      creation: { state: decision.type === 'stop' ? 'stopped' : 'waiting', ...creation, remedy },
    };
  }

  [Symbol.asyncIterator](): AsyncIterator<TopicCreatorEvent> {
    return this.events.read();
  }

  /** Feeds events to the state machine one at a time. Re-entrant calls only queue their event, so that effects run in order. */
  private dispatch(event: CreationEvent): void {
    this.queue.push(event);
    if (this.isStepping) return;
    this.isStepping = true;
    for (let next = this.queue.shift(); next !== undefined; next = this.queue.shift()) {
      const { state, effects } = stepCreation(this.state, next);
      this.state = state;
      this.perform(effects);
    }
    this.isStepping = false;
    this.decided.wake();
  }

  private perform(effects: readonly CreationEffect[]): void {
    for (const effect of effects) {
      switch (effect.type) {
        case 'look':
          this.run(this.look(effect.lookId));
          break;
        case 'create':
          this.run(this.create(effect.creation));
          break;
        case 'start':
          this.begin(effect.scope);
          break;
        case 'stop':
          this.run(this.rest());
          break;
        case 'wake':
          this.timer.set(effect.atMs);
          break;
        case 'log':
          this.events.emit({ type: 'changed', change: effect.change });
          break;
      }
    }
  }

  private async look(lookId: number): Promise<void> {
    const { topic } = this.options;
    const { signal } = this.tasks;
    const [local, remote] = await this.inTurn(() =>
      Promise.all([this.local.shape(topic, signal), this.remote.shape(topic, signal)]),
    );
    this.dispatch({ type: 'looked', lookId, local, remote, ...this.drawn() });
  }

  private async create(creation: Creation): Promise<void> {
    const answer = await this.inTurn(async () => {
      const attributes = await this.attributesFor(creation);
      // Do not create the remote topic if the source's properties and policies are unreadable: they are copied only at creation.
      if (attributes?.type === 'missing') return 'failed: the topic no longer exists on the source';
      if (attributes?.type === 'failed')
        return `failed: its attributes on the source are unknown: ${attributes.reason}`;
      return this.remote.use(
        this.tasks.signal,
        async (admin, signal) => answerOf(await this.createOn(admin, creation, attributes?.value, signal)),
        ({ failure, reason }) => `${failure}: ${reason}`,
      );
    });
    this.answer = answer;
    this.events.emit({ type: 'created', creation, answer });
    this.dispatch({ type: 'created' });
  }

  /** Creates the topic, and notes which of its attributes it may lack. The result may arrive after the time limit of the call. */
  private async createOn(
    admin: TopicAdmin,
    creation: Creation,
    attributes: TopicAttributes | undefined,
    signal: AbortSignal,
  ): Promise<CreationResult> {
    const before = this.owed;
    // If no answer arrives, the topic may exist without them.
    if (attributes !== undefined && admin.addAttributes !== undefined) {
      this.owe({ creation, attributes, reason: 'the request that created it was not answered' });
    }
    const result = await admin.create(this.options.topic, creation, signal, attributes);
    if (result.type === 'incomplete') this.owe({ creation, attributes: result.missing, reason: result.reason });
    else if (result.type === 'done' && attributes !== undefined) this.owe(undefined);
    else if (result.type !== 'failed') this.owe(before);
    if (attributes !== undefined && (result.type === 'done' || result.type === 'incomplete'))
      this.run(this.addLateSubscriptions(creation, attributes));
    return result;
  }

  /** An application creates its subscriptions after its topic, so the first read of the attributes can be too early. */
  private async addLateSubscriptions(creation: Creation, first: TopicAttributes): Promise<void> {
    const known = new Set(Object.keys(first.subscriptions));
    for (const pauseMs of this.options.subscriptionPausesMs ?? []) {
      await this.clock.sleep(pauseMs, this.tasks.signal);
      const read = await this.inTurn(() => this.attributesFor(creation));
      const all = read?.type === 'found' ? Object.entries(read.value.subscriptions) : [];
      const late = all.filter(([name]) => !known.has(name));
      if (late.length === 0) continue;
      for (const [name] of late) known.add(name);
      const { properties = {}, policies = {}, subscriptions = {} } = this.owed?.attributes ?? {};
      const attributes = { properties, policies, subscriptions: { ...subscriptions, ...Object.fromEntries(late) } };
      this.owe({ creation, attributes, reason: 'the source has got further subscriptions' });
    }
  }

  private owe(owed: OwedAttributes | undefined): void {
    this.owed = owed;
    if (owed?.attributes === undefined || this.isAdding) return;
    this.isAdding = true;
    this.run(this.addOwed());
  }

  /** Adds the attributes that the created topic lacks, with a backoff, until it has all of them. */
  private async addOwed(): Promise<void> {
    const { topic, retryInitialMs: initialMs = 1_000, retryMaxMs: maxMs = 60_000 } = this.options;
    const { signal } = this.tasks;
    const backoff = new Backoff(this.clock, { initialMs, maxMs }, this.random);
    for (;;) {
      // Wait until the topic is known to exist, because a request for a subscription could create it.
      while (this.owed !== undefined && this.state.replicator.type !== 'running') await this.decided.changed(signal);
      const { owed } = this;
      const kind = owed && NEW_TOPICS[owed.creation.type];
      if (owed?.attributes === undefined || kind === undefined) break;
      const { creation, attributes } = owed;
      const result = await this.inTurn(() =>
        this.remote.use<CreationResult | undefined>(
          signal,
          async (admin, limited) => admin.addAttributes?.(topic, kind, attributes, limited),
          () => undefined,
        ),
      );
      if (result?.type === 'done') {
        this.owed = undefined;
        this.answer = 'done';
        this.events.emit({ type: 'created', creation, answer: this.answer });
        break;
      }
      if (result?.type === 'incomplete' && this.owed === owed) {
        this.owed = { creation, attributes: result.missing ?? attributes, reason: result.reason };
      }
      await this.clock.sleep(backoff.nextMs(), signal);
    }
    this.isAdding = false;
  }

  /** Reads the properties, policies and subscriptions to copy to a new topic; undefined if none are copied. */
  private async attributesFor({ type }: Creation): Promise<LookUp<TopicAttributes> | undefined> {
    const { topic, copyAttributes } = this.options;
    const kind = NEW_TOPICS[type];
    if (kind === undefined || copyAttributes !== true) return undefined;
    return this.local.use<LookUp<TopicAttributes>>(
      this.tasks.signal,
      ({ lookUps }, signal) => lookUps.attributes(topic, kind, signal),
      (failed) => ({ type: 'failed', ...failed }),
    );
  }

  private begin(scope: ReplicationScope): void {
    const run: ReplicatorRun = {
      scope,
      permit: (partition) => this.permit(run, partition),
      // Ignore reports of a replicator that was already stopped, because they say nothing about the one that runs now.
      lost: () => {
        if (this.isCurrent(run)) this.dispatch({ type: 'lost' });
      },
    };
    this.current = run;
    try {
      this.replicator = this.ports.replicator(run);
      this.replicator.start();
    } catch (error) {
      this.events.emit({ type: 'failed', error });
      this.dispatch({ type: 'stopped', failure: messageOf(error), ...this.drawn() });
    }
  }

  private isCurrent(run: ReplicatorRun): boolean {
    return this.current === run && this.state.replicator.type === 'running';
  }

  private async rest(): Promise<void> {
    try {
      await this.replicator?.stop();
    } catch (error) {
      this.events.emit({ type: 'failed', error });
    }
    this.dispatch({ type: 'stopped', ...this.drawn() });
  }

  private async permit(run: ReplicatorRun, partition: number | undefined): Promise<ProducerPermit> {
    const neededLookId = this.state.lookId + 1;
    this.dispatch({ type: 'ask' });
    while (this.isCurrent(run) && this.state.decidedLookId < neededLookId) {
      // Ignore the rejection: it only means that the topic creator has stopped, which also ends this loop.
      await this.decided.changed(this.tasks.signal).catch(() => undefined);
    }
    const { decision } = this.state;
    if (decision === undefined) return refuse('no look-up yet');
    const scope = 'scope' in decision ? decision.scope : undefined;
    if (scope === undefined) return refuse(wordsOf(decision));
    if (!this.isCurrent(run)) return refuse('the replicator is being stopped');
    if (partition === undefined || (scope.type === 'partitioned' && scope.partitions.includes(partition))) {
      return { type: 'granted' };
    }
    return refuse(`partition ${partition} is not replicated: ${wordsOf(decision)}`);
  }

  private inTurn<Result>(work: () => Promise<Result>): Promise<Result> {
    return this.ports.inTurn === undefined ? work() : this.ports.inTurn(work);
  }

  private drawn(): { readonly nowMs: number; readonly random: number } {
    return { nowMs: this.clock.now(), random: this.random.next() };
  }

  private run(task: Promise<void>): void {
    this.tasks.run(task, (error) => this.events.emit({ type: 'failed', error }));
  }
}

function refuse(why: string): ProducerPermit {
  return { type: 'refused', reason: `notReady: ${why}` };
}

function wordsOf({ reason, message }: CreationDecision): string {
  return `${reason}: ${message}`;
}
