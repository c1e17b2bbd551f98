/**
 * Lets the moves between two clusters open in turns. Opening takes some twenty requests in a row. If all moves made them at once,
 * each request would wait for those of all others, and no move would begin much before the last one.
 */
import { after, ConcurrencyLimit } from '../../platform/index.js';
import type { Clock } from '../../ports/index.js';
import type { Link } from '../segment/link.js';

const AT_ONCE = 32;
/**
 * If no move has opened for this time, the turns end, so that moves whose broker does not answer cannot block the others. Turns that
 * are only slow go on, because further moves would make each of them slower still.
 */
const STILL_MS = 10_000;

export type EndOfTurn = (hasOpened: boolean) => void;

export class MoveStarts {
  private readonly turns = new ConcurrencyLimit(AT_ONCE);
  private opened = 0;

  constructor(
    private readonly clock: Clock,
    private readonly link: Link | undefined,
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
      // The copies of this move now share the link with the requests of the later ones.
      if (hasOpened && this.turns.size > 0) this.link?.turns.shortenQueue(this.clock.now());
    };
  }
}
