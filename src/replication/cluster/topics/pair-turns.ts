/** Decides when the pairs of one peer get their turns, in which they send directly, or have a loop. */
import type { MessageHashes } from '../../send-queue/index.js';
import { SECOND_MS } from '../intervals.js';
import { URGENCIES, type Urgency } from '../store-access.js';
import type { Context } from './context.js';
import type { Pair } from './pair.js';
import { takeAlarm } from './pair-rest.js';

/** A loop needs some tens of kilobytes. Each kind of work has its own limit, so none can crowd out another. */
const MAX_TURNS: Readonly<Record<Urgency, number>> = { urgent: 2_048, background: 512 };
/** While others wait, a pair gives up its place after this time. */
const TURN_MS = 5_000;
/** A pair that still waits for the memory or the link keeps its place for longer. At the end of the line, it could miss each turn. */
const UNSERVED_TURN_MS = 30_000;

interface Line<Member> {
  readonly waiting: Set<Member>;
  /** The oldest first. */
  readonly open: Set<Member>;
  /** True while the start of the next turns waits for the store. */
  isScheduled: boolean;
}

export class PairTurns<Data, Message extends MessageHashes> {
  readonly #lines: Readonly<Record<Urgency, Line<Pair<Data, Message>>>> = {
    urgent: { waiting: new Set(), open: new Set(), isScheduled: false },
    background: { waiting: new Set(), open: new Set(), isScheduled: false },
  };
  /** The pairs without a loop that have work at some time, by that second. */
  readonly #alarms = new Map<number, Set<Pair<Data, Message>>>();
  readonly #alarmOf = new Map<Pair<Data, Message>, number>();
  /** The turns that have begun since the last pause or tick. */
  #startedInRow = 0;

  constructor(
    private readonly context: Pick<Context<Data, Message>, 'clock' | 'access'>,
    private readonly isRunning: () => boolean,
  ) {}

  get open(): Pair<Data, Message>[] {
    return URGENCIES.flatMap((urgency) => [...this.#lines[urgency].open]);
  }

  /** True if other pairs wait for the place that this pair has. */
  isPlaceWanted(pair: Pair<Data, Message>): boolean {
    const urgency = this.#lines.urgent.open.has(pair) ? 'urgent' : 'background';
    const { waiting, open } = this.#lines[urgency];
    return waiting.size > 0 && open.size + waiting.size > MAX_TURNS[urgency];
  }

  /** Without an urgency, the pair leaves its line. A pair that is already in the line keeps its place. */
  queue(pair: Pair<Data, Message>, urgency: Urgency | undefined): void {
    for (const other of URGENCIES) if (other !== urgency) this.#lines[other].waiting.delete(pair);
    if (urgency === undefined) return;
    this.#lines[urgency].waiting.add(pair);
    this.schedule();
  }

  takeEnd(pair: Pair<Data, Message>): void {
    for (const urgency of URGENCIES) this.#lines[urgency].open.delete(pair);
    this.schedule();
  }

  /** An infinite time removes the alarm. */
  setAlarm(pair: Pair<Data, Message>, atMs: number): void {
    this.#alarms.get(this.#alarmOf.get(pair) ?? -1)?.delete(pair);
    this.#alarmOf.delete(pair);
    if (!Number.isFinite(atMs)) return;
    const second = Math.ceil(Math.max(atMs, this.context.clock.nowMs + 1) / SECOND_MS);
    this.#alarmOf.set(pair, second);
    this.#alarms.set(second, (this.#alarms.get(second) ?? new Set()).add(pair));
  }

  /** Starts the first turns without a timer, but after the running code, and after the work that waits for the store. */
  schedule(): void {
    const { clock, access } = this.context;
    for (const urgency of URGENCIES) {
      const line = this.#lines[urgency];
      if (line.isScheduled || !this.#hasNext(urgency)) continue;
      line.isScheduled = true;
      clock.start(async () => {
        // A store that answers without I/O would block the process while all pairs begin.
        if (this.#startedInRow >= access.limit) {
          await clock.pause();
          this.#startedInRow = 0;
        }
        await access.untilTurn(urgency);
        line.isScheduled = false;
        this.#startTurns(urgency);
      });
    }
  }

  tick(): void {
    const { nowMs } = this.context.clock;
    this.#startedInRow = 0;
    if (nowMs % SECOND_MS !== 0) return;
    for (const pair of this.#alarms.get(nowMs / SECOND_MS) ?? []) {
      this.#alarmOf.delete(pair);
      takeAlarm(pair);
    }
    this.#alarms.delete(nowMs / SECOND_MS);
    for (const pair of this.open) pair.turn?.inspect();
    for (const urgency of URGENCIES) this.#endTurns(urgency, nowMs);
  }

  #hasNext(urgency: Urgency): boolean {
    const { waiting, open } = this.#lines[urgency];
    return waiting.size > 0 && open.size < MAX_TURNS[urgency] && this.isRunning();
  }

  #endTurns(urgency: Urgency, nowMs: number): void {
    const { waiting, open } = this.#lines[urgency];
    if (open.size < MAX_TURNS[urgency] || waiting.size === 0) return;
    const isOver = ({ turn, open }: Pair<Data, Message>): boolean =>
      turn !== undefined && nowMs - turn.openedAtMs >= (open?.isServed ? TURN_MS : UNSERVED_TURN_MS);
    for (const pair of [...open].filter(isOver).slice(0, waiting.size)) pair.interrupt('background');
  }

  /** So many turns begin at once as the store has slots. The next turns wait for their calls, so a slow store gets fewer turns. */
  #startTurns(urgency: Urgency): void {
    const { waiting, open } = this.#lines[urgency];
    let left = this.context.access.limit;
    for (const pair of waiting) {
      if (left-- === 0 || !this.#hasNext(urgency)) break;
      waiting.delete(pair);
      open.add(pair);
      this.#startedInRow++;
      pair.startTurn();
    }
    this.schedule();
  }
}
