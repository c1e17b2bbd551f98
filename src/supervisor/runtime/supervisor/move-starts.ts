/**
 * Lets the moves between two clusters open in turns. Opening takes some twenty requests in a row. If all moves made them at once,
 * each request would wait for those of all others, and no move would begin much before the last one.
 */
import { after, ConcurrencyLimit } from '../../../platform/index.js';
import type { Clock } from '../../ports/index.js';
import type { SharedLink } from '../segment/shared-link.js';

const AT_ONCE = 32;
/**
 * If no move has opened for this time, the turns end, so that moves whose broker does not answer cannot block the others. Turns that
 * are only slow go on, because further moves would make each of them slower still.
 */
const STILL_MS = 10_000;
/** For how long an opened move keeps the link's queue short. Moves open in waves, and the time must reach to the next one. */
const SHORT_QUEUE_MS = { beforeMore: 20_000, beforeLast: 5_000 };

export type EndOfTurn = (hasOpened: boolean) => void;

export class MoveStarts {
  private readonly turns = new ConcurrencyLimit(AT_ONCE);
  private opened = 0;

  constructor(
    private readonly clock: Clock,
    private readonly link: SharedLink | undefined,
  ) {}

  /** Rejects if the signal aborts before the turn. */
  async turn(signal: AbortSignal): Promise<EndOfTurn> {
    const release = await this.turns.acquire(signal);
    const watch = (opened: number): (() => void) =>
      after(this.clock, STILL_MS, () => {
        if (this.opened === opened) release();
        else cancel = watch(this.opened);
      });
    let cancel = watch(this.opened);
    return (hasOpened) => {
      if (hasOpened) this.opened++;
      cancel();
      release();
      if (!hasOpened || this.turns.size === 0) return;
      // The copies of this move now share the link with the requests of the later ones.
      const forMs = this.turns.size > 1 ? SHORT_QUEUE_MS.beforeMore : SHORT_QUEUE_MS.beforeLast;
      this.link?.turns.shortenQueue(this.clock.now() + forMs);
    };
  }
}
