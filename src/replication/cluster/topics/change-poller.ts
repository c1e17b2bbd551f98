/** Finds the changes for which the host has not called `wake`. It has a budget, so it visits few topics at each tick, and many in turn. */

import { OVERDUE_MS, TICK_MS } from '../../../modules/tasks/index.js';
import type { MessageHashes } from '../../send-queue/index.js';
import { layoutOf } from '../records.js';
import type { Catalog } from './catalog.js';
import type { Context } from './context.js';
import { findNews } from './news.js';
import { Rotation } from './rotation.js';
import type { Topic } from './topic.js';

const CALLS_PER_TICK = 7;
/** With many topics, the polls of several ticks run together, because a process that wakes up is slow. A busy store gets those of one. */
const JOINED = { fromTopics: 500, ticks: 5 };
/** The topics that are polled out of turn leave this much of the budget to the others. */
const CALLS_IN_TURN = 3;
/** The next polls wait so long for the earlier ones, so that a poll that hangs holds up no other topic. */
const PATIENCE_MS = 1_000;
/** A topic for which the host calls `wake` needs its polls only as a safety net. */
const WOKEN_EVERY_MS = 1_000;

export class ChangePoller<Data, Message extends MessageHashes> {
  readonly #inTurn: Rotation<string>;
  readonly #outOfTurn = new Set<string>();
  /** The start of each poll under way. */
  readonly #running = new Map<string, number>();
  readonly #failures = new Map<string, string>();
  /** The time of the next poll in turn, for each topic that the host has woken. */
  readonly #dueMs = new WeakMap<Topic<Data, Message>, number>();
  /** It is negative after a topic with many segments. */
  #calls = 0;
  /** The polls that wait for a slot. */
  #waiting = 0;

  constructor(
    private readonly context: Context<Data, Message>,
    private readonly catalog: Catalog<Data, Message>,
  ) {
    this.#inTurn = new Rotation(catalog.names);
  }

  /** The report of a topic whose last poll has failed. */
  get failure(): string | undefined {
    for (const [name, failure] of this.#failures) {
      if (this.catalog.names.has(name)) return failure;
      this.#failures.delete(name);
    }
    return undefined;
  }

  failureOf(name: string): string | undefined {
    return this.#failures.get(name);
  }

  takeWake(topic: Topic<Data, Message>): void {
    if (!this.#dueMs.has(topic)) this.#dueMs.set(topic, 0);
  }

  pollSoon(name: string): void {
    this.#outOfTurn.add(name);
  }

  /** Polls outside the budget. */
  pollNow(name: string): void {
    const { clock, slots } = this.context;
    const sinceMs = this.#running.get(name);
    if (sinceMs !== undefined) {
      if (clock.nowMs - sinceMs < OVERDUE_MS) return;
      const problem = `a poll has not answered for ${OVERDUE_MS / 1000} s`;
      this.#failures.set(name, clock.report('callOverdue', problem, { topic: name }).message);
    }
    this.#running.set(name, clock.nowMs);
    clock.start(async () => {
      try {
        this.#waiting++;
        await slots.run(() => {
          this.#waiting--;
          return this.#poll(name);
        });
        this.#failures.delete(name);
      } catch (cause) {
        this.#failures.set(name, clock.report('callFailed', 'a poll has failed', { topic: name, cause }).message);
        this.pollSoon(name);
      }
      this.#running.delete(name);
    });
  }

  tick(): void {
    const { clock, isStoreBusy } = this.context;
    const isBusy = isStoreBusy();
    const ticks = isBusy || this.catalog.names.size >= JOINED.fromTopics ? JOINED.ticks : 1;
    if (clock.nowMs % (ticks * TICK_MS) !== 0 || this.#waiting > 0 || this.#isPolling) return;
    const shares = isBusy ? 1 : ticks;
    this.#calls = Math.min(0, this.#calls) + shares * CALLS_PER_TICK;
    for (const name of this.#outOfTurn) {
      if (this.#calls <= shares * CALLS_IN_TURN) break;
      this.#outOfTurn.delete(name);
      this.#spendOn(name);
    }
    if (this.#calls <= 0) return;
    for (const name of this.#inTurn.next()) {
      if (!this.#takeTurn(name)) continue;
      this.#spendOn(name);
      if (this.#calls <= 0) return;
    }
  }

  get #isPolling(): boolean {
    const { nowMs } = this.context.clock;
    for (const sinceMs of this.#running.values()) if (nowMs - sinceMs < PATIENCE_MS) return true;
    return false;
  }

  /** Returns false if the topic leaves out this turn. */
  #takeTurn(name: string): boolean {
    const { nowMs } = this.context.clock;
    const topic = this.catalog.get(name);
    const dueMs = topic && this.#dueMs.get(topic);
    if (topic === undefined || dueMs === undefined) return true;
    if (nowMs < dueMs) return false;
    this.#dueMs.set(topic, nowMs + WOKEN_EVERY_MS);
    return true;
  }

  #spendOn(name: string): void {
    this.#calls -= this.#callsFor(name);
    this.pollNow(name);
  }

  /** The pairs without a loop share their reads. Each open loop reads the layout and the segments by itself. */
  #callsFor(name: string): number {
    const topic = this.catalog.get(name);
    if (topic === undefined) return 1;
    const segments = layoutOf({ ...topic.id, layout: topic.layout }).active.length;
    const loops = topic.pairs.filter((pair) => pair.isOpen).length;
    const sharedReads = loops > 0 && loops === topic.pairs.length ? 0 : segments;
    return 1 + sharedReads + loops * (1 + segments);
  }

  async #poll(name: string): Promise<void> {
    const topic = await this.catalog.refresh(name);
    if (topic === undefined) return;
    for (const pair of topic.pairs) pair.pollLoop();
    const parked = topic.pairs.filter((pair) => pair.needsPoll);
    for (const [pair, news] of await findNews(this.context, topic, parked)) {
      if (news !== 'none') pair.stir(news === 'copies' ? 'spare' : 'background');
    }
  }
}
