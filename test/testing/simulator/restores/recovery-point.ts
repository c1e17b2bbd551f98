/**
 * Judges the time before which a status calls all entries replicated, while a restore of the remote heals. A process cannot know of a
 * restore at once. So its status counts only if the process has started after the restore, or has reported it.
 */

import { lagOfSegments } from '../../../../src/supervisor/core/health/index.js';
import { UNCHECKED_PRUNING } from '../../../../src/supervisor/core/replication/index.js';
import type { Replicator } from '../../../../src/supervisor/runtime/index.js';
import type { VirtualClock } from '../../../../src/testing/index.js';
import type { Process } from '../../../../src/testing/simulator/process.js';
import { APART_MS, type OwedCopy } from './judge.js';

interface WatchedWorld {
  readonly clock: VirtualClock;
  readonly workers: readonly { readonly process: Process; readonly replicator: Replicator }[];
  nowMs(): number;
  broken(message: string): void;
}

const SAMPLE_MS = 20;

export class RecoveryPointJudge {
  /** The processes that were running at the latest restore, and have reported none since. */
  private unaware = new Set<Process>();
  /** Ends the samples of the latest restore. */
  private cancel: () => void = () => undefined;

  constructor(
    private readonly world: WatchedWorld,
    /** Returns the copies that a restore has removed, and that must still be sent again. */
    private readonly owed: () => readonly OwedCopy[],
  ) {}

  restored(side: 'source' | 'remote'): void {
    this.cancel();
    this.unaware = new Set(this.world.workers.map(({ process }) => process));
    if (side === 'remote') this.sampleUntil(this.world.nowMs() + APART_MS);
  }

  reportedRestore(process: Process): void {
    this.unaware.delete(process);
  }

  private sampleUntil(endMs: number): void {
    this.cancel = this.world.clock.schedule(SAMPLE_MS, () => {
      if (this.sample() === 'healing' && this.world.nowMs() < endMs) this.sampleUntil(endMs);
    });
  }

  private sample(): 'healing' | 'healed' {
    const { world } = this;
    for (const { process, replicator } of world.workers) {
      if (this.unaware.has(process)) continue;
      const { segments, losses = [] } = replicator.status();
      // That report of a possible loss covers all copies that the restore has removed.
      if (losses.some(({ cause }) => cause === UNCHECKED_PRUNING)) continue;
      const lag = lagOfSegments({ topic: '', from: 'a', to: 'b' }, segments, true, world.nowMs());
      const claimedMs = lag?.completeBeforeMs;
      if (lag === undefined || claimedMs === undefined) continue;
      const owed = this.owed();
      if (owed.length === 0) return 'healed';
      // If other processes have segments too, the claim is only about those that this process replicates now.
      const own = segments.filter(({ state, waitingFor }) => state !== 'drained' && waitingFor.for !== 'claim');
      const isClaimed = ({ segmentId, writtenMs }: OwedCopy) =>
        writtenMs < claimedMs && (lag.elsewhere.length === 0 || own.some((one) => one.segmentId === segmentId));
      const copy = owed.find(isClaimed);
      if (copy !== undefined) world.broken(`status: ${process.name} calls the lost message ${copy.number} replicated`);
    }
    return 'healing';
  }
}
