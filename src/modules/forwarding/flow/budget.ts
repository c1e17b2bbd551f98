/**
 * One limit of bytes for the unconfirmed reads of all shards. A shard that stays within its equal share reads at once, so it never waits
 * for a backlog. The others take turns while the limit is not reached, and reserve the size of their last read.
 */
import { type Run, TICK_MS } from '../running/run.js';

/**
 * The read of an idle log may take seconds, so a reservation lapses. A first read reserves this fraction of the limit, and only for a
 * moment, because most shards of a wide topic are idle.
 */
const FIRST_READ = { fraction: 1 / 64, lapseMs: 2 * TICK_MS };
const LAPSE_MS = 1_000;
/** A shard with a backlog is asked for reads of up to this fraction of the limit, if that is more than its share. */
const LARGE_READ = 1 / 16;

/** What one shard has of the budget. Only the budget writes it. */
export interface Share {
  /** The bytes of its unconfirmed reads. */
  held: number;
  /** The bytes that are set aside for its read under way. */
  reserved: number;
  lastRead: number | undefined;
  /** The size that its next read should have. It is defined from the grant until that read has ended. */
  grant: { readonly maxBytes: number } | undefined;
  readonly onGrant: () => void;
}

export class Budget {
  readonly #shares = new Set<Share>();
  /** The shards that wait for their turn, in order. While there are some, `used` is at least the limit. */
  readonly #waiting = new Set<Share>();
  /** The sum of all held and reserved bytes. */
  #used = 0;

  constructor(
    private readonly run: Run,
    private readonly limit: number,
  ) {}

  join(onGrant: () => void): Share {
    const share = { held: 0, reserved: 0, lastRead: undefined, grant: undefined, onGrant };
    this.#shares.add(share);
    return share;
  }

  leave(share: Share): void {
    this.release(share);
    this.hold(share, 0);
    this.#shares.delete(share);
  }

  /** Asks for a read. The shard gets its `grant` now or later. */
  ask(share: Share): void {
    this.#waiting.add(share);
    this.hold(share, share.held);
  }

  /** Ends a grant or the wait for one. `bytes` is the size of the read, if there was one. */
  release(share: Share, bytes = share.lastRead): void {
    this.#waiting.delete(share);
    this.#used -= share.reserved;
    share.reserved = 0;
    share.lastRead = bytes;
    share.grant = undefined;
  }

  /** Sets the bytes that a shard holds, and grants the reads that fit now. */
  hold(share: Share, bytes: number): void {
    this.#used += bytes - share.held;
    share.held = bytes;
    const isSmall = bytes + this.#expected(share) < this.limit / this.#shares.size;
    if (isSmall && this.#waiting.has(share)) this.#grant(share, 0);
    for (const next of this.#waiting) {
      if (this.#used >= this.limit) break;
      this.#grant(next, this.#expected(next));
    }
  }

  #expected({ lastRead }: Share): number {
    return lastRead ?? Math.floor(this.limit * FIRST_READ.fraction);
  }

  #grant(share: Share, reserved: number): void {
    const { limit } = this;
    const isFirst = share.lastRead === undefined;
    const large = isFirst ? 0 : Math.min(2 * reserved, limit * LARGE_READ);
    const grant = { maxBytes: Math.ceil(Math.max(limit / this.#shares.size, large)) };
    this.#waiting.delete(share);
    this.#used += reserved;
    share.reserved = reserved;
    share.grant = grant;
    share.onGrant();
    if (reserved === 0) return;
    this.run.start(async () => {
      await this.run.sleep(isFirst ? FIRST_READ.lapseMs : LAPSE_MS);
      if (share.grant !== grant) return;
      this.#used -= reserved;
      share.reserved = 0;
      this.hold(share, share.held);
    });
  }
}
