/** The batch that blocks a segment, and the pause until its next attempt. */
import { isAfter, isSameEntry, type SourcePosition } from '../../../modules/entry/index.js';
import { isSkipped } from './exclusions.js';
import type { Progress } from './progress.js';
import type { RequestSize } from './request-size.js';

/** The pause grows with the time for which the batch has been blocked. So a fix takes effect within a part of that time. */
const PAUSE = { leastMs: 5_000, partOfTime: 1 / 4, mostMs: 300_000 };

/** Why a batch cannot pass. */
export interface Obstacle {
  readonly position: SourcePosition;
  readonly reason: string;
}

/** The error of a destination that can store no batch at present. No batch counts as blocked because of it. */
export class UnwritableDestination extends Error {}

export interface BatchBlockage extends Obstacle {
  readonly segmentId: number;
  readonly sinceMs: number;
  readonly retryAtMs: number;
  /** The next attempt must not begin with a full request again. */
  readonly size: RequestSize;
}

export class Blockade {
  /** The answer of the destination to the request under way. */
  rejection: Obstacle | undefined;

  constructor(
    private readonly segmentId: number,
    public current: BatchBlockage | undefined,
  ) {}

  isAt(position: SourcePosition | undefined): boolean {
    return this.current !== undefined && position !== undefined && isSameEntry(this.current.position, position);
  }

  /** Returns the pause. */
  take({ position, reason }: Obstacle, size: RequestSize, nowMs: number): number {
    const sinceMs = (this.isAt(position) ? this.current?.sinceMs : undefined) ?? nowMs;
    const pauseMs = Math.min(PAUSE.mostMs, Math.max(PAUSE.leastMs, (nowMs - sinceMs) * PAUSE.partOfTime));
    this.current = { segmentId: this.segmentId, position, reason, sinceMs, retryAtMs: nowMs + pauseMs, size };
    return pauseMs;
  }

  /** Ends the blockage if the batch has been copied, deleted or skipped. */
  follow(progress: Progress): void {
    const position = this.current?.position;
    if (position === undefined) return;
    if (!isAfter(position, progress.cursor) || isSkipped(progress, position)) this.current = undefined;
  }
}
