/** Gets the permits of one segment to open batches, and has those batches divided on other threads before it passes a permit on. */

import { after } from '../../../platform/index.js';
import type { PreparedPlans } from '../../core/replication/index.js';
import type { Clock } from '../../ports/index.js';
import type { DivisionThreads } from '../division/threads.js';
import type { SharedLimit } from '../shared-limit.js';

export interface PermitContext {
  readonly slowPath: SharedLimit | undefined;
  readonly threads?: DivisionThreads | undefined;
  readonly clock: Clock;
}

export class Permits {
  private cancel = () => {};

  constructor(
    private readonly context: PermitContext,
    private readonly onGranted: () => void,
  ) {}

  acquire(bytes: number, prepared: PreparedPlans): void {
    const { slowPath, clock, threads } = this.context;
    if (slowPath === undefined) return this.onGranted();
    slowPath.acquire(this, { bytes, messages: 0 }, () => {
      const planning = threads?.plan(prepared.expected, bytes, (input, plan) => prepared.add(input, plan));
      if (planning !== undefined) return this.grantAfter(planning);
      // Yield to the event loop before re-batching, so that hundreds of re-batching segments cannot starve other replication.
      // If the previous batch was slow to process, also wait a millisecond.
      this.cancel = after(clock, Math.min(1, slowPath.lastMs), () => {
        const begunMs = clock.now();
        this.onGranted();
        slowPath.lastMs = clock.now() - begunMs;
      });
    });
  }

  release(): void {
    this.cancel();
    this.context.slowPath?.release(this);
  }

  private grantAfter(planning: Promise<unknown>): void {
    let isWanted = true;
    this.cancel = () => {
      isWanted = false;
    };
    void planning.then(() => isWanted && this.onGranted());
  }
}
