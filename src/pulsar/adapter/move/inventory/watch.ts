/** Takes the inventory of a running move from time to time, so that the status shows what is left behind. */

import { messageOf } from '../../../../modules/errors.js';
import { sharedAbortController, sleepOrAbort, systemClock } from '../../../../platform/index.js';
import type { Condition } from '../../../../supervisor/core/health/index.js';
import { describeItem, type InventoryItem, isAccepted } from '../../../../supervisor/core/inventory/index.js';
import type { Facts } from './facts.js';

export const WATCH_MS = 60_000;
/** How often a process looks whether it has become the leader. */
const FOLLOWER_MS = 1_000;
/** A cluster that does not answer is a problem of its own, so only repeated failures are reported here. */
const REPORTED_FAILURES = 3;

export class InventoryWatch {
  private items: readonly InventoryItem[] = [];
  private failures: string[] = [];
  private readonly closing = sharedAbortController();

  constructor(
    private readonly move: () => Facts['move'],
    private readonly take: (signal: AbortSignal) => Promise<readonly InventoryItem[]>,
    private readonly isLeader: () => boolean,
  ) {
    void this.run(this.closing.signal);
  }

  /** Leaves out what the operator has accepted. */
  *conditions(): Iterable<Condition> {
    const { topic, from, to, accept } = this.move();
    const about = { code: 'leftBehind', place: { topic, from, to }, command: ['check', topic] } as const;
    const open = this.items.filter((item) => item.fate === 'leftBehind' && !isAccepted(item, accept));
    if (this.failures.length >= REPORTED_FAILURES) {
      yield { ...about, cause: `it is not known what the move leaves behind: ${this.failures.at(-1)}` };
    } else if (open.length > 0) {
      const texts = open.map(
        (item) => `${describeItem(item)} (${item.kind}${item.canLose ? ', stops a cut-over' : ''})`,
      );
      yield { ...about, cause: `the move leaves behind ${texts.join('; ')}` };
    }
  }

  /** Does not wait for requests that are under way, because they only read. */
  close(): void {
    this.closing.abort();
  }

  private async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const leads = this.isLeader();
      try {
        this.items = leads ? await this.take(signal) : [];
        this.failures = [];
      } catch (error) {
        this.failures = [...this.failures, messageOf(error)].slice(-REPORTED_FAILURES);
      }
      await sleepOrAbort(systemClock, leads ? WATCH_MS : FOLLOWER_MS, signal);
    }
  }
}
