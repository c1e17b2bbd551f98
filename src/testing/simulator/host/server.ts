/**
 * Runs the calls of simulated processes on the real topic of a host, and injects faults into them. Virtual time stands still while
 * a call runs. So calls do not overlap, and a history repeats itself also on a real database.
 */
import { IsthmusError, messageOf } from '../../../modules/errors.js';
import { orAborted, sharedAbortController, systemClock, within, withSignals } from '../../../platform/index.js';
import { BrokenInvariant } from '../broken-invariant.js';
import { Outage, type Process } from '../process.js';
import type { Timeline } from '../timeline.js';
import { type ClusterName, DELAY_MS, type Fault } from './history.js';
import type { HostSetup, OpenHost } from './setup.js';

/** The time after which the calls of other clusters fail in production. */
const CALL_MS = 10_000;
/** How long virtual time stands still for a read that has entries to return. */
const DUE_READ_MS = 500;

const REQUIRED = ['source', 'cursors', 'copies', 'append', 'consume'] as const;

/** A process, and a signal that aborts at its death. */
export interface Caller {
  readonly process: Process;
  readonly life: AbortSignal;
}

export class HostServer {
  /** Strikes the next call of its name. */
  fault: Fault | undefined;
  /** The last error of the host that no fault has caused. */
  lastError: string | undefined;
  onCrash: () => void = () => undefined;
  private opened: OpenHost | undefined;
  private life = sharedAbortController();
  private statementsUntilCrash = Number.POSITIVE_INFINITY;
  private step: (() => Promise<void> | undefined) | undefined;
  /** For each waiting read: lets virtual time wait for it, if it has entries to return. */
  private readonly reads = new Set<() => void>();

  constructor(
    readonly name: ClusterName,
    readonly setup: HostSetup,
    private readonly timeline: Timeline,
  ) {
    setup.intercept?.(() => {
      if (this.statementsUntilCrash-- <= 0) throw new Outage(`${name} has crashed`);
      return this.step?.();
    });
  }

  get callLimitMs(): number {
    return Math.max(CALL_MS, this.setup.patienceMs ?? 0);
  }

  /** Lets each statement wait for `step`. The hook of the setup is called only once, before the topic is opened. */
  intercept(step: () => Promise<void> | undefined): void {
    this.step = step;
  }

  get host(): OpenHost {
    if (this.opened === undefined) throw new Outage(`${this.name} is down`);
    return this.opened;
  }

  async open(): Promise<void> {
    this.life = sharedAbortController();
    const opened = await this.inTime('open', () => this.setup.open());
    this.opened = opened;
    const missing = REQUIRED.find((member) => opened?.[member] === undefined);
    if (missing === undefined) return;
    const rule = `it needs ${REQUIRED.join(', ')}`;
    throw new IsthmusError('invalidArgument', `\`open\` has returned a topic without \`${missing}\`: ${rule}`);
  }

  async close(): Promise<void> {
    const { opened } = this;
    this.opened = undefined;
    this.onCrash();
    this.life.abort(new Outage(`${this.name} has crashed`));
    await this.inTime('close', async () => opened?.close?.());
  }

  async crash(meanwhile?: () => unknown): Promise<void> {
    await this.close();
    await meanwhile?.();
    await this.open();
  }

  /** A call of the test itself: it has no delay and no fault. */
  ask<T>(name: string, work: (host: OpenHost) => Promise<T>): Promise<T> {
    return this.inTime(name, () => work(this.host));
  }

  /** Call this when entries have been stored. */
  awaitReads(): void {
    for (const awaitIfDue of this.reads) awaitIfDue();
  }

  async call<T>({ process, life }: Caller, name: string, work: (host: OpenHost) => Promise<T>): Promise<T> {
    const fault = this.fault?.call === name && process.isAlive ? this.fault : undefined;
    // A delay also strikes the calls for other segments, which begin meanwhile.
    if (fault?.type === 'delay') await process.clock.sleep(DELAY_MS, life);
    if (this.fault === fault) this.fault = undefined;
    const struck = fault?.type === 'delay' ? undefined : fault;
    return overNetwork(process, () => this.timeline.waitFor(this.serve(name, work, struck)));
  }

  /** A call that may wait for entries, so virtual time goes on unless `isDue`. */
  read<T>(
    { process, life }: Caller,
    signal: AbortSignal,
    work: (host: OpenHost, signal: AbortSignal) => Promise<T>,
    isDue: (host: OpenHost) => Promise<boolean>,
  ): Promise<T> {
    return overNetwork(process, () => {
      const result = withSignals([signal, life, this.life.signal], async (ending) =>
        orAborted(work(this.host, ending), ending).catch((error: unknown) => {
          if (!ending.aborted) this.note('read', error);
          throw error;
        }),
      );
      const ifDue = async () =>
        (await this.ask('lastPosition', isDue)) && within(systemClock, DUE_READ_MS, () => result);
      const awaitIfDue = () => void this.timeline.waitFor(ifDue());
      this.reads.add(awaitIfDue);
      awaitIfDue();
      return result.finally(() => this.reads.delete(awaitIfDue));
    });
  }

  /** Virtual time waits only for the first value, which a watch yields at once. */
  async *watch<T>(
    caller: Caller,
    signal: AbortSignal,
    values: (host: OpenHost, signal: AbortSignal) => AsyncIterable<T>,
  ): AsyncGenerator<T> {
    const ended = new AbortController();
    const start = async (host: OpenHost) => {
      const ending = AbortSignal.any([signal, ended.signal, caller.life, this.life.signal]);
      const iterator = values(host, ending)[Symbol.asyncIterator]();
      ending.addEventListener('abort', () => void iterator.return?.().catch(() => undefined), { once: true });
      return { iterator, first: await iterator.next() };
    };
    try {
      const { iterator, first } = await this.call(caller, 'layouts', start);
      for (let next = first; !next.done; await delay(caller.process)) {
        yield next.value;
        next = await iterator.next();
      }
      if (!signal.aborted) throw new Outage(`the watch on ${this.name} has ended`);
    } finally {
      ended.abort();
    }
  }

  private async serve<T>(name: string, work: (host: OpenHost) => Promise<T>, fault: Fault | undefined): Promise<T> {
    if (fault?.type === 'crashWithin') this.statementsUntilCrash = fault.statements;
    const [outcome] = await Promise.allSettled([this.ask(name, work)]);
    this.statementsUntilCrash = Number.POSITIVE_INFINITY;
    if (fault !== undefined) {
      if (fault.type !== 'loseAnswer') await this.crash().catch((error: Error) => this.timeline.fail(error));
      throw new Outage(`the answer to \`${name}\` is lost`);
    }
    if (outcome.status === 'fulfilled') return outcome.value;
    this.note(name, outcome.reason);
    throw outcome.reason;
  }

  private note(name: string, error: unknown): void {
    this.lastError = `\`${name}\` on ${this.name} has last failed with: ${messageOf(error)}`;
  }

  private async inTime<T>(name: string, work: () => Promise<T>): Promise<T> {
    const limitMs = this.callLimitMs;
    const late = () =>
      new BrokenInvariant(`progress: \`${name}\` on ${this.name} does not return within ${limitMs} ms`);
    let timer: NodeJS.Timeout | undefined;
    const timeout = new Promise<never>((_, reject) => {
      timer = setTimeout(() => {
        this.timeline.fail(late());
        reject(late());
      }, limitMs);
    });
    try {
      return await Promise.race([work(), timeout]);
    } finally {
      clearTimeout(timer);
    }
  }
}

/** Never resolves for a dead process. */
function delay(process: Process): Promise<void> {
  return new Promise((resolve) => process.later(resolve));
}

/** Delays a request and its answer. The request of a process that dies meanwhile has no effect. */
export async function overNetwork<T>(process: Process, serve: () => Promise<T>): Promise<T> {
  await delay(process);
  const result = serve();
  await Promise.allSettled([result]);
  await delay(process);
  return result;
}
