/** Fails and holds the statements of one cluster's store, through the hooks `intercept` and `interceptDecode`. */
import { type HistoryPace, turn } from './history-pace.js';

/** An error that the test has caused. */
export class Injected extends Error {}

/** Stands for the statements that the broker sends by itself, outside any call. */
export const LOOPS = '';

/** Strikes one statement. `within` is the name of a call, or `LOOPS`. */
interface Trap {
  readonly within: string;
  statementsBefore: number;
  readonly strike: () => Promise<void> | undefined;
}

/** The name of a call whose statements fail in turn, and the index of its next failing statement. */
interface Sweep {
  readonly within: string;
  index: number;
}

/** If all requests have one name, the request with the copies can follow a few others. */
const REPLAYED_REQUESTS = 4;

export class StoreFaults {
  /** If true, each decoding fails. */
  isDecodeBroken = false;
  private trap: Trap | undefined;
  private sweep: Sweep | undefined;
  /** The name of the request that `replayInTurn` has chosen, and how many more of these requests it strikes. */
  private replay: { readonly within: string; count: number } | undefined;
  /** The share of the loops' statements that fail, and the source of that chance. */
  private flakiness: { readonly rate: number; readonly random: () => number } | undefined;
  private hasCrashed = false;
  /** The names of the running calls. A statement does not say whose it is, so it counts for each of them. */
  private readonly calls: string[] = [];
  private sparedCalls = 0;

  constructor(private readonly pace: HistoryPace) {}

  /** True from the statement at which the process has crashed, until `revive`. */
  get isCrashed(): boolean {
    return this.hasCrashed;
  }

  /** True while a fault waits for its statement. */
  get isArmed(): boolean {
    return this.trap !== undefined;
  }

  readonly step = (): Promise<void> | undefined => {
    this.pace.lastStatementMs = performance.now();
    if (this.sparedCalls > 0) return undefined;
    if (this.hasCrashed) return fail();
    const { trap, flakiness } = this;
    if (trap !== undefined && this.isWithin(trap.within) && trap.statementsBefore-- === 0) {
      this.trap = undefined;
      return trap.strike();
    }
    const fails = flakiness !== undefined && this.isWithin(LOOPS) && flakiness.random() < flakiness.rate;
    return fails ? fail() : undefined;
  };

  readonly decodeStep = (): void => {
    if (this.isDecodeBroken && this.sparedCalls === 0) throw new Injected('the test has made this decoding fail');
  };

  hold(within: string, statementsBefore: number, ms: number): void {
    this.trap = { within, statementsBefore, strike: () => this.pace.hold(ms) };
  }

  /** That statement fails, and so do all later ones, so that the broker cannot clean up. */
  crash(within: string, statementsBefore: number): void {
    const strike = () => {
      this.hasCrashed = true;
      return fail();
    };
    this.trap = { within, statementsBefore, strike };
  }

  revive(): void {
    this.hasCrashed = false;
  }

  /** The next call of this name fails at its first statement, is repeated and fails at its second, and so on. */
  failInTurn(within: string): void {
    this.sweep = { within, index: 0 };
  }

  /**
   * Like `failInTurn`, for a broker that names a failure in its response, and does not throw. The test itself repeats each of the next
   * requests, and the caller gets only the last response.
   */
  replayInTurn(within: string): void {
    this.replay = { within, count: REPLAYED_REQUESTS };
  }

  failInLoops(rate: number, random: () => number): void {
    this.flakiness = { rate, random };
  }

  /** Ends all faults that have not struck yet. */
  end(): void {
    this.trap = undefined;
    this.sweep = undefined;
    this.replay = undefined;
    this.flakiness = undefined;
    this.isDecodeBroken = false;
  }

  /** Makes a call whose statements the faults can strike. */
  async expose<Result>(name: string, call: () => Promise<Result> | Result): Promise<Result> {
    const isFree = this.sweep === undefined && this.trap === undefined;
    const replays = isFree && this.replay?.within === name && this.replay.count-- > 0;
    if (replays) this.failInTurn(name);
    for (;;) {
      const sweep = this.sweep?.within === name && this.trap === undefined ? this.sweep : undefined;
      if (sweep === undefined) return this.run(name, call);
      const trap = { within: name, statementsBefore: sweep.index, strike: fail };
      this.trap = trap;
      // The steps grow, because a layout change can have hundreds of statements.
      sweep.index += 1 + Math.floor(sweep.index / 16);
      try {
        // If the broker has swallowed the failure, its caller gets this result, and the next call goes on with the sweep.
        const result = await this.run(name, call);
        if (!replays || trap.statementsBefore >= 0) return result;
      } catch (error) {
        if (trap.statementsBefore >= 0) throw error;
      } finally {
        if (this.trap === trap) this.trap = undefined;
        if (trap.statementsBefore >= 0 && this.sweep === sweep) this.sweep = undefined;
      }
    }
  }

  /** Makes a call during which no fault strikes. */
  async spare<Result>(call: () => Promise<Result> | Result): Promise<Result> {
    this.sparedCalls++;
    try {
      return await this.pace.track(call);
    } finally {
      this.sparedCalls--;
    }
  }

  private async run<Result>(name: string, call: () => Promise<Result> | Result): Promise<Result> {
    this.calls.push(name);
    try {
      return await this.pace.track(call);
    } finally {
      // A broker that responds too early sends its commit only now.
      if (this.trap?.within === name) await turn();
      this.calls.splice(this.calls.indexOf(name), 1);
    }
  }

  private isWithin(name: string): boolean {
    return name === LOOPS ? this.calls.length === 0 : this.calls.includes(name);
  }
}

function fail(): never {
  throw new Injected('the test has made this statement fail');
}
