/** The process of one command of an operator. Its calls take time and fail, and it can be interrupted or killed at any call. */
import { Countdown } from '../../../../src/testing/simulator/countdown.js';
import { Outage, Process } from '../../../../src/testing/simulator/process.js';
import type { ReplicationWorld } from '../worlds/replication-world.js';

/** `outage` lets all calls fail for a while, `interrupt` aborts the signal, and `kill` ends the process. */
export type CommandFault = 'failure' | 'outage' | 'interrupt' | 'kill';

export interface PlannedFault {
  readonly type: CommandFault;
  /** The fault waits for the first call with this name, and then lets `calls` calls pass. */
  readonly from: string;
  readonly calls: number;
}

const MAX_DELAY_MS = 4;
const OUTAGES_MS = [200, 2_000, 60_000];

export class Command extends Process {
  /** The calls that have changed something or could have. */
  readonly changes: string[] = [];
  /** The calls that were made to fail. */
  readonly failed: string[] = [];
  private readonly interruption = new AbortController();
  private readonly countdown = new Countdown();
  private hasBegunCounting = false;
  private failsUntilMs = Number.NEGATIVE_INFINITY;

  constructor(
    private readonly world: ReplicationWorld,
    private readonly fault: PlannedFault | undefined,
  ) {
    super(
      {
        clock: world.clock,
        nowMs: () => world.clock.nowMs,
        random: () => world.random(),
        delayMs: () => Math.ceil(world.random() * MAX_DELAY_MS),
        diesBefore: () => false,
        errors: new Countdown(),
        trace: (line) => world.trace(line),
      },
      world.nextProcessId(),
    );
  }

  get signal(): AbortSignal {
    return this.interruption.signal;
  }

  /** Makes a call. If it is made to fail, the server may have handled it anyway. */
  async ask<T>(name: string, serve: () => T): Promise<T> {
    const { world } = this;
    const fault = this.faultAt(name);
    const fails = fault === 'failure' || world.clock.nowMs < this.failsUntilMs;
    const answering = this.call(name, () => {
      try {
        if (!fails) return { value: serve() };
        this.failed.push(name);
        if (world.random() < 0.5) serve();
        return { error: new Outage(`${name} got no answer`) };
      } catch (error) {
        return { error };
      }
    });
    if (fault === 'kill') this.die();
    const answer = await answering;
    if ('error' in answer) throw answer.error;
    return answer.value;
  }

  change<T>(name: string, serve: () => T): Promise<T> {
    this.changes.push(name);
    return this.ask(name, serve);
  }

  private faultAt(name: string): CommandFault | undefined {
    const { fault, world } = this;
    if (fault === undefined) return undefined;
    if (!this.hasBegunCounting && name === fault.from) this.countdown.start(fault.calls);
    this.hasBegunCounting ||= name === fault.from;
    if (!this.countdown.isDue()) return undefined;
    world.count(`command ${fault.type}`);
    world.trace(() => `${this.name}: ${fault.type}`);
    if (fault.type === 'interrupt') this.interruption.abort(new Error('interrupted'));
    if (fault.type === 'outage')
      this.failsUntilMs = world.clock.nowMs + (OUTAGES_MS[Math.floor(world.random() * OUTAGES_MS.length)] ?? 0);
    return fault.type;
  }
}
