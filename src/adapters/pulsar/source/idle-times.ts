/** Remembers until when the watches of sleeping topics have seen no entry. A ledger that was deleted before that was empty. */
import { systemClock } from '../../../platform/index.js';
import { BRIEF_ABSENCE_MS } from './segment-lock.js';

export class IdleTimes {
  private times = new Map<string, number>();
  private older = new Map<string, number>();
  private sinceMs = 0;

  set(topic: string, to: string): void {
    const nowMs = systemClock.now();
    if (nowMs - this.sinceMs > BRIEF_ABSENCE_MS)
      [this.older, this.times, this.sinceMs] = [this.times, new Map(), nowMs];
    this.times.set(`${topic} ${to}`, nowMs);
  }

  /** Undefined unless the time is recent. */
  get(topic: string, to: string): number | undefined {
    const atMs = this.times.get(`${topic} ${to}`) ?? this.older.get(`${topic} ${to}`);
    return atMs !== undefined && systemClock.now() - atMs < BRIEF_ABSENCE_MS ? atMs : undefined;
  }

  /** Like `get`, for a replicator that starts. Entries can wait from then on, so no later one may use the time. */
  take(topic: string, to: string): number | undefined {
    const atMs = this.get(topic, to);
    for (const times of [this.times, this.older]) times.delete(`${topic} ${to}`);
    return atMs;
  }
}
