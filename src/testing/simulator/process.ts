/**
 * Simulates one process, in which production code runs. This code reaches everything outside the process through simulated calls.
 * The process can die before any call. Then its calls do nothing and never return.
 */
import type { Clock } from '../../supervisor/ports/index.js';
import type { VirtualClock } from '../index.js';
import type { Countdown } from './countdown.js';

export interface ProcessHost {
  readonly clock: VirtualClock;
  /** The time of day that the clock of the process shows, in milliseconds. */
  nowMs(): number;
  random(): number;
  /** The delay of the next network message, in milliseconds. */
  delayMs(): number;
  /** True if the simulation must kill the process before its next adapter call. */
  diesBefore(process: Process, call: string): boolean;
  /** Makes a call throw an error, as if the adapter had a defect. */
  readonly errors: Countdown;
  trace(line: () => string): void;
  /** Reports a fault after which a replicator cannot know whether the remote has stored its sends. */
  disturb?(how: string): void;
}

/** A transient failure of a service that the simulated process calls. */
export class Outage extends Error {
  override readonly name = 'Outage';
}

export class Process {
  isAlive = true;
  readonly clock: Clock;
  private readonly sleepers = new WeakMap<AbortSignal, Set<() => void>>();
  readonly onDeath: (() => void)[] = [];

  constructor(
    readonly host: ProcessHost,
    /** A number that no other process of the simulation has. */
    readonly id: number,
  ) {
    const aheadMs = host.nowMs() - host.clock.nowMs;
    this.clock = {
      now: () => host.clock.nowMs + aheadMs,
      timeOfDay: () => host.nowMs(),
      sleep: (ms, signal) => this.sleep(ms, signal),
    };
  }

  get name(): string {
    return `process ${this.id}`;
  }

  die(): void {
    if (!this.isAlive) return;
    this.isAlive = false;
    for (const clean of this.onDeath) clean();
  }

  /**
   * Injects faults at the start of every simulated call. Returns false if the process is dead or is killed now. Throws to
   * simulate a bug in an adapter.
   */
  begins(call: string): boolean {
    if (this.isAlive && this.host.diesBefore(this, call)) this.die();
    if (this.isAlive && this.host.errors.isDue()) {
      this.host.trace(() => `${this.name} gets an error from ${call}`);
      if (call === 'send') this.host.disturb?.('sendThrew');
      throw new Outage(`${call} threw an error`);
    }
    if (this.isAlive) this.host.trace(() => `${this.name} calls ${call}`);
    return this.isAlive;
  }

  /**
   * Sends a request and waits for its answer, both with a network delay. `serve` runs on the server. It may run even if the
   * process dies after the request. If `serve` throws an `Outage`, the call is rejected with it.
   */
  call<T>(name: string, serve: () => T): Promise<T> {
    if (!this.begins(name)) return never();
    return new Promise((resolve, reject) => {
      this.host.clock.schedule(this.host.delayMs(), () => {
        if (!this.isAlive && this.host.random() < 0.5) return;
        try {
          const result = serve();
          this.later(() => resolve(result));
        } catch (error) {
          if (!(error instanceof Outage)) throw error;
          this.later(() => reject(error));
        }
      });
    });
  }

  /** Runs a function after one network delay, if the process is still alive then. */
  later(work: () => void): void {
    this.host.clock.schedule(this.host.delayMs(), () => {
      if (this.isAlive) work();
    });
  }

  /** How long a server takes to notice that this process has lost its connection, in milliseconds. */
  noticedInMs(): number {
    return Math.floor(this.host.random() * 60);
  }

  private sleep(ms: number, signal: AbortSignal): Promise<void> {
    if (!this.isAlive) return never();
    return new Promise((resolve, reject) => {
      if (signal.aborted) return reject(signal.reason);
      const sleepers = this.sleepersOf(signal);
      const wake = () => {
        cancel();
        reject(signal.reason);
      };
      const cancel = this.host.clock.schedule(Math.max(0, Math.ceil(ms)), () => {
        sleepers.delete(wake);
        if (this.isAlive) resolve();
      });
      sleepers.add(wake);
    });
  }

  /** All sleeps on the same abort signal share one event listener, because a listener per sleep is slow. */
  private sleepersOf(signal: AbortSignal): Set<() => void> {
    const known = this.sleepers.get(signal);
    if (known !== undefined) return known;
    const sleepers = new Set<() => void>();
    this.sleepers.set(signal, sleepers);
    signal.addEventListener('abort', () => {
      for (const wake of sleepers) wake();
    });
    return sleepers;
  }
}

/** Returns a promise that never settles. Every call of a dead process returns such a promise. */
export function never<T>(): Promise<T> {
  return new Promise(() => undefined);
}
