/**
 * With thin traffic, a cursor write costs more than the few messages that it covers. So the progress of many segments can share one
 * write. Earlier releases do not read such a write. Therefore the source is acknowledged, and the pin moves, only after a full one.
 */
import type { CursorRecord } from './cursor-record.js';

/** A full write follows when the progress since the last one reaches one of these limits, or `cursorEntries`. */
export const SHARED_LIMITS = { ms: 45_000, bytes: 256 * 1024 };
/** It also follows after this time without progress. Later, other processes would take the backlog for a lag. */
export const SHARED_QUIET_MS = 8_000;

const PROGRESS = [
  'settled',
  'settledAtMs',
  'caughtUpAtMs',
  'lastRead',
  'noted',
  'lastCopies',
  'copyRun',
  'owed',
] as const;

/** The members of a cursor record that a shared write stores. The published declarations lack the internal ones. */
export type CursorProgress = Pick<CursorRecord, keyof CursorRecord & (typeof PROGRESS)[number]>;

/** True if a shared write can stand for a record. It leaves the checkpoints where they were, which only makes a search longer. */
export function isOnlyProgress(before: CursorRecord, record: CursorRecord): boolean {
  const isCovered = (name: keyof CursorRecord) => {
    // `noted` is added when the note is written, which comes after this decision.
    if (before[name] === record[name] || name === 'noted') return true;
    if ((PROGRESS as readonly string[]).includes(name)) return record[name] !== undefined;
    if (name === 'skipped') return before.skipped.length === record.skipped.length;
    if (name === 'checkpoints') return [...before.checkpoints.keys()].join() === [...record.checkpoints.keys()].join();
    return name === 'remoteCreatedAtMs' && JSON.stringify(before[name]) === JSON.stringify(record[name]);
  };
  return [before, record].every((one) => (Object.keys(one) as (keyof CursorRecord)[]).every(isCovered));
}

/** When a write began, and how much the cursor had passed until then. */
interface Write {
  readonly atMs: number;
  readonly entries: number;
  readonly bytes: number;
}

/** Decides which writes of one cursor may be shared. */
export class Sharing {
  /** True if the write in progress may be shared. */
  isAllowed = false;
  /** The number of entries that only shared writes cover. The source still counts them as backlog. */
  entries = 0;
  private last: Write = { atMs: Number.NEGATIVE_INFINITY, entries: 0, bytes: 0 };
  private full = this.last;
  private sharedAtMs = Number.NEGATIVE_INFINITY;

  constructor(private readonly maxEntries: number) {}

  /** `newEntries` counts from the last write, and `passedBytes` from the start. */
  begin(isUrgent: boolean, newEntries: number, passedBytes: number, nowMs: number): void {
    const { last, full } = this;
    this.last = { atMs: nowMs, entries: last.entries + newEntries, bytes: passedBytes };
    const isSteady = newEntries > 0 && nowMs - last.atMs < SHARED_QUIET_MS;
    const isThin = this.last.entries - full.entries < this.maxEntries && passedBytes - full.bytes < SHARED_LIMITS.bytes;
    this.isAllowed = !isUrgent && isSteady && isThin && nowMs - full.atMs < SHARED_LIMITS.ms;
  }

  written(isShared: boolean): void {
    if (isShared) this.sharedAtMs = this.last.atMs;
    else this.full = this.last;
    this.entries = this.last.entries - this.full.entries;
  }

  /** When the progress since `sinceMs` is to be stored. Segments that share writes choose the same moments. */
  dueAtMs(sinceMs: number, delayMs: number): number {
    const isTogether = delayMs > 0 && sinceMs - this.sharedAtMs < SHARED_QUIET_MS;
    return sinceMs + delayMs - (isTogether ? sinceMs % delayMs : 0);
  }

  /** When a full write is due without further progress. */
  get fullAtMs(): number | undefined {
    if (this.entries === 0) return undefined;
    return Math.min(this.last.atMs + SHARED_QUIET_MS, this.full.atMs + SHARED_LIMITS.ms);
  }
}
