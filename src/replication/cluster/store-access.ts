/**
 * The only way of the sender to the topics of the store. It limits how much work runs at a time. The other work waits here, and not in the
 * host's pool of connections, where it would delay the producers and the receiver, and would seem to hang.
 */
import { checkFunctions } from '../../modules/errors.js';
import { Fifo } from '../../modules/fifo.js';
import type { Outcome } from '../../modules/tasks/index.js';
import type { ClusterClock, ReportFacts } from './clock.js';
import { inTransaction } from './records.js';
import type { ClusterStore, TopicReads, TopicWork } from './store.js';

const TOPICS_AT_ONCE = 32;
/** After this time, work that seems to hang gives up its slot, so that it cannot hold up all other work. */
const PATIENCE_MS = 500;
/** A transaction has several steps, so it may take so many times as long as another call. */
const MAX_STEPS = 8;
/** After so long without the end of any work, the time of the last work says nothing about the store. */
const SILENCE_MS = 3_000;

/** No amount of writes may starve a join, or the release of batches. */
const URGENT_IN_ROW = 3;

/** Known writes and the calls of the host are `urgent`. While such work waits, the `background` gets only a share. */
export type Urgency = (typeof URGENCIES)[number];

export const URGENCIES = ['urgent', 'background'] as const;

export interface LimitedStore<Data> extends ClusterStore<Data> {
  readonly topicsAtOnce: number;
  /** Gives all calls of `work` one slot. Take it for work with a timeout, which must not count the wait for a slot. */
  inOneSlot<Value>(work: (store: ClusterStore<Data>) => Promise<Value>): Promise<Value>;
}

type Work<Value> = (slot: Slot) => Promise<Value> | Value;

interface Slot {
  /** Its start, or its last response of the store. */
  sinceMs: number;
}

interface Waiting {
  readonly sinceMs: number;
  start(): void;
}

export class StoreAccess<Data> {
  /** The number of slots. */
  readonly limit: number;
  readonly #running = new Set<Slot>();
  readonly #waiting = { urgent: new Fifo<Waiting>(), background: new Fifo<Waiting>() };
  /** The longest of the calls that have just ended. Work that needs no store ends at once, and says nothing about its speed. */
  #lastEnd = { atMs: 0, elapsedMs: 0 };
  #urgentInRow = 0;

  constructor(
    private readonly store: ClusterStore<Data>,
    private readonly clock: ClusterClock,
  ) {
    this.limit = store.topicsAtOnce ?? TOPICS_AT_ONCE;
  }

  /** How long the oldest work in the lines has waited. */
  get delayMs(): number {
    const { nowMs } = this.clock;
    const { urgent, background } = this.#waiting;
    return nowMs - Math.min(urgent.first?.sinceMs ?? nowMs, background.first?.sinceMs ?? nowMs);
  }

  /** All reads of `work` share one slot, so `work` must not ask for another. After the end of the replication, no work starts. */
  read<Value>(
    name: string,
    urgency: Urgency,
    work: (topic: TopicReads<Data>, store: ClusterStore<Data>) => Promise<Value>,
  ): Promise<Value> {
    return this.#inSlot(urgency, (slot) => {
      const step = async <Result>(call: () => Promise<Result>): Promise<Result> => {
        const result = await call();
        this.#takeResponse(slot);
        return result;
      };
      return work(readsThrough(this.store.topic(name), step), this.store);
    });
  }

  write<Value>(name: string, urgency: Urgency, work: TopicWork<Data, Value>): Promise<Value> {
    return this.run(urgency, () => inTransaction(this.store, name, work));
  }

  /** Like `read`, but it returns a failure as a value, and the clock reports work that hangs. The wait for the slot does not count. */
  call<Value>(
    what: string,
    place: ReportFacts & { readonly topic: string },
    urgency: Urgency,
    work: (topic: TopicReads<Data>) => Promise<Value>,
  ): Promise<Outcome<Value>> {
    return this.run(urgency, (store) => this.clock.call(what, () => work(store.topic(place.topic)), place));
  }

  /** With a free slot, `work` starts at once. */
  run<Value>(urgency: Urgency, work: (store: ClusterStore<Data>) => Promise<Value> | Value): Promise<Value> {
    return this.#inSlot(urgency, () => work(this.store));
  }

  /** Resolves when the work that waits in this line now has started. */
  untilTurn(urgency: Urgency): Promise<void> {
    return new Promise((start) => {
      this.#waiting[urgency].push({ sinceMs: this.clock.nowMs, start });
      this.#startWork();
    });
  }

  /** A store whose calls for topics each take a slot in the background. */
  inBackground(): LimitedStore<Data> {
    const { store } = this;
    const { listGenerations, replaceState } = store;
    return {
      topicsAtOnce: this.limit,
      inOneSlot: (work) => this.run('background', work),
      topic: (name) => readsThrough(store.topic(name), (call) => this.run('background', call)),
      transaction: (name, work) => this.run('background', () => store.transaction(name, work)),
      listTopics: () => store.listTopics(),
      ...(listGenerations !== undefined && { listGenerations: () => listGenerations.call(store) }),
      loadState: () => store.loadState(),
      saveState: (text) => store.saveState(text),
      ...(replaceState !== undefined && { replaceState: replaceState.bind(store) }),
    };
  }

  tick(): void {
    for (const slot of this.#running) if (this.#seemsToHang(slot)) this.#running.delete(slot);
    this.#startWork();
  }

  #inSlot<Value>(urgency: Urgency, work: Work<Value>): Promise<Value> {
    return new Promise((resolve, reject) => {
      const start = (): void => this.#occupy(work, resolve, reject);
      this.#waiting[urgency].push({ sinceMs: this.clock.nowMs, start });
      this.#startWork();
    });
  }

  /** A store that keeps answering, and takes as long for other work, is only slow, and more calls would make it slower. */
  #seemsToHang({ sinceMs }: Slot): boolean {
    const { nowMs } = this.clock;
    const isStoreSilent = nowMs - this.#lastEnd.atMs >= SILENCE_MS;
    const usualMs = isStoreSilent ? 0 : MAX_STEPS * this.#lastEnd.elapsedMs;
    return nowMs - sinceMs >= Math.max(PATIENCE_MS, usualMs);
  }

  /** Each call of the store passes here, so it makes as few promises as it can. */
  #occupy<Value>(work: Work<Value>, resolve: (value: Value) => void, reject: (cause: unknown) => void): void {
    const slot = { sinceMs: this.clock.nowMs };
    this.#running.add(slot);
    // A host that throws at once must not start the next work within this one.
    Promise.try(work, slot).then(
      (value) => {
        this.#free(slot);
        resolve(value);
      },
      (cause: unknown) => {
        this.#free(slot);
        reject(cause);
      },
    );
  }

  #free(slot: Slot): void {
    this.#takeResponse(slot);
    this.#running.delete(slot);
    this.#startWork();
  }

  #takeResponse(slot: Slot): void {
    const { nowMs } = this.clock;
    const isOutdated = nowMs - this.#lastEnd.atMs >= PATIENCE_MS / 2;
    const elapsedMs = nowMs - slot.sinceMs;
    if (isOutdated || elapsedMs >= this.#lastEnd.elapsedMs) this.#lastEnd = { atMs: nowMs, elapsedMs };
    slot.sinceMs = nowMs;
  }

  #startWork(): void {
    while (this.#running.size < this.limit && !this.clock.isOver) {
      const next = this.#nextLine().shift();
      if (next === undefined) return;
      next.start();
    }
  }

  #nextLine(): Fifo<Waiting> {
    const { urgent, background } = this.#waiting;
    const isUrgentNext = urgent.size > 0 && (background.size === 0 || this.#urgentInRow < URGENT_IN_ROW);
    this.#urgentInRow = isUrgentNext ? this.#urgentInRow + 1 : 0;
    return isUrgentNext ? urgent : background;
  }
}

/** Makes each read of a topic through `step`. */
function readsThrough<Data>(
  topic: TopicReads<Data>,
  step: <Result>(call: () => Promise<Result>) => Promise<Result>,
): TopicReads<Data> {
  checkFunctions('the topic of the store', topic, 'facts', 'read', 'get');
  const { lastPosition, backlog } = topic;
  return {
    facts: () => step(() => topic.facts()),
    read: (...values) => step(() => topic.read(...values)),
    get: (key) => step(() => topic.get(key)),
    ...(lastPosition !== undefined && { lastPosition: (id) => step(() => lastPosition.call(topic, id)) }),
    ...(backlog !== undefined && { backlog: (...values) => step(() => backlog.apply(topic, values)) }),
  };
}
