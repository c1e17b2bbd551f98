/** One process as its simulated ports see it: makes their calls, and records what its supervisor has open. */

import type { Clock } from '../../../../src/supervisor/ports/index.js';
import { Countdown } from '../../../../src/testing/simulator/countdown.js';
import { never, Process } from '../../../../src/testing/simulator/process.js';
import type { Stage } from './stage.js';

/** Why a replicator must not send. */
type Ban = 'halt' | 'pause' | 'stored pause';

export class Agent {
  readonly process: Process;
  /** Counts the calls until one fails, and until the process dies. */
  readonly errors = new Countdown();
  readonly death = new Countdown();
  /** The names of the topics, connections, replicators and controllers that are open now. */
  readonly open = new Set<string>();
  /** By direction: returns true while the replicator must not send. */
  readonly bans = new Map<string, Map<Ban, () => boolean>>();
  /** The clock of the supervisor. It counts the timers that are set. */
  readonly clock: Clock = {
    now: () => this.process.clock.now(),
    sleep: (ms, signal) => {
      this.timers++;
      return this.process.clock.sleep(ms, signal).finally(() => this.timers--);
    },
  };
  timers = 0;
  private readonly running = new Map<string, AbortSignal>();

  constructor(
    readonly stage: Stage,
    id: number,
  ) {
    const { clock } = stage;
    this.process = new Process(
      {
        clock,
        nowMs: () => clock.nowMs,
        random: () => stage.random(),
        delayMs: () => stage.delayMs(),
        diesBefore: () => this.death.isDue(),
        errors: this.errors,
        trace: (line) => stage.trace(line),
      },
      id,
    );
  }

  /** Runs `serve` after a network delay. The call may fail before that, and never returns to a dead process. */
  async call<T>(name: string, serve: () => T | Promise<T>): Promise<T> {
    const run = async () => serve();
    const { served } = await this.process.call(name, () => ({ served: Promise.allSettled([run()]) }));
    const [outcome] = await served;
    if (!this.process.isAlive) return never();
    if (outcome.status === 'rejected') throw outcome.reason;
    return outcome.value;
  }

  check(holds: boolean, invariant: string, message: string): void {
    if (this.process.isAlive) this.stage.check(holds, invariant, `${this.process.name} ${message}`);
  }

  /** Records that something is open, until the returned function is called. It must not be open twice. */
  opens(what: string): () => void {
    this.check(!this.open.has(what), 'exclusive', `has opened a second ${what}`);
    this.open.add(what);
    return () => this.open.delete(what);
  }

  /** Records that something runs until the signal aborts. Further calls with the same signal change nothing. */
  runs(what: string, signal: AbortSignal): void {
    if (signal.aborted || this.running.get(what) === signal) return;
    this.running.set(what, signal);
    signal.addEventListener('abort', this.opens(what), { once: true });
  }

  ban(direction: string, reason: Ban, applies: () => boolean): void {
    this.bans.set(direction, (this.bans.get(direction) ?? new Map()).set(reason, applies));
  }
}
