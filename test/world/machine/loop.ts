/**
 * The event loop of a world, on a virtual clock. An event belongs to a simulated process, or to the world itself. After an event of
 * a process, all promise callbacks run before the next event. No promise connects two processes, so the loop always knows which
 * process is running.
 */
import { setImmediate as realImmediate } from 'node:timers';
import { Dice } from './dice.js';

export const START_MS = 1_800_000_000_000;

/** The number of events without any passing of time from which the loop assumes that they never end. */
const MOST_AT_ONCE = 200_000;
/** Node reports unhandled rejections only between two turns of its own loop, so it gets one after this many events. */
const EVENTS_PER_TURN = 64;

export class LoopEvent {
  constructor(
    readonly atMs: number,
    readonly order: number,
    readonly owner: Process | undefined,
    /** Undefined once the event is cancelled. */
    public run: (() => void) | undefined,
  ) {}

  // Node's timers have these two methods.
  ref(): this {
    return this;
  }

  unref(): this {
    return this;
  }
}

/** A simulated process of the operating system. */
export class Process {
  state: 'running' | 'suspended' | 'dead' = 'running';
  readonly dice: Dice;
  /** The actions of the operating system when the process ends, such as closing its sockets. */
  readonly onEnd = new Set<() => void>();
  /** The events that became due while the process was suspended. */
  readonly overdue: LoopEvent[] = [];

  constructor(
    readonly loop: Loop,
    readonly name: string,
  ) {
    this.dice = new Dice(loop.seed, `process ${name} ${loop.nowMs}`);
  }

  after(delayMs: number, run: () => void): LoopEvent {
    return this.loop.after(delayMs, run, this);
  }

  /** Ends the process at once. If its host is lost, its peers get no notification. */
  kill(isHostLost = false): void {
    this.state = 'dead';
    if (!isHostLost) for (const end of [...this.onEnd]) end();
    this.onEnd.clear();
  }

  suspend(): void {
    if (this.state === 'running') this.state = 'suspended';
  }

  resume(): void {
    if (this.state !== 'suspended') return;
    this.state = 'running';
    for (const event of this.overdue.splice(0)) this.after(0, () => event.run?.());
  }
}

let running: Process | undefined;

/** The simulated process whose code runs now; undefined while other code runs. */
export function runningProcess(): Process | undefined {
  return running;
}

export class Loop {
  nowMs = START_MS;
  /** The number of events that have run. */
  events = 0;
  /** A binary heap, with the next event first. */
  private readonly heap: LoopEvent[] = [];
  private scheduled = 0;
  private eventsAtOnce = 0;

  constructor(
    readonly seed: number,
    private readonly onLine?: (line: string) => void,
  ) {}

  /** Adds a line to the trace. `text` is called only if there is one. */
  trace(text: () => string): void {
    this.onLine?.(`${((this.nowMs - START_MS) / 1_000).toFixed(3).padStart(8)} ${text()}`);
  }

  /** Events with the same time run in the order in which they were scheduled. Without an owner, `run` must not use promises. */
  after(delayMs: number, run: () => void, owner?: Process): LoopEvent {
    const event = new LoopEvent(this.nowMs + delayMs, this.scheduled++, owner, run);
    const { heap } = this;
    let at = heap.length;
    for (let parent = heap[(at - 1) >> 1]; parent && isBefore(event, parent); parent = heap[(at - 1) >> 1]) {
      heap[at] = parent;
      at = (at - 1) >> 1;
    }
    heap[at] = event;
    return event;
  }

  every(intervalMs: number, run: () => void): void {
    this.after(intervalMs, () => {
      this.every(intervalMs, run);
      run();
    });
  }

  /** Runs the events of the next `ms` milliseconds, or until `isDone` returns true. Rejects if an event throws. */
  async run(ms: number, isDone?: () => boolean): Promise<void> {
    const endMs = this.nowMs + ms;
    while ((this.heap[0]?.atMs ?? Number.POSITIVE_INFINITY) <= endMs) {
      if (isDone?.()) return;
      const event = this.takeNext();
      const { owner, run } = event;
      if (run === undefined || owner?.state === 'dead') continue;
      this.advanceTo(event.atMs);
      if (owner === undefined) run();
      else if (owner.state === 'suspended') owner.overdue.push(event);
      else await runIn(owner, run);
      if (++this.events % EVENTS_PER_TURN === 0) await new Promise(realImmediate);
    }
    this.nowMs = endMs;
  }

  private advanceTo(atMs: number): void {
    this.eventsAtOnce = atMs === this.nowMs ? this.eventsAtOnce + 1 : 0;
    if (this.eventsAtOnce > MOST_AT_ONCE) throw new Error(`${MOST_AT_ONCE} events have run, and no time has passed`);
    this.nowMs = atMs;
  }

  private takeNext(): LoopEvent {
    const { heap } = this;
    const [first, last] = [heap[0] as LoopEvent, heap.pop() as LoopEvent];
    if (heap.length === 0) return first;
    let at = 0;
    for (;;) {
      const [left, right] = [heap[2 * at + 1], heap[2 * at + 2]];
      const child = left && right && isBefore(right, left) ? right : left;
      if (child === undefined || !isBefore(child, last)) break;
      heap[at] = child;
      at = 2 * at + (child === left ? 1 : 2);
    }
    heap[at] = last;
    return first;
  }
}

function isBefore(one: LoopEvent, other: LoopEvent): boolean {
  return one.atMs < other.atMs || (one.atMs === other.atMs && one.order < other.order);
}

/** Node runs a tick that a promise callback has asked for after all promise callbacks, and before any real timer or socket. */
function runIn(owner: Process, run: () => void): Promise<void> {
  return new Promise((resolve, reject) => {
    queueMicrotask(() => {
      running = owner;
      process.nextTick(() => {
        running = undefined;
        resolve();
      });
      try {
        run();
      } catch (error) {
        reject(error);
      }
    });
  });
}
