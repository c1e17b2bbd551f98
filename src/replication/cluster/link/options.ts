/** What a link needs from its owner. */

/** A job of this size counts as a backlog. A topic with smaller jobs may get so many bytes ahead of the backlogs. */
export const BACKLOG_BYTES = 64 * 1024;

import type { CallFacts, Tasks } from '../../../modules/tasks/index.js';
import type { Now, Receive } from '../options.js';
import type { Greeting } from '../wire/index.js';

export type LinkClock = Pick<Tasks<unknown, CallFacts>, 'nowMs' | 'isOver' | 'sleep' | 'start'> & {
  readonly elapsedMs: number;
};

/** A peer is `unreachable` after several failed probes in a row, also if only its store fails. */
export type LinkState = 'starting' | 'connected' | 'unreachable';

export interface LinkOptions<Data> {
  readonly from: string;
  readonly to: string;
  readonly send: Receive<Data>;
  /** Counts the batches, and 256 bytes for each copy. A larger batch travels alone. */
  readonly maxRequestBytes: number;
  readonly maxBytesPerSecond?: number | undefined;
  /** The id of the peer's join at the latest message, which each probe names. */
  readonly joinId?: string | undefined;
  readonly greeting?: Greeting | undefined;
  readonly clock: LinkClock;
  /** It measures a request more exactly than the ticks of the clock, but it can jump or stand still. */
  readonly now: Now;
  /** Called after `state` has changed. */
  onState(): void;
  /** Called while the peer is unreachable, at most twice a minute. */
  onUnreachable(cause: unknown): void;
}
