/** Decides when the pairs of one peer get their loops. */
import type { MessageHashes } from '../../modules/send-queue/index.js';
import type { ClusterClock } from '../clock.js';
import type { Pair } from './pair.js';
import type { Urgency } from './sides.js';
import type { Slots } from './slots.js';

/** A loop needs some tens of kilobytes. Each kind of work has its own limit, so neither can crowd out the other. */
const MAX_LOOPS: Readonly<Record<Urgency, number>> = { urgent: 2_048, background: 512 };
/** So many background loops begin in a tick, and only as the earlier ones get going, so that a start does not flood the store. */
const MAX_STARTING = 64;
const START_PATIENCE_MS = 1_000;
/** While others wait, a loop gives up its place after this time. */
const TURN_MS = 5_000;
/** A loop that still waits for the memory or the link keeps its place for longer. At the end of the line, it could miss each turn. */
const UNSERVED_TURN_MS = 30_000;
/** So many loops of each kind begin at once. The next loops wait for the earlier calls of the store, so a slow store gets fewer loops. */
const LOOPS_AT_ONCE = 16;
const SECOND_MS = 1_000;

interface Line<Member> {
  readonly waiting: Set<Member>;
  /** The oldest first. */
  readonly open: Set<Member>;
}

export class Turns<Data, Message extends MessageHashes> {
  readonly #lines: Readonly<Record<Urgency, Line<Pair<Data, Message>>>> = {
    urgent: { waiting: new Set(), open: new Set() },
    background: { waiting: new Set(), open: new Set() },
  };
  readonly #starting = new Set<Pair<Data, Message>>();
  /** The parked pairs that need a loop at some time, by that second. */
  readonly #alarms = new Map<number, Set<Pair<Data, Message>>>();
  readonly #alarmOf = new Map<Pair<Data, Message>, number>();
  #startsLeft = MAX_STARTING;
  #isScheduled = false;

  constructor(
    private readonly clock: ClusterClock,
    private readonly slots: Slots,
    private readonly isRunning: () => boolean,
  ) {}

  get open(): Pair<Data, Message>[] {
    return [...this.#lines.urgent.open, ...this.#lines.background.open];
  }

  /** True if other pairs wait for the place that the loop of this pair has. */
  isPlaceWanted(pair: Pair<Data, Message>): boolean {
    const urgency = this.#lines.urgent.open.has(pair) ? 'urgent' : 'background';
    const { waiting, open } = this.#lines[urgency];
    return waiting.size > 0 && open.size + waiting.size > MAX_LOOPS[urgency];
  }

  /** Without an urgency, the pair leaves its line. A pair that is already in the line keeps its place. */
  queue(pair: Pair<Data, Message>, urgency: Urgency | undefined): void {
    if (urgency !== 'urgent') this.#lines.urgent.waiting.delete(pair);
    if (urgency !== 'background') this.#lines.background.waiting.delete(pair);
    if (urgency === undefined) return;
    this.#lines[urgency].waiting.add(pair);
    this.schedule();
  }

  takeStart(pair: Pair<Data, Message>): void {
    this.#starting.delete(pair);
  }

  takeClosed(pair: Pair<Data, Message>): void {
    this.#lines.urgent.open.delete(pair);
    this.#lines.background.open.delete(pair);
    this.#starting.delete(pair);
    this.schedule();
  }

  setAlarm(pair: Pair<Data, Message>, atMs: number | undefined): void {
    this.#alarms.get(this.#alarmOf.get(pair) ?? -1)?.delete(pair);
    this.#alarmOf.delete(pair);
    if (atMs === undefined) return;
    const second = Math.ceil(Math.max(atMs, this.clock.nowMs + 1) / SECOND_MS);
    this.#alarmOf.set(pair, second);
    this.#alarms.set(second, (this.#alarms.get(second) ?? new Set()).add(pair));
  }

  /** Opens loops without a timer, but after the running code, and after the calls that wait for the store. */
  schedule(): void {
    if (this.#isScheduled || !this.isRunning()) return;
    this.#isScheduled = true;
    this.clock.start(async () => {
      await this.slots.untilTurn();
      this.#isScheduled = false;
      this.#openLoops();
    });
  }

  tick(): void {
    const { nowMs } = this.clock;
    for (const pair of this.#starting) {
      if (nowMs - (pair.open?.openedAtMs ?? 0) >= START_PATIENCE_MS) this.#starting.delete(pair);
    }
    this.#startsLeft = MAX_STARTING - this.#starting.size;
    if (nowMs % SECOND_MS === 0) this.#everySecond(nowMs);
    if (this.#lines.urgent.waiting.size + this.#lines.background.waiting.size > 0) this.schedule();
  }

  #everySecond(nowMs: number): void {
    for (const pair of this.#alarms.get(nowMs / SECOND_MS) ?? []) {
      this.setAlarm(pair, undefined);
      pair.stir();
    }
    this.#alarms.delete(nowMs / SECOND_MS);
    for (const pair of this.open) pair.open?.inspect();
    this.#endTurns('urgent', nowMs);
    this.#endTurns('background', nowMs);
  }

  #endTurns(urgency: Urgency, nowMs: number): void {
    const { waiting, open } = this.#lines[urgency];
    if (open.size < MAX_LOOPS[urgency] || waiting.size === 0) return;
    const isOver = ({ open: loop }: Pair<Data, Message>): boolean =>
      loop !== undefined && nowMs - loop.openedAtMs >= (loop.isServed ? TURN_MS : UNSERVED_TURN_MS);
    for (const pair of [...open].filter(isOver).slice(0, waiting.size)) pair.interrupt('background');
  }

  #openLoops(): void {
    for (let i = 0; i < LOOPS_AT_ONCE; i++) {
      const urgent = this.#openNext('urgent');
      const background = this.#startsLeft > 0 ? this.#openNext('background') : undefined;
      if (urgent === undefined && background === undefined) return;
      if (background === undefined) continue;
      this.#startsLeft--;
      this.#starting.add(background);
    }
    this.schedule();
  }

  #openNext(urgency: Urgency): Pair<Data, Message> | undefined {
    const { waiting, open } = this.#lines[urgency];
    const [pair] = waiting;
    if (pair === undefined || open.size >= MAX_LOOPS[urgency] || !this.isRunning()) return undefined;
    waiting.delete(pair);
    open.add(pair);
    pair.openLoop();
    return pair;
  }
}
