/** Decides when the pairs of one peer get their loops. */
import type { MessageHashes } from '../../send-queue/index.js';
import type { Context } from './context.js';
import type { Pair } from './pair.js';
import { URGENCIES, type Urgency } from './sides.js';

/** A loop needs some tens of kilobytes. Each kind of work has its own limit, so none can crowd out another. */
const MAX_LOOPS: Readonly<Record<Urgency, number>> = { urgent: 2_048, background: 512, spare: 256 };
/** So many loops that are not urgent begin in a tick, and only as the earlier ones get going, so that a start does not flood the store. */
const MAX_STARTING = 64;
const START_PATIENCE_MS = 1_000;
/** While others wait, a loop gives up its place after this time. */
const TURN_MS = 5_000;
/** A loop that still waits for the memory or the link keeps its place for longer. At the end of the line, it could miss each turn. */
const UNSERVED_TURN_MS = 30_000;
/** So many loops of each kind begin at once. The next loops wait for the earlier calls of the store, so a slow store gets fewer loops. */
const LOOPS_AT_ONCE = 16;
/** A store that answers without I/O would block the process while all loops begin. So a pause follows after this many. */
const LOOPS_IN_ROW = 32;
/** While the store is busy, one loop for spare work begins at a time. The next one waits a few times as long as that start has taken. */
const SPARE = { pausePerStart: 4, longestPauseMs: 5_000 };
const SECOND_MS = 1_000;

interface Line<Member> {
  readonly waiting: Set<Member>;
  /** The oldest first. */
  readonly open: Set<Member>;
}

export class PairTurns<Data, Message extends MessageHashes> {
  readonly #lines: Readonly<Record<Urgency, Line<Pair<Data, Message>>>> = {
    urgent: { waiting: new Set(), open: new Set() },
    background: { waiting: new Set(), open: new Set() },
    spare: { waiting: new Set(), open: new Set() },
  };
  readonly #starting = new Set<Pair<Data, Message>>();
  /** The parked pairs that need a loop at some time, by that second. */
  readonly #alarms = new Map<number, Set<Pair<Data, Message>>>();
  readonly #alarmOf = new Map<Pair<Data, Message>, number>();
  #startsLeft = MAX_STARTING;
  /** The last loop for spare work, until it has got going. */
  #lastSpare: Pair<Data, Message> | undefined;
  #spareAtMs = 0;
  #isScheduled = false;
  /** The loops that have begun since the last pause or tick. */
  #openedInRow = 0;

  constructor(
    private readonly context: Pick<Context<Data, Message>, 'clock' | 'access' | 'isStoreBusy'>,
    private readonly isRunning: () => boolean,
  ) {}

  get open(): Pair<Data, Message>[] {
    return URGENCIES.flatMap((urgency) => [...this.#lines[urgency].open]);
  }

  /** True if other pairs wait for the place that the loop of this pair has. */
  isPlaceWanted(pair: Pair<Data, Message>): boolean {
    const urgency = URGENCIES.find((one) => this.#lines[one].open.has(pair)) ?? 'spare';
    const { waiting, open } = this.#lines[urgency];
    return waiting.size > 0 && open.size + waiting.size > MAX_LOOPS[urgency];
  }

  /** Without an urgency, the pair leaves its line. A pair that is already in the line keeps its place. */
  queue(pair: Pair<Data, Message>, urgency: Urgency | undefined): void {
    for (const other of URGENCIES) if (other !== urgency) this.#lines[other].waiting.delete(pair);
    if (urgency === undefined) return;
    this.#lines[urgency].waiting.add(pair);
    this.schedule();
  }

  takeStart(pair: Pair<Data, Message>): void {
    this.#starting.delete(pair);
    if (pair !== this.#lastSpare || pair.open === undefined) return;
    const { nowMs } = this.context.clock;
    this.#spareAtMs = Math.min(this.#spareAtMs, nowMs + 1 + SPARE.pausePerStart * (nowMs - pair.open.openedAtMs));
    this.#lastSpare = undefined;
  }

  takeClosed(pair: Pair<Data, Message>): void {
    for (const urgency of URGENCIES) this.#lines[urgency].open.delete(pair);
    this.#starting.delete(pair);
    this.schedule();
  }

  setAlarm(pair: Pair<Data, Message>, atMs: number | undefined): void {
    this.#alarms.get(this.#alarmOf.get(pair) ?? -1)?.delete(pair);
    this.#alarmOf.delete(pair);
    if (atMs === undefined) return;
    const second = Math.ceil(Math.max(atMs, this.context.clock.nowMs + 1) / SECOND_MS);
    this.#alarmOf.set(pair, second);
    this.#alarms.set(second, (this.#alarms.get(second) ?? new Set()).add(pair));
  }

  /** Opens the first loops without a timer, but after the running code, and after the calls that wait for the store. */
  schedule(): void {
    if (this.#isScheduled || !this.isRunning()) return;
    this.#isScheduled = true;
    this.context.clock.start(async () => {
      if (this.#openedInRow >= LOOPS_IN_ROW) {
        await this.context.clock.pause();
        this.#openedInRow = 0;
      }
      await this.context.access.run('urgent', () => undefined);
      this.#isScheduled = false;
      this.#openLoops();
    });
  }

  tick(): void {
    const { nowMs } = this.context.clock;
    for (const pair of this.#starting) {
      if (nowMs - (pair.open?.openedAtMs ?? 0) >= START_PATIENCE_MS) this.#starting.delete(pair);
    }
    this.#startsLeft = MAX_STARTING - this.#starting.size;
    this.#openedInRow = 0;
    if (nowMs % SECOND_MS === 0) this.#everySecond(nowMs);
    if (URGENCIES.some((urgency) => this.#lines[urgency].waiting.size > 0)) this.schedule();
  }

  #everySecond(nowMs: number): void {
    for (const pair of this.#alarms.get(nowMs / SECOND_MS) ?? []) {
      this.setAlarm(pair, undefined);
      pair.stir(pair.blockages.length > 0 ? 'background' : 'spare');
    }
    this.#alarms.delete(nowMs / SECOND_MS);
    for (const pair of this.open) pair.open?.inspect();
    for (const urgency of URGENCIES) this.#endTurns(urgency, nowMs);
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
      const background = this.#startsLeft > 0 ? (this.#openNext('background') ?? this.#openSpare()) : undefined;
      if (urgent === undefined && background === undefined) return;
      if (background === undefined) continue;
      this.#startsLeft--;
      this.#starting.add(background);
    }
    this.schedule();
  }

  #openSpare(): Pair<Data, Message> | undefined {
    const { nowMs } = this.context.clock;
    if (this.context.isStoreBusy() && nowMs < this.#spareAtMs) return undefined;
    const pair = this.#openNext('spare');
    if (pair === undefined) return undefined;
    this.#lastSpare = pair;
    this.#spareAtMs = nowMs + SPARE.longestPauseMs;
    return pair;
  }

  #openNext(urgency: Urgency): Pair<Data, Message> | undefined {
    const { waiting, open } = this.#lines[urgency];
    const [pair] = waiting;
    if (pair === undefined || open.size >= MAX_LOOPS[urgency] || !this.isRunning()) return undefined;
    waiting.delete(pair);
    open.add(pair);
    this.#openedInRow++;
    pair.openLoop();
    return pair;
  }
}
