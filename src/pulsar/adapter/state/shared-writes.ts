/** Collects the updates of cursors and notes that are due at one moment, and writes them as one shared record. */

import { after, randomId } from '../../../platform/index.js';
import { SHARED_QUIET_MS } from '../../../supervisor/core/replication/index.js';
import type { Clock, CursorWrite } from '../../../supervisor/ports/index.js';
import type { StateFold } from './fold.js';
import type { StateLog } from './log.js';
import { formatShared, sharedKey } from './records.js';

/** Fewer segments save too little to be worth a later acknowledgement. */
const MIN_SEGMENTS = 16;
/** Keeps a record at about 100 KB. */
const MAX_UPDATES = 250;
const GATHER_MS = 10;
/** A process writes a key again only within the first time, because any process deletes an unneeded record after the second. */
const REUSE_MS = 20_000;
const DELETE_MS = 60_000;

interface Gathering {
  readonly updates: Map<string, object>;
  readonly written: Promise<void>;
}

export class SharedWrites {
  /** When each segment last had progress to share, oldest first. */
  private readonly offers = new Map<string, number>();
  /** When this process began the last write of each key. A key is absent during a write. */
  private readonly keys = new Map<string, number>();
  private gathering: Gathering | undefined;

  constructor(
    private readonly log: StateLog<CursorWrite>,
    private readonly fold: StateFold,
    private readonly clock: Clock,
  ) {}

  offer(segment: string): void {
    this.offers.delete(segment);
    this.offers.set(segment, this.clock.now());
  }

  /** True if enough segments have thin traffic. */
  get isActive(): boolean {
    const oldestMs = this.clock.now() - SHARED_QUIET_MS;
    for (const [segment, atMs] of this.offers) {
      if (atMs >= oldestMs) break;
      this.offers.delete(segment);
    }
    if (this.offers.size < MIN_SEGMENTS) return false;
    return this.log.isFollowing;
  }

  /** Resolves when the fold has the update. After a rejection, it is unknown whether the update is stored. */
  add(key: string, update: object): Promise<void> {
    if (this.gathering === undefined || this.gathering.updates.size >= MAX_UPDATES) {
      const updates = new Map<string, object>();
      this.gathering = { updates, written: this.write(updates) };
    }
    this.gathering.updates.set(key, update);
    return this.gathering.written;
  }

  /** Deletes the unneeded records of all processes. Call this right after an own write, when the fold is current. */
  sweep(): void {
    for (const key of this.fold.shared.unneeded(this.clock.now() - DELETE_MS)) {
      this.fold.shared.replace(key);
      this.log.append(key, undefined).catch(() => undefined);
    }
  }

  private async write(updates: ReadonlyMap<string, object>): Promise<void> {
    const { log, fold, clock } = this;
    const { resets } = fold;
    await new Promise<void>((resolve) => after(clock, GATHER_MS, resolve));
    if (this.gathering?.updates === updates) this.gathering = undefined;
    // A new connection may lead to a restored state topic, which the writers must check first.
    if (!log.isFollowing || fold.resets !== resets) throw new Error('the state topic: the connection has ended');
    const atMs = clock.now();
    const key = this.takeKey(atMs);
    await log.append(key, formatShared({ updates }));
    this.keys.set(key, atMs);
    this.sweep();
  }

  /** Replacing an unneeded record saves its deletion. */
  private takeKey(nowMs: number): string {
    for (const [key, atMs] of this.keys) {
      if (nowMs - atMs > REUSE_MS) this.keys.delete(key);
      else if (this.fold.shared.isUnneeded(key) && this.keys.delete(key)) return key;
    }
    return sharedKey(randomId());
  }
}
