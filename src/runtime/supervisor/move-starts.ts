/**
 * Lets the moves between two clusters open in turns. Opening takes some twenty requests in a row. If all moves made them at once,
 * each request would wait for those of all others, and no move would begin much before the last one.
 */
import { after, ConcurrencyLimit } from '../../platform/index.js';
import type { Clock } from '../../ports/index.js';
import type { Link } from '../segment/link.js';

const AT_ONCE = 32;
/** The longest turn, in milliseconds. So moves whose broker does not answer cannot block the others. */
const MAX_TURN_MS = 10_000;

export type EndOfTurn = (hasOpened: boolean) => void;

export class MoveStarts {
  private readonly turns = new ConcurrencyLimit(AT_ONCE);

  constructor(
    private readonly clock: Clock,
    private readonly link: Link | undefined,
  ) {}

  /** Rejects if the signal aborts before the turn. */
  async turn(signal: AbortSignal): Promise<EndOfTurn> {
    const release = await this.turns.acquire(signal);
    const cancel = after(this.clock, MAX_TURN_MS, release);
    return (hasOpened) => {
      cancel();
      release();
      // The copies of this move now share the link with the requests of the later ones.
      if (hasOpened && this.turns.size > 0) this.link?.turns.shortenQueue(this.clock.now());
    };
  }
}
