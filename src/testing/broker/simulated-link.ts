/** Carries the requests of one cluster to another one, and their responses back. It never looks into either. */
import type { HistoryPace } from './history-pace.js';
import { Injected } from './store-faults.js';

/** With `timeOut`, the caller gets an error at once, and the request arrives late. With `repeat`, it arrives twice at once. */
export const LINK_FAULTS = [
  'loseRequest',
  'loseResponse',
  'delayRequest',
  'delayResponse',
  'timeOut',
  'repeat',
] as const;
export type LinkFault = (typeof LINK_FAULTS)[number];

interface Fate {
  readonly fault: LinkFault;
  readonly lateMs: number;
}

/** The share of the requests that an unreliable link strikes. */
const FAULT_RATE = 0.4;

export class SimulatedLink {
  isCut = false;
  /** The names of all requests so far, in order. */
  readonly names: string[] = [];
  /** Rises whenever a request or a response arrives. */
  arrivals = 0;
  /** The faults for the next requests, by their names. */
  private readonly planned = new Map<string, Fate[]>();
  private randomFate: (() => Fate | undefined) | undefined;
  /** A request or a response is lost if this number changes on its way. */
  private connection = 0;
  private inTransit = 0;

  constructor(private readonly pace: HistoryPace) {}

  /** True while a request or a response is late. */
  get isBusy(): boolean {
    return this.inTransit > 0;
  }

  strikeNext(name: string, fate: Fate): void {
    this.planned.set(name, [...(this.planned.get(name) ?? []), fate]);
  }

  makeUnreliable(random: () => number, mostLateMs: number): void {
    this.randomFate = () => {
      const fault = LINK_FAULTS[Math.floor((random() / FAULT_RATE) * LINK_FAULTS.length)];
      return fault && { fault, lateMs: random() * mostLateMs };
    };
  }

  /** Loses all that is on its way. */
  disconnect(): void {
    this.connection++;
  }

  /** Ends all faults that have not struck yet. */
  heal(): void {
    this.isCut = false;
    this.planned.clear();
    this.randomFate = undefined;
  }

  async carry(name: string, serve: () => Promise<unknown>): Promise<unknown> {
    this.names.push(name);
    const { connection } = this;
    const arrive = () => {
      if (this.isCut || this.connection !== connection) lose();
      this.arrivals++;
    };
    const exchange = async () => {
      arrive();
      const response = await serve();
      arrive();
      return response;
    };
    // No transport calls the receiver within the call of the sender.
    await Promise.resolve();
    const fate = this.isCut ? undefined : (this.planned.get(name)?.shift() ?? this.randomFate?.());
    switch (fate?.fault) {
      case undefined:
        return exchange();
      case 'loseRequest':
        return lose();
      case 'loseResponse':
        return exchange().then(lose);
      case 'delayRequest':
        return this.delay(fate.lateMs).then(exchange);
      case 'delayResponse': {
        const response = await exchange();
        await this.delay(fate.lateMs);
        arrive();
        return response;
      }
      case 'timeOut':
        this.delay(fate.lateMs).then(exchange).catch(ignore);
        return lose();
      case 'repeat':
        exchange().catch(ignore);
        return exchange();
    }
  }

  private async delay(ms: number): Promise<void> {
    this.inTransit++;
    await this.pace.sleep(ms);
    this.inTransit--;
  }
}

function lose(): never {
  throw new Injected('the test has lost this request or its response');
}

const ignore = (): undefined => undefined;
