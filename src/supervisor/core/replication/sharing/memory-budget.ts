/**
 * Divides the memory for entries among the readers and segments of a process. Each has an account, whose limit follows from what the
 * others have borrowed. No account waits for another one: an empty account may always take one entry, so there is no deadlock.
 */

export const DEFAULT_MEMORY_BYTES = 128 * 1024 * 1024;

/** An account earns a limit of the bytes that it passes on in `bufferedMs`. That rate is averaged over `averagedMs`. */
const EARNED = { bufferedMs: 2_000, averagedMs: 4_000 };
/** An account rests if it has passed nothing on for this time, in milliseconds. A reservation lasts equally long. */
const REST_MS = 2_000;
/** The moving accounts together, and each of them, take at most this fraction of what is left. So some remains when they get stuck. */
const MOST = 7 / 8;
/** Before it has earned anything, an account gets a `part` of what the others leave of the first fraction `upTo` of the budget. */
const ADVANCES = [
  { upTo: 1 / 2, part: 1 / 4 },
  { upTo: 3 / 4, part: 1 / 1_024 },
] as const;
/** A resting account that holds the fraction `own` is recalled while all resting ones have borrowed the fraction `resting`. */
const RECALL = { own: 1 / 256, resting: 1 / 4 };

/** The share of one reader or segment. Only its budget changes it. */
export class MemoryAccount {
  held = 0;
  /** The bytes that were asked for, and have not arrived. */
  reserved = 0;
  reservedAtMs = 0;
  /** The part of the held and reserved bytes that was within the limit. Only this part lowers the limits of other accounts. */
  borrowed = 0;
  /** The bytes that were passed on lately, as of `passedAtMs`. */
  passed = 0;
  passedAtMs = Number.NEGATIVE_INFINITY;
  isResting = true;
}

export class MemoryBudget {
  heldBytes = 0;
  /** Never more than the budget. */
  borrowedBytes = 0;
  private restingBytes = 0;
  /** The accounts that move or have a reservation. Time ends both. */
  private readonly watched = new Set<MemoryAccount>();
  private sweptAtMs = Number.NEGATIVE_INFINITY;

  constructor(readonly bytes: number) {}

  /** The bytes that an account may hold now. It may hold more already, and then takes nothing new. */
  limit(account: MemoryAccount, nowMs: number): number {
    this.sweep(nowMs);
    const earned = account.isResting ? 0 : (passedLately(account, nowMs) * EARNED.bufferedMs) / EARNED.averagedMs;
    const others = this.borrowedBytes - account.borrowed;
    let limit = Math.min(earned, this.available(account));
    for (const { upTo, part } of ADVANCES) limit = Math.max(limit, (this.bytes * upTo - others) * part);
    return Math.floor(limit);
  }

  /** Sets the bytes that an account holds. An increase uses up its reservation, and a decrease counts as passed on. */
  hold(account: MemoryAccount, bytes: number, nowMs: number): void {
    const more = bytes - account.held;
    if (more === 0) return;
    if (more > 0) account.reserved = Math.max(0, account.reserved - more);
    else {
      account.passed = passedLately(account, nowMs) - more;
      account.passedAtMs = nowMs;
      this.setResting(account, false);
      this.watched.add(account);
    }
    account.held = bytes;
    this.heldBytes += more;
    this.borrow(account, bytes > account.borrowed ? this.limit(account, nowMs) : 0);
  }

  /** Replaces the reservation of an account. It ends by itself, because an idle topic may never deliver. */
  reserve(account: MemoryAccount, bytes: number, nowMs: number): void {
    account.reserved = Math.ceil(bytes);
    account.reservedAtMs = nowMs;
    this.watched.add(account);
    this.borrow(account, this.limit(account, nowMs));
  }

  /** Lends an account more than its limit, for entries that have come unasked. False if that does not cover all that it holds. */
  cover(account: MemoryAccount): boolean {
    if (account.held > account.borrowed) this.borrow(account, this.available(account));
    return account.held <= account.borrowed;
  }

  /** True if the account should drop the entries that it can read again. */
  isRecalled(account: MemoryAccount, nowMs: number): boolean {
    this.sweep(nowMs);
    const isShort = this.restingBytes > this.bytes * RECALL.resting;
    return isShort && account.isResting && account.borrowed > this.bytes * RECALL.own;
  }

  /** Call this when an account has dropped its entries. That earns nothing. */
  clear(account: MemoryAccount): void {
    this.heldBytes -= account.held;
    account.held = 0;
    account.reserved = 0;
    this.borrow(account, 0);
  }

  private available({ borrowed, isResting }: MemoryAccount): number {
    const resting = this.restingBytes - (isResting ? borrowed : 0);
    const moving = this.borrowedBytes - borrowed - resting;
    return Math.max(0, Math.floor(((this.bytes - resting) * MOST - moving) * MOST));
  }

  /** Returns what the account no longer needs, or borrows what it lacks, up to a limit. */
  private borrow(account: MemoryAccount, limit: number): void {
    const more = Math.min(account.held + account.reserved, Math.max(account.borrowed, limit)) - account.borrowed;
    account.borrowed += more;
    this.borrowedBytes += more;
    if (account.isResting) this.restingBytes += more;
  }

  private setResting(account: MemoryAccount, isResting: boolean): void {
    if (account.isResting === isResting) return;
    account.isResting = isResting;
    this.restingBytes += isResting ? account.borrowed : -account.borrowed;
  }

  private sweep(nowMs: number): void {
    if (nowMs - this.sweptAtMs < REST_MS / 4) return;
    this.sweptAtMs = nowMs;
    for (const account of this.watched) {
      if (nowMs - account.passedAtMs >= REST_MS) this.setResting(account, true);
      if (nowMs - account.reservedAtMs < REST_MS) continue;
      account.reserved = 0;
      this.borrow(account, 0);
      if (account.isResting) this.watched.delete(account);
    }
  }
}

function passedLately({ passed, passedAtMs }: MemoryAccount, nowMs: number): number {
  return passed * Math.exp((passedAtMs - nowMs) / EARNED.averagedMs);
}
