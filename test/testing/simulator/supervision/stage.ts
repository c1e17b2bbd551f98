import type { VirtualClock } from '../../../../src/testing/index.js';

export const CLUSTERS = ['a', 'b', 'c'];
export const TOPICS = ['n/orders', 'n/bills', 'n/clicks', 'm/logs'];

/** The world, as the parts of a simulation use it. */
export interface Stage {
  readonly clock: VirtualClock;
  /**
   * True if the clusters behave like Pulsar: all processes share the segments, and the cluster reports recreated topics and
   * stores pauses. False if they behave like a broker that gives only the required ports.
   */
  readonly isShared: boolean;
  /** True if idle topics sleep. */
  readonly sleeps?: boolean;
  random(): number;
  /** The delay of the next network message, in milliseconds. */
  delayMs(): number;
  count(what: string): void;
  trace(line: () => string): void;
  /** Ends the simulation at its next step unless the condition holds. */
  check(holds: boolean, invariant: string, message: string): void;
}

export function directionKey(topic: string, from: string, to: string): string {
  return `${topic} ${from} -> ${to}`;
}
