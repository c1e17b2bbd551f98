/** Simulates how several processes share the replication of a topic: only one process at a time owns a segment. */

import type { SegmentClaim } from '../../../../src/supervisor/ports/index.js';
import { never, type Process } from '../../../../src/testing/simulator/process.js';

interface Holder {
  readonly process: Process;
  /** Ends a process's claim on a segment: `lost` revokes the claim at once, `asked` asks the process to release it. */
  readonly end: (how: 'lost' | 'asked') => void;
}

interface Waiter {
  readonly process: Process;
  readonly signal: AbortSignal;
  readonly grant: (claim: SegmentClaim) => void;
}

export class Claims {
  private readonly holders = new Map<number, Holder>();
  private readonly waiting = new Map<number, Waiter[]>();

  /** Resolves as soon as the process owns the segment. Rejects when the signal aborts. */
  claim(process: Process, segmentId: number, signal: AbortSignal): Promise<SegmentClaim> {
    if (!process.begins('claim')) return never();
    return new Promise((resolve, reject) => {
      if (signal.aborted) return reject(signal.reason);
      signal.addEventListener('abort', () => reject(signal.reason), { once: true });
      const waiters = this.waiting.get(segmentId) ?? [];
      this.waiting.set(segmentId, waiters);
      waiters.push({ process, signal, grant: resolve });
      this.next(segmentId);
    });
  }

  /** Revokes a process's claim on a segment (`lost`), or asks the process to release it (`asked`). False if unclaimed. */
  end(segmentId: number, how: 'lost' | 'asked'): boolean {
    const holder = this.holders.get(segmentId);
    if (holder === undefined) return false;
    holder.process.later(() => holder.end(how));
    if (how === 'lost') this.free(segmentId, holder);
    return true;
  }

  private next(segmentId: number): void {
    const waiters = this.waiting.get(segmentId) ?? [];
    while (!this.holders.has(segmentId)) {
      const waiter = waiters.shift();
      if (waiter === undefined) return;
      if (waiter.process.isAlive && !waiter.signal.aborted) this.give(segmentId, waiter);
    }
  }

  private give(segmentId: number, { process, signal, grant }: Waiter): void {
    let end: Holder['end'] = () => undefined;
    const ending = new Promise<'lost' | 'asked'>((resolve) => {
      end = resolve;
    });
    const holder = { process, end };
    this.holders.set(segmentId, holder);
    process.onDeath.push(() => {
      process.host.clock.schedule(process.noticedInMs(), () => this.free(segmentId, holder));
    });
    process.later(() => {
      if (signal.aborted) this.free(segmentId, holder);
      else grant({ ending, release: () => process.call('release', () => this.free(segmentId, holder)) });
    });
  }

  private free(segmentId: number, holder: Holder): void {
    if (this.holders.get(segmentId) !== holder) return;
    this.holders.delete(segmentId);
    this.next(segmentId);
  }
}
