/**
 * Runs the jobs of one topic one after the other, and those of only a few topics at a time, so that a request cannot use up the
 * connections of the host. The receiver has no timer. A sender repeats a request that hangs, and that request finds the slow topics.
 * A topic counts once for each sender.
 */
import { type Answer, busy, failed } from '../wire/index.js';

const MAX_RUNNING = 8;
/** Work that takes this long gives up its place, and further jobs of its topic are sent back at once. */
const SLOW_MS = 1_000;
/** With so many slow topics, the whole store is slow, and more calls would not help. */
const MAX_SLOW = 24;
/** After this time, the topic gets another try. Transactions keep that safe, even if the old work goes on. */
const ABANDON_MS = 60_000;

interface Task {
  readonly work: () => Promise<Answer>;
  readonly resolve: (answer: Answer) => void;
}

interface Turn {
  readonly sinceMs: number;
}

export class TopicTurns {
  /** The tasks that have not started, for each topic that is ready or running. */
  readonly #tasks = new Map<string, Task[]>();
  /** The topics that wait for a place, in their order. */
  readonly #ready = new Set<string>();
  readonly #running = new Map<string, Turn>();
  readonly #slow = new Map<string, Turn>();

  constructor(private readonly now: () => number) {}

  run(topic: string, work: () => Promise<Answer>): Promise<Answer> {
    if (this.#slow.has(topic)) return Promise.resolve(SLOW_TOPIC);
    if (this.#slow.size >= MAX_SLOW) return Promise.resolve(SLOW_STORE);
    return new Promise((resolve) => {
      const tasks = this.#tasks.get(topic) ?? [];
      this.#tasks.set(topic, tasks);
      tasks.push({ work, resolve });
      if (!this.#running.has(topic)) this.#ready.add(topic);
      this.#startNext();
    });
  }

  /** Call it for each request. */
  findSlowTopics(nowMs: number): void {
    // The clock may jump in both directions.
    const ageOf = ({ sinceMs }: Turn) => Math.abs(nowMs - sinceMs);
    for (const [topic, turn] of this.#running) {
      if (ageOf(turn) < SLOW_MS) continue;
      this.#running.delete(topic);
      this.#slow.set(topic, turn);
      this.#failTasks(topic, SLOW_TOPIC);
    }
    for (const [topic, turn] of this.#slow) if (ageOf(turn) >= ABANDON_MS) this.#slow.delete(topic);
    if (this.#slow.size >= MAX_SLOW) for (const topic of this.#ready) this.#failTasks(topic, SLOW_STORE);
    this.#startNext();
  }

  #failTasks(topic: string, answer: Answer): void {
    for (const { resolve } of this.#tasks.get(topic) ?? []) resolve(answer);
    this.#tasks.delete(topic);
    this.#ready.delete(topic);
  }

  #startNext(): void {
    for (const topic of this.#ready) {
      if (this.#running.size >= MAX_RUNNING) return;
      this.#ready.delete(topic);
      void this.#take(topic, this.#tasks.get(topic)?.shift() as Task);
    }
  }

  async #take(topic: string, { work, resolve }: Task): Promise<void> {
    const turn = { sinceMs: this.now() };
    this.#running.set(topic, turn);
    resolve(await work().catch(failed));
    if (this.#slow.get(topic) === turn) this.#slow.delete(topic);
    if (this.#running.get(topic) !== turn) return;
    this.#running.delete(topic);
    if (this.#tasks.get(topic)?.length === 0) this.#tasks.delete(topic);
    else this.#ready.add(topic);
    this.#startNext();
  }
}

const SLOW_TOPIC = /* @__PURE__ */ busy("an earlier call of the peer's store for this topic has not ended");
const SLOW_STORE = /* @__PURE__ */ busy("the calls of the peer's store for many topics have not ended");
