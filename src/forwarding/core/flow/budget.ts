/**
 * Divides `maxBytesInFlight` among the shards, and chooses the `maxBytes` of each read. A read counts in full from its grant on.
 *
 * Flow control makes five promises. The first three hold if readers respect `maxBytes`.
 *
 * 1. Size. No write exceeds a `maxJoinedBytes` that the host has named by more than one record. No grant is larger,
 *    and a part of unknown size counts as its whole read. The default is no strict limit: see `UnknownSize`.
 * 2. Memory. Reads never hold more than twice the limit, however long a call takes. The equal shares add up to the limit, and so do the
 *    loans at most. A shard that leaves gives everything back, and nothing refers to a stored record.
 * 3. Isolation. A slow, hung or failing segment delays only the shards that have records for it. A shard can use its equal share
 *    whatever the others hold, and it borrows only while it holds less than it leaves free. The promise on memory comes first if the
 *    list keeps growing while blocked shards hold their earlier, larger shares.
 * 4. Back-off. Once each shard has had its attempt, a segment that refuses writes gets a few calls a second: see
 *    `WriteBackoff`. An occasional failure repeats the write, and not the reads: see `Sender`.
 * 5. The cursor follows. An idle segment holds it back for no longer than one save: see `CursorSaver` and `idleAdvanceMs`.
 */
import { show } from '../../../modules/errors.js';

/**
 * A reader may exceed `maxBytes`, and must do so for a large record. The budget then guesses that its next read is as large, and lets such
 * reads take turns. The promise on memory does not depend on that guess. It lapses, because the read of an idle log may take seconds. The
 * guess for a first read is a fraction of the limit, and lapses sooner, because most shards of a wide topic are idle.
 */
const GUESS = { ticks: 10, firstTicks: 2, firstFraction: 1 / 64 };

/** The sums reach a few times the limit, and must stay exact integers. */
const LARGEST_LIMIT = 2 ** 50;

/** The permission for one read. */
interface Grant {
  readonly bytes: number;
  /** The part of `bytes` that is beyond the shard's equal share. */
  readonly loan: number;
}

/** One shard's part of the budget. Only the budget writes it. */
export interface Share {
  /** The bytes of its unconfirmed reads. */
  held: number;
  /** `held` and the grant together, without the bytes by which reads have exceeded their grants. */
  counted: number;
  /** True from `ask` until the grant. */
  isAsking: boolean;
  /** It is defined until the read has ended. */
  grant: Grant | undefined;
  lastRead: { readonly bytes: number; readonly wasTooLarge: boolean } | undefined;
  readonly onGrant: () => void;
}

export class Budget {
  readonly #shares = new Set<Share>();
  /** The shards that wait for other shards, in order. A shard that waits for its own confirmations is not among them. */
  readonly #queue = new Set<Share>();
  readonly #guesses = new Map<Share, { readonly bytes: number; ticksLeft: number }>();
  /** The sums over all shares. `counted` is at most twice the limit, and `lent` at most the limit. */
  readonly #sums = { held: 0, granted: 0, counted: 0, lent: 0, guessed: 0 };

  readonly limit: number;

  constructor(
    limit: number,
    private readonly largestRead: number,
  ) {
    this.limit = Math.min(limit, LARGEST_LIMIT);
  }

  /** True if some other shard waits until memory is released. */
  hasOtherWaiter(share: Share): boolean {
    return this.#queue.size > (this.#queue.has(share) ? 1 : 0);
  }

  join(onGrant: () => void): Share {
    const share = { held: 0, counted: 0, isAsking: false, grant: undefined, lastRead: undefined, onGrant };
    this.#shares.add(share);
    return share;
  }

  /** Later calls for this share do nothing. They come from a task that was already on its way. */
  leave(share: Share): void {
    this.#endGrant(share);
    this.hold(share, 0);
    this.#shares.delete(share);
  }

  /** Asks for a read. The shard gets its `grant` now or later. */
  ask(share: Share): void {
    share.isAsking = true;
    this.hold(share, share.held);
  }

  /** Ends a grant, or the wait for one, without a read. */
  cancel(share: Share): void {
    this.#endGrant(share);
    this.hold(share, share.held);
  }

  /** Replaces a grant with the bytes that were read. */
  endRead(share: Share, bytes: number): void {
    const { bytes: granted = 0, loan = 0 } = share.grant ?? {};
    // A read that fits only thanks to a loan does not show that the reader's records have become smaller.
    const fitting = share.lastRead?.wasTooLarge ? granted - loan : granted;
    share.lastRead = { bytes, wasTooLarge: bytes > fitting };
    this.#endGrant(share);
    this.hold(share, share.held + bytes);
  }

  /** Sets the bytes that a shard holds, and grants the reads that fit now. */
  hold(share: Share, bytes: number): void {
    if (!this.#shares.has(share)) return;
    this.#sums.held += bytes - share.held;
    share.held = bytes;
    this.#count(share, Math.min(share.counted, bytes + (share.grant?.bytes ?? 0)));
    this.#serveQueue();
    if (share.isAsking) this.#serve(share);
  }

  /** Lets old guesses lapse. */
  tick(): void {
    for (const [share, guess] of this.#guesses) {
      guess.ticksLeft--;
      if (guess.ticksLeft === 0) this.#dropGuess(share);
    }
    this.#serveQueue();
  }

  /** Throws if a sum differs from its parts. A wrong sum would block shards for ever, or lift the limit. */
  assertSums(): void {
    const sums = { held: 0, granted: 0, counted: 0, lent: 0, guessed: 0 };
    for (const share of this.#shares) {
      sums.held += share.held;
      sums.granted += share.grant?.bytes ?? 0;
      sums.counted += share.counted;
      sums.lent += share.grant?.loan ?? 0;
      sums.guessed += this.#guesses.get(share)?.bytes ?? 0;
    }
    const isWithinLimit = sums.counted <= 2 * this.limit && sums.lent <= this.limit;
    if (isWithinLimit && JSON.stringify(sums) === JSON.stringify(this.#sums)) return;
    throw new Error(
      `a bug in isthmus: a budget of ${this.limit} bytes has ${show(this.#sums)}, and its shares have ${show(sums)}`,
    );
  }

  #serveQueue(): void {
    for (const share of this.#queue) {
      this.#serve(share);
      if (this.#queue.has(share)) return;
    }
  }

  /** Grants a read, or lets the shard wait for its own confirmations, or keeps it in the queue. */
  #serve(share: Share): void {
    const { limit, largestRead } = this;
    const sums = this.#sums;
    const equalShare = limit < this.#shares.size ? 0 : Math.ceil(limit / this.#shares.size);
    // Tiny reads are expensive, so a shard waits until it has room for half of a usual one.
    const smallestRead = Math.min(equalShare, largestRead) / 2;
    const free = limit - sums.held - sums.lent;
    const ownRoom = Math.max(equalShare, free) - share.held;
    if (ownRoom < smallestRead) {
      this.#queue.delete(share);
      return;
    }

    // Shares shrink when shards join, and a shard may still hold its earlier share.
    const commonRoom = 2 * limit - (sums.counted - share.counted) - share.held;
    const guess = this.#guessSize(share, equalShare);
    if (commonRoom < smallestRead || (guess > 0 && !this.#hasRoomForGuess())) {
      this.#queue.add(share);
      return;
    }

    // Only a shard that fills its reads gets larger ones, so the long polls of idle shards borrow nothing.
    const wanted = Math.max(equalShare, 2 * (share.lastRead?.bytes ?? 0));
    const bytes = Math.min(wanted, largestRead, ownRoom, commonRoom);
    const unusedShare = Math.max(0, equalShare - share.held);
    this.#grant(share, { bytes, loan: Math.max(0, bytes - unusedShare) }, guess);
  }

  /** Blocked shards can hold the whole limit. So half as much again is only for the bytes by which reads exceed their grants. */
  #hasRoomForGuess(): boolean {
    const { held, granted, counted, guessed } = this.#sums;
    const excess = held + granted - counted;
    return held + guessed < this.limit || excess + guessed < this.limit / 2;
  }

  /** Returns 0 if the next read is likely to respect its grant. */
  #guessSize({ lastRead }: Share, equalShare: number): number {
    if (lastRead !== undefined) return lastRead.wasTooLarge ? lastRead.bytes : 0;
    const firstRead = Math.floor(this.limit * GUESS.firstFraction);
    return firstRead > equalShare ? firstRead : 0;
  }

  #grant(share: Share, grant: Grant, guess: number): void {
    this.#queue.delete(share);
    share.isAsking = false;
    share.grant = grant;
    this.#sums.granted += grant.bytes;
    this.#sums.lent += grant.loan;
    this.#count(share, share.held + grant.bytes);
    if (guess > 0) {
      this.#guesses.set(share, { bytes: guess, ticksLeft: share.lastRead ? GUESS.ticks : GUESS.firstTicks });
      this.#sums.guessed += guess;
    }
    share.onGrant();
  }

  #endGrant(share: Share): void {
    this.#queue.delete(share);
    this.#dropGuess(share);
    this.#sums.granted -= share.grant?.bytes ?? 0;
    this.#sums.lent -= share.grant?.loan ?? 0;
    share.isAsking = false;
    share.grant = undefined;
  }

  #dropGuess(share: Share): void {
    this.#sums.guessed -= this.#guesses.get(share)?.bytes ?? 0;
    this.#guesses.delete(share);
  }

  #count(share: Share, bytes: number): void {
    this.#sums.counted += bytes - share.counted;
    share.counted = bytes;
  }
}
