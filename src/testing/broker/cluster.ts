/** One cluster of `testBroker`: its store, and the process that runs on it. */
import { checkList, IsthmusError, messageOf, show } from '../../modules/errors.js';
import type { Shape } from '../../modules/join-lattice/index.js';
import { type ClusterName, othersOf } from './history.js';
import type { HistoryPace } from './history-pace.js';
import type { BrokerJudge, Place, Producer } from './judge.js';
import {
  type BrokerProcess,
  type BrokerRegions,
  type BrokerSetup,
  type BrokerStores,
  type BrokerTopics,
  checkBroker,
  type OpenBroker,
} from './setup.js';
import { Injected, StoreFaults } from './store-faults.js';

/** Sends a request to another cluster. */
export type Send = (to: ClusterName, name: string, args: readonly unknown[]) => Promise<unknown>;

/** The calls of the test that change something, and that a fault can strike. */
export type OwnCall = Producer | 'reshape' | 'prune' | 'expire';

interface Writing {
  readonly padding?: string;
  readonly producer?: Producer;
}

type Call = (broker: OpenBroker<object>) => unknown;

export class BrokerCluster {
  readonly faults: StoreFaults;
  /** The last error of the broker that no fault has caused. */
  lastError: string | undefined;
  /** Each `wait` of the broker lasts at least so long. */
  leastWaitMs = 0;
  private broker: OpenBroker<object> | undefined;
  private resume: (() => unknown) | undefined;
  private life = new AbortController();
  /** Two calls of one name never overlap, so that the messages of a producer have an order. */
  private readonly running = new Map<OwnCall, Promise<void>>();
  private readonly failed = new Map<OwnCall, Call>();
  private readonly serving = new Set<Promise<unknown>>();

  constructor(
    readonly name: ClusterName,
    public setup: BrokerSetup<object>,
    private readonly world: { readonly pace: HistoryPace; readonly judge: BrokerJudge; readonly send: Send },
  ) {
    this.faults = new StoreFaults(world.pace);
    this.takeSetup(setup);
  }

  /** The next process runs on this store. */
  takeSetup(setup: BrokerSetup<object>): void {
    this.setup = setup;
    setup.intercept?.(this.faults.step);
    setup.interceptDecode?.(this.faults.decodeStep);
  }

  has(call: Exclude<OwnCall, Producer>): boolean {
    return this.broker?.[call] !== undefined;
  }

  get topics(): BrokerTopics | undefined {
    return this.broker?.topics;
  }

  get stores(): BrokerStores | undefined {
    return this.broker?.stores;
  }

  get regions(): BrokerRegions | undefined {
    return this.broker?.regions;
  }

  async open(): Promise<void> {
    this.life = new AbortController();
    this.faults.revive();
    const process = this.newProcess(this.life.signal);
    const broker = await this.spared('open', () => this.setup.open(process));
    checkBroker(broker);
    this.broker = broker;
  }

  /** Ends the process. The requests that it has sent still arrive. */
  async close(): Promise<void> {
    const { broker } = this;
    this.broker = undefined;
    try {
      await this.finishCalls();
    } finally {
      this.life.abort();
      await this.spared('close', () => broker?.close?.());
    }
  }

  /** Waits for the calls of the test, and for the requests that are being served. */
  async finishCalls(): Promise<void> {
    const { pace } = this.world;
    for (const [name, call] of this.running) await pace.until(this.nameOf(name), call);
    await pace.until(`a request to ${this.name}`, Promise.allSettled(this.serving));
  }

  async serve(name: string, args: readonly unknown[]): Promise<unknown> {
    const { broker } = this;
    if (broker === undefined || this.faults.isCrashed) throw new Injected(`${this.name} is down`);
    const response = this.faults.expose(name, () => {
      const handle: unknown = Reflect.get(broker.requests, name);
      if (typeof handle === 'function') return handle.apply(broker.requests, args);
      throw new Error(`\`requests\` of ${this.name} has no method \`${name}\``);
    });
    this.serving.add(response);
    try {
      return await response;
    } catch (error) {
      this.note(`the request \`${name}\` to ${this.name}`, error);
      throw error;
    } finally {
      this.serving.delete(response);
    }
  }

  /** Each attempt has new messages, because a broker need not deduplicate the retries of its producers. */
  produce(keys: readonly string[], { padding = '', producer = 'produce' }: Writing = {}): Promise<void> {
    const { judge } = this.world;
    return this.begin(producer, async (broker) => {
      const messages = keys.map((key) => judge.newMessage(this.name, producer, key, padding));
      await broker.produce([...messages]);
      judge.confirmed(messages);
    });
  }

  async createTopic(topic: string): Promise<void> {
    await this.spared('topics.create', () => this.topics?.create(topic));
  }

  async deleteTopic(topic: string): Promise<void> {
    await this.spared('topics.delete', () => this.topics?.delete?.(topic));
  }

  async produceIn(place: Place, keys: readonly string[]): Promise<void> {
    const { judge } = this.world;
    const messages = keys.map((key) => judge.newMessage(this.name, 'produce', key, '', place));
    await this.spared('topics.produce', () => this.topics?.produce(place.topic, [...messages]));
    judge.confirmed(messages);
  }

  reshape(shape: Shape): Promise<void> {
    return this.begin('reshape', (broker) => broker.reshape?.(shape));
  }

  prune(): Promise<void> {
    return this.begin('prune', (broker) => broker.prune?.());
  }

  expire(): Promise<void> {
    return this.begin('expire', (broker) => {
      this.world.judge.expiring(this.name);
      return broker.expire?.();
    });
  }

  async pauseReplica(): Promise<void> {
    this.resume ??= await this.spared('pauseReplica', () => this.setup.pauseReplica?.());
  }

  async resumeReplica(): Promise<void> {
    const { resume } = this;
    this.resume = undefined;
    if (resume !== undefined) await this.spared('the function from `pauseReplica`', resume);
  }

  /** Makes each failed call again. Describes a call that still fails. */
  async retryCalls(): Promise<string | undefined> {
    await this.finishCalls();
    for (const [name, call] of [...this.failed]) await this.begin(name, call);
    await this.finishCalls();
    const [name] = this.failed.keys();
    return name && `progress: ${this.nameOf(name)} keeps failing`;
  }

  /** Without a place, it consumes the first topic. */
  async consume(place?: Place): Promise<void> {
    const { opened, topics } = this;
    const next = () => (place === undefined || topics === undefined ? opened.consume() : topics.consume(place.topic));
    for (;;) {
      const batches = await this.spared('consume', next);
      checkList('the result of `consume`', batches);
      if (batches.every((batch) => batch?.messages?.length === 0)) return;
      for (const batch of batches) {
        checkList('`messages` of a consumed batch', batch?.messages);
        checkList('`segment.entryBucketSplits` of a consumed batch', batch.segment?.entryBucketSplits);
        this.world.judge.consumed(this.name, batch, place);
      }
    }
  }

  async backlog(): Promise<number> {
    const backlog = await this.spared('backlog', () => this.opened.backlog());
    if (typeof backlog === 'number' && !Number.isNaN(backlog)) return backlog;
    throw new IsthmusError('invalidArgument', `the result of \`backlog\` is ${show(backlog)}: must be a number`);
  }

  /** Makes a call during which no fault strikes the store, and lets time pass until it returns. */
  spared<Result>(name: string, call: () => Promise<Result> | Result): Promise<Result> {
    return this.world.pace.finish(this.nameOf(name), this.faults.spare(call));
  }

  private get opened(): OpenBroker<object> {
    if (this.broker === undefined) throw new Error(`${this.name} is not open`);
    return this.broker;
  }

  /** Returns when the call has ended, or when a statement is held, so that the next steps race with the call. */
  private async begin(name: OwnCall, call: Call): Promise<void> {
    const { pace } = this.world;
    const earlier = this.running.get(name);
    if (earlier !== undefined) await pace.until(this.nameOf(name), earlier);
    const broker = this.opened;
    const ended = this.faults
      .expose(name, () => call(broker))
      .then(
        () => void this.failed.delete(name),
        (error: unknown) => {
          this.failed.set(name, call);
          this.note(this.nameOf(name), error);
        },
      )
      .finally(() => this.running.delete(name));
    this.running.set(name, ended);
    await pace.until(this.nameOf(name), ended, () => pace.isHolding);
  }

  private newProcess(signal: AbortSignal): BrokerProcess<object> {
    const { pace, judge, send } = this.world;
    const request = async (to: ClusterName, name: string, args: readonly unknown[]) => {
      const checkAlive = () => {
        if (signal.aborted || this.faults.isCrashed) throw new Injected(`${this.name} has crashed`);
      };
      checkAlive();
      const response = await send(to, name, args);
      checkAlive();
      return response;
    };
    // All waits end at a crash, because `close` may wait for the loops.
    const waiting = new Set<() => void>();
    signal.addEventListener('abort', () => {
      for (const end of waiting) end();
    });
    return {
      peers: new Map(othersOf(this.name).map((to) => [to, withAnyMethod((name, args) => request(to, name, args))])),
      wait: (ms) =>
        new Promise((resolve) => {
          pace.isWaitUsed = true;
          waiting.add(resolve);
          void pace.sleep(Math.max(ms, this.leastWaitMs)).then(() => {
            waiting.delete(resolve);
            resolve();
          });
        }),
      onError: (error) => {
        // The store of a crashed process may return anything.
        if (signal.aborted) return;
        judge.reported(this.name, error);
        this.note(`a loop of ${this.name}`, error);
      },
      signal,
    };
  }

  private note(what: string, error: unknown): void {
    if (!isInjected(error)) this.lastError = `${what} has last failed with: ${messageOf(error)}`;
  }

  private nameOf(call: string): string {
    return `\`${call === 'secondProduce' ? 'produce' : call}\` on ${this.name}`;
  }
}

function isInjected(error: unknown): boolean {
  return error instanceof Injected || (error instanceof Error && isInjected(error.cause));
}

/** A peer exists before its cluster is open, so its methods are not known yet. */
function withAnyMethod(call: (name: string, args: readonly unknown[]) => Promise<unknown>): object {
  return new Proxy(
    {},
    {
      get(plain, name) {
        // `await` and `JSON.stringify` look for the last two.
        if (typeof name === 'symbol' || name in plain || name === 'then' || name === 'toJSON')
          return Reflect.get(plain, name);
        return (...args: unknown[]) => call(name, args);
      },
    },
  );
}
