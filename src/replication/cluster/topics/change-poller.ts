/**
 * Decides when a topic gets a poll: at once if the store has named it, or if a release is due. The other topics take turns within a
 * budget, first the topic whose last look is the oldest. If the store names its changes, those turns are only a safety net.
 */

import { OVERDUE_MS, TICK_MS } from '../../../modules/tasks/index.js';
import type { MessageHashes } from '../../send-queue/index.js';
import type { Urgency } from '../store-access.js';
import { ByAge } from './by-age.js';
import type { Catalog } from './catalog.js';
import { ChangeList } from './change-list.js';
import type { Context } from './context.js';
import { pollTopic } from './poll.js';
import type { Topic } from './topic.js';

const CALLS_PER_TICK = 7;
/** With many topics, the polls of several ticks run together, because a process that wakes up is slow. A busy store gets those of one. */
const JOINED = { fromTopics: 500, ticks: 5 };
/** The polls out of turn leave this much of the budget to the others. */
const CALLS_IN_TURN = 3;
/** A poll that hangs holds up the next polls for so long. A topic for which the host calls `wake` also needs a poll only this often. */
const POLL_GAP_MS = 1_000;
/** One topic in this time shows a store whose list leaves changes out. */
const SAFETY_NET_MS = 5_000;
const MOST_DEBT = 200;

interface Poll {
  /** Undefined while it waits for a slot. */
  sinceMs: number | undefined;
  /** Set if a reason for a poll has come after its start. */
  next: Urgency | undefined;
  /** The next turns wait only for such polls. Under load, some other poll is always under way. */
  isInTurn?: true;
}

export class ChangePoller<Data, Message extends MessageHashes> {
  readonly list: ChangeList;
  /** Each name, by the elapsed time of its last poll, or of a later look of its pairs. */
  readonly #inTurn = new ByAge<string>();
  readonly #due = new Set<string>();
  readonly #outOfTurn = new Set<string>();
  /** The names that can have changed since the start of their last complete poll. Each change replaces the value. */
  readonly #changed = new Map<string, object>();
  readonly #running = new Map<string, Poll>();
  readonly #failures = new Map<string, string>();
  readonly #woken = new WeakSet<Topic<Data, Message>>();
  /** It is negative after a topic with many segments. */
  #calls = 0;
  /** The calls of polls beyond the budget. Each tick repays one, so a write without `wake` waits hardly longer. */
  #debt = 0;

  constructor(
    private readonly context: Context<Data, Message>,
    private readonly catalog: Catalog<Data, Message>,
  ) {
    this.list = new ChangeList(context.store, context.clock, (names) => this.#takeChanges(names));
  }

  /** The report of the list, or of a topic whose last poll has failed. */
  get failure(): string | undefined {
    for (const [name, failure] of this.#failures) {
      if (this.catalog.names.has(name)) return failure;
      this.#failures.delete(name);
    }
    return this.list.failure;
  }

  /** True while a new topic cannot be read. It has no pair that could show that. */
  get failsOnUnread(): boolean {
    return this.catalog.unread.keys().some((name) => this.#failures.has(name));
  }

  failureOf(name: string): string | undefined {
    return this.#failures.get(name);
  }

  /** True if the pairs of this topic know each change from before `list.seenAtMs`. */
  isUnchanged(name: string): boolean {
    return this.list.isWorking && !this.#changed.has(name);
  }

  takeWake(topic: Topic<Data, Message>): void {
    this.#woken.add(topic);
  }

  /** A topic whose pairs have all been seen since its last poll goes back in the line. */
  takeSeen(name: string): void {
    const pairs = this.catalog.get(name)?.pairs.filter((pair) => pair.turn !== undefined || pair.needsPoll) ?? [];
    if (pairs.length > 0) this.#inTurn.advance(name, Math.min(...pairs.map((pair) => pair.seenAtMs)));
  }

  /** Polls within the budget, before the topics in turn. */
  pollSoon(name: string): void {
    this.#outOfTurn.add(name);
  }

  /** Polls at the next tick, in the place of a topic in turn. All pairs that ask until then share that poll. */
  pollInstead(name: string): void {
    this.#due.add(name);
  }

  /** Polls at once. The later turns make up for the calls. */
  pollInBudget(name: string, urgency: Urgency): void {
    this.#debt += this.#callsFor(name);
    this.pollNow(name, urgency);
  }

  /** Polls outside the budget. */
  pollNow(name: string, urgency: Urgency): void {
    const { clock } = this.context;
    this.#inTurn.set(name, clock.elapsedMs);
    const running = this.#underWay(name);
    if (running === undefined) clock.start(() => this.#poll(name, urgency));
    else if (running.sinceMs !== undefined && running.next !== 'urgent') running.next = urgency;
  }

  tick(): void {
    const { clock, isStoreBusy } = this.context;
    this.list.tick();
    this.#reportOverdue();
    const isBusy = isStoreBusy();
    for (const name of this.#due) {
      if (isBusy) this.pollSoon(name);
      else this.pollInBudget(name, 'background');
    }
    this.#due.clear();
    const ticks = isBusy || this.catalog.names.size >= JOINED.fromTopics ? JOINED.ticks : 1;
    if (clock.nowMs % (ticks * TICK_MS) !== 0 || this.#isPolling) return;
    const shares = isBusy ? 1 : ticks;
    const repaid = Math.min(this.#debt, shares);
    this.#debt = Math.min(MOST_DEBT, this.#debt - repaid);
    this.#calls = Math.min(0, this.#calls) + shares * CALLS_PER_TICK - repaid;
    const { isWorking } = this.list;
    for (const name of this.#outOfTurn) {
      if (this.#calls <= (isWorking ? 0 : shares * CALLS_IN_TURN)) break;
      this.#outOfTurn.delete(name);
      this.#pollInTurn(name);
    }
    const ofSafetyNet = Number(clock.nowMs % SAFETY_NET_MS === 0);
    for (const name of this.#turnsFor(isWorking ? ofSafetyNet : this.#calls)) this.#pollInTurn(name);
  }

  #pollInTurn(name: string): void {
    this.#calls -= this.#callsFor(name);
    this.pollNow(name, 'background');
    const poll = this.#running.get(name);
    if (poll !== undefined) poll.isInTurn = true;
  }

  get #isPolling(): boolean {
    const { nowMs } = this.context.clock;
    return this.#running.values().some(({ isInTurn, sinceMs = nowMs }) => isInTurn && nowMs - sinceMs < POLL_GAP_MS);
  }

  #turnsFor(calls: number): string[] {
    const { elapsedMs } = this.context.clock;
    const names: string[] = [];
    let left = calls;
    for (const { member: name, atMs } of this.#inTurn) {
      if (left <= 0) break;
      const topic = this.catalog.get(name);
      const canWait = topic !== undefined && this.#woken.has(topic) && elapsedMs + TICK_MS - atMs <= POLL_GAP_MS;
      if (!this.catalog.names.has(name)) this.#inTurn.delete(name);
      else if (!canWait && this.#underWay(name) === undefined) {
        left -= this.#callsFor(name);
        names.push(name);
      }
    }
    return names;
  }

  #takeChanges(names: readonly string[] | undefined): void {
    const { catalog } = this;
    for (const name of names ?? catalog.names) {
      if (!catalog.names.has(name)) {
        catalog.takeUnknown(name);
        continue;
      }
      const isNew = !this.#changed.has(name);
      this.#changed.set(name, {});
      if (isNew) for (const pair of catalog.get(name)?.pairs ?? []) pair.update();
      if (names === undefined) this.pollSoon(name);
      // Many names must not hold up the writes that are known.
      else this.pollNow(name, names.length > this.context.access.limit ? 'background' : 'urgent');
    }
  }

  /** An overdue poll does not count, so that another one follows it. */
  #underWay(name: string): Poll | undefined {
    const { nowMs } = this.context.clock;
    const poll = this.#running.get(name);
    return nowMs - (poll?.sinceMs ?? nowMs) < OVERDUE_MS ? poll : undefined;
  }

  #reportOverdue(): void {
    const { clock } = this.context;
    for (const [name, { sinceMs }] of this.#running) {
      if (sinceMs !== clock.nowMs - OVERDUE_MS) continue;
      const problem = `a poll has not answered for ${OVERDUE_MS / 1000} s`;
      this.#setFailure(name, clock.report('callOverdue', problem, { topic: name }).message);
      this.pollSoon(name);
    }
  }

  #setFailure(name: string, failure: string | undefined): void {
    if (failure === undefined) this.#failures.delete(name);
    else this.#failures.set(name, failure);
    this.catalog.get(name)?.setUnreadable(failure !== undefined);
  }

  /** The calls of a poll that finds nothing. The pairs without a loop share their reads, and each loop reads by itself. */
  #callsFor(name: string): number {
    const topic = this.catalog.get(name);
    if (topic === undefined) return 2;
    const segments = topic.fullLayout.active.length;
    const loops = topic.pairs.filter((pair) => pair.open !== undefined).length;
    const sharedReads = loops > 0 && loops === topic.pairs.length ? 0 : segments;
    return 1 + sharedReads + loops * (1 + segments);
  }

  async #poll(name: string, urgency: Urgency): Promise<void> {
    const { context, catalog } = this;
    const { clock } = context;
    const poll: Poll = { sinceMs: undefined, next: undefined };
    this.#running.set(name, poll);
    try {
      await context.access.read(name, urgency, async (given, store) => {
        poll.sinceMs = clock.nowMs;
        this.#outOfTurn.delete(name);
        const change = this.#changed.get(name);
        const { reads, hasEnded } = await pollTopic(context, catalog, {
          given,
          store,
          name,
          hasChanged: change !== undefined,
        });
        this.#debt += Math.max(0, 1 + reads - this.#callsFor(name));
        if (!hasEnded) poll.next ??= 'background';
        else if (change !== undefined && change === this.#changed.get(name)) this.#changed.delete(name);
      });
      this.#setFailure(name, undefined);
      for (const pair of catalog.get(name)?.pairs ?? []) pair.update();
    } catch (cause) {
      this.#setFailure(name, clock.report('callFailed', 'a poll has failed', { topic: name, cause }).message);
      poll.next = undefined;
      this.pollSoon(name);
    }
    // A store that answers without I/O would block the process for a whole row of copies.
    if (poll.next === 'background') await clock.pause();
    if (this.#running.get(name) === poll) this.#running.delete(name);
    if (poll.next !== undefined) this.pollNow(name, poll.next);
  }
}
