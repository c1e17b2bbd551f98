/**
 * A simulated network between clusters that loses, delays, duplicates and reorders messages, and whose connections can be cut.
 * One seed decides all random choices.
 */
import type { VirtualClock } from './virtual-clock.js';

/** Returns the same numbers in [0, 1) for the same seed (mulberry32). */
export function seededRandom(seed: number): () => number {
  let a = seed | 0;
  return () => {
    a = (a + 0x6d2b79f5) | 0;
    let t = Math.imul(a ^ (a >>> 15), 1 | a);
    t = (t + Math.imul(t ^ (t >>> 7), 61 | t)) ^ t;
    return ((t ^ (t >>> 14)) >>> 0) / 2 ** 32;
  };
}

/** The faults of the connection between two clusters. Rates are from 0 to 1. */
export interface LinkFaults {
  readonly lossRate: number;
  readonly duplicateRate: number;
  /** The range of random delays in whole milliseconds. Messages can overtake each other. */
  readonly delayMs: readonly [least: number, most: number];
}

/** A network without faults. */
export const NO_FAULTS: LinkFaults = Object.freeze({ lossRate: 0, duplicateRate: 0, delayMs: [10, 10] as const });

/** The clock, the random numbers, the receiver and the faults of a `LossyNetwork`. */
export interface LossyNetworkOptions<Message> {
  readonly clock: VirtualClock;
  readonly random: () => number;
  /** Called with each message that reaches its destination. */
  readonly deliver: (transit: Transit<Message>) => void;
  /** The faults of all connections; default none. */
  readonly faults?: LinkFaults;
}

/** A message of a `LossyNetwork`, with its sender and its receiver. */
export interface Transit<Message> {
  readonly from: string;
  readonly to: string;
  readonly message: Message;
}

/** A simulated network between clusters that loses, delays, duplicates and reorders messages. */
export class LossyNetwork<Message> {
  faults: LinkFaults;
  private readonly cut = new Set<string>();

  constructor(private readonly options: LossyNetworkOptions<Message>) {
    this.faults = options.faults ?? NO_FAULTS;
  }

  send(from: string, to: string, message: Message): void {
    const { random } = this.options;
    if (random() < this.faults.lossRate) return;
    const copies = random() < this.faults.duplicateRate ? 2 : 1;
    for (let copy = 0; copy < copies; copy++) this.carry({ from, to, message });
  }

  /** Cuts the connection between two clusters. Messages in transit are lost unless it is restored before they arrive. */
  partition(a: string, b: string): void {
    this.cut.add(linkOf(a, b));
  }

  heal(a: string, b: string): void {
    this.cut.delete(linkOf(a, b));
  }

  healAll(): void {
    this.cut.clear();
  }

  isCut(a: string, b: string): boolean {
    return this.cut.has(linkOf(a, b));
  }

  private carry(transit: Transit<Message>): void {
    const [least, most] = this.faults.delayMs;
    const delayMs = least + Math.floor(this.options.random() * (most - least + 1));
    this.options.clock.schedule(delayMs, () => this.arrive(transit));
  }

  /** Delivers a message, or drops it if the connection is cut. */
  protected arrive(transit: Transit<Message>): void {
    if (!this.isCut(transit.from, transit.to)) this.options.deliver(transit);
  }
}

function linkOf(a: string, b: string): string {
  return a < b ? `${a}|${b}` : `${b}|${a}`;
}
