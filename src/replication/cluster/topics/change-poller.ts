/**
 * Finds the changes for which the host has not called `wake`. It has a budget, so it visits few topics at each tick, and many in turn:
 * first the topic whose last look is the oldest.
 */

import { OVERDUE_MS, TICK_MS } from '../../../modules/tasks/index.js';
import type { MessageHashes } from '../../send-queue/index.js';
import { layoutOf } from '../records.js';
import type { TopicReads } from '../store.js';
import { ByAge } from './by-age.js';
import type { Catalog } from './catalog.js';
import type { Context } from './context.js';
import { findNews } from './news.js';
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
  /** Each name, by the elapsed time of its last poll, or of a later look of its loops. */
  readonly #inTurn = new ByAge<string>();
  readonly #outOfTurn = new Set<string>();
  /** The start of each poll under way. */
  readonly #running = new Map<string, number>();
  readonly #failures = new Map<string, string>();
  readonly #woken = new WeakSet<Topic<Data, Message>>();
  /** It is negative after a topic with many segments. */
  #calls = 0;
  /** The polls that wait for a slot. */
  #waiting = 0;

  constructor(
    private readonly context: Context<Data, Message>,
    private readonly catalog: Catalog<Data, Message>,
  ) {}

  /** The report of a topic whose last poll has failed. */
  get failure(): string | undefined {
    for (const [name, failure] of this.#failures) {
      if (this.catalog.names.has(name)) return failure;
      this.#failures.delete(name);
    }
    return undefined;
  }

  /** True while a new topic cannot be read. It has no pair that could show that. */
  get failsOnUnread(): boolean {
    return this.catalog.unread.keys().some((name) => this.#failures.has(name));
  }

  failureOf(name: string): string | undefined {
    return this.#failures.get(name);
  }

  takeWake(topic: Topic<Data, Message>): void {
    this.#woken.add(topic);
  }

  /** A topic whose pairs have all been seen since its last poll goes back in the line. */
  takeSeen(name: string): void {
    const pairs = this.catalog.get(name)?.pairs.filter((pair) => pair.isOpen || pair.needsPoll) ?? [];
    if (pairs.length > 0) this.#inTurn.advance(name, Math.min(...pairs.map((pair) => pair.seenAtMs)));
  }

  pollSoon(name: string): void {
    this.#outOfTurn.add(name);
  }

  /** Polls outside the budget. */
  pollNow(name: string): void {
    const { clock, access } = this.context;
    this.#inTurn.set(name, clock.elapsedMs);
    if (this.#isUnderWay(name)) return;
    this.#running.set(name, Number.POSITIVE_INFINITY);
    clock.start(async () => {
      try {
        this.#waiting++;
        await access.read(name, 'background', (reads) => {
          this.#waiting--;
          this.#running.set(name, clock.nowMs);
          return this.#poll(name, reads);
        });
        this.#setFailure(name, undefined);
      } catch (cause) {
        this.#setFailure(name, clock.report('callFailed', 'a poll has failed', { topic: name, cause }).message);
        this.pollSoon(name);
      }
      this.#running.delete(name);
    });
  }

  tick(): void {
    const { clock, isStoreBusy } = this.context;
    this.#reportOverdue();
    const isBusy = isStoreBusy();
    const ticks = isBusy || this.catalog.names.size >= JOINED.fromTopics ? JOINED.ticks : 1;
    if (clock.nowMs % (ticks * TICK_MS) !== 0 || this.#waiting > 0 || this.#isPolling) return;
    const shares = isBusy ? 1 : ticks;
    this.#calls = Math.min(0, this.#calls) + shares * CALLS_PER_TICK;
    for (const name of this.#outOfTurn) {
      if (this.#calls <= shares * CALLS_IN_TURN) break;
      this.#outOfTurn.delete(name);
      this.#calls -= this.#callsFor(name);
      this.pollNow(name);
    }
    for (const name of this.#takeTurns()) this.pollNow(name);
  }

  get #isPolling(): boolean {
    const { nowMs } = this.context.clock;
    for (const sinceMs of this.#running.values()) if (nowMs - sinceMs < PATIENCE_MS) return true;
    return false;
  }

  /** Spends the rest of the budget, and returns the names to poll. */
  #takeTurns(): string[] {
    const { elapsedMs } = this.context.clock;
    const names: string[] = [];
    for (const { member: name, atMs } of this.#inTurn) {
      if (this.#calls <= 0) break;
      const topic = this.catalog.get(name);
      const canWait = topic !== undefined && this.#woken.has(topic) && elapsedMs + TICK_MS - atMs <= WOKEN_EVERY_MS;
      if (!this.catalog.names.has(name)) this.#inTurn.delete(name);
      else if (!canWait && !this.#isUnderWay(name)) {
        this.#calls -= this.#callsFor(name);
        names.push(name);
      }
    }
    return names;
  }

  /** An overdue poll does not count, so that another one follows it. */
  #isUnderWay(name: string): boolean {
    const sinceMs = this.#running.get(name);
    return sinceMs !== undefined && this.context.clock.nowMs - sinceMs < OVERDUE_MS;
  }

  #reportOverdue(): void {
    const { clock } = this.context;
    for (const [name, sinceMs] of this.#running) {
      if (clock.nowMs - sinceMs !== OVERDUE_MS) continue;
      const problem = `a poll has not answered for ${OVERDUE_MS / 1000} s`;
      this.#setFailure(name, clock.report('callOverdue', problem, { topic: name }).message);
    }
  }

  #setFailure(name: string, failure: string | undefined): void {
    if (failure === undefined) this.#failures.delete(name);
    else this.#failures.set(name, failure);
    this.catalog.get(name)?.setUnreadable(failure !== undefined);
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

  async #poll(name: string, reads: TopicReads<Data>): Promise<void> {
    const startMs = this.context.clock.elapsedMs;
    const topic = await this.catalog.refresh(name, reads);
    if (topic === undefined) return;
    for (const pair of topic.pairs) pair.pollLoop();
    const parked = topic.pairs.filter((pair) => pair.needsPoll);
    for (const [pair, news] of await findNews(reads, topic, parked)) pair.takeNews(news, startMs);
  }
}
