/** The reasons why steps of the supervisor do not succeed. */

import { messageOf } from '../../../modules/errors.js';
import { Backoff, RETRY } from '../../../platform/index.js';
import { isFault, placeText } from '../../core/health/index.js';
import type { Finding } from '../../ports/index.js';
import type { Context } from './context.js';
import type { Obstacle, Place } from './types.js';

/** Ends an attempt with faults that an adapter has described itself. */
export class Refused extends Error {
  constructor(readonly findings: readonly Finding[]) {
    super(findings.map(({ what }) => what).join('; '));
  }
}

/** One step at one place, which is repeated until it succeeds. */
export class RepeatedStep {
  /** The faults of the latest attempt. */
  obstacles: readonly Obstacle[] = [];

  constructor(
    private readonly context: Context,
    private readonly step: Obstacle['step'],
    private readonly place: Place,
  ) {}

  /** Records the faults of an attempt, and reports those that the attempt before did not have. */
  record(findings: readonly Finding[]): void {
    const { step, place } = this;
    const known = new Set(this.obstacles.map((obstacle) => JSON.stringify(obstacle)));
    this.obstacles = findings.filter(isFault).map((fault) => ({ ...fault, step, place }));
    for (const obstacle of this.obstacles) {
      if (!known.has(JSON.stringify(obstacle))) this.context.emit({ type: 'obstacle', obstacle });
    }
  }

  /** Turns an error of an adapter into a fault. */
  faultsOf(error: unknown): readonly Finding[] {
    if (error instanceof Refused) return error.findings;
    const what = `${this.step} has failed: ${messageOf(error)}`;
    return [
      { severity: 'fault', where: placeText(this.place), what, remedy: 'remove the cause; the call is repeated' },
    ];
  }

  /** Repeats an attempt with backoff until it finds no fault. Returns false if the signal aborts first. Never rejects. */
  async repeat(attempt: () => Promise<readonly Finding[]>, signal: AbortSignal): Promise<boolean> {
    const backoff = new Backoff(this.context.clock, RETRY.step, this.context.random);
    while (!signal.aborted) {
      const findings = await attempt().catch((error: unknown) => this.faultsOf(error));
      if (signal.aborted) break;
      this.record(findings);
      if (this.obstacles.length === 0) return true;
      await backoff.wait(signal);
    }
    return false;
  }
}
