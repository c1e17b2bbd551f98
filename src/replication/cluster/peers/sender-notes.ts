/**
 * Reports to the replication each sender whose requests reach only a process with `createReceiver`. That process adds a note to the record
 * of the cluster, and the replication takes the note at its next read. Without `replaceState`, a note can overwrite a write
 * of the replication. A note keeps the revision, so the replication notices that, and repeats its write.
 */
import { RECHECK_MS, REFRESH_MS } from '../intervals.js';
import type { ReceiverOptions } from '../options.js';
import type { ClusterStore } from '../store.js';
import { isRemoved, MAX_NAMES, needsRecord, parseState, withNotes } from './state.js';

interface Check {
  readonly atMs: number;
  /** The time until the next check. */
  pauseMs: number;
  /** True from the return of the sender for as long as the record can call it removed. */
  isBack: boolean;
}

export class SenderNotes {
  readonly #checks = new Map<string, Check>();

  constructor(
    private readonly store: Pick<ClusterStore<unknown>, 'loadState' | 'saveState' | 'replaceState'>,
    private readonly options: ReceiverOptions,
  ) {}

  /** Returns at once, because the record must not delay the copies. */
  take(sender: string, isBack: boolean): void {
    const last = this.#checks.get(sender);
    if (!isBack && last !== undefined && this.#ageOf(last) < last.pauseMs) return;
    if (last === undefined && this.#checks.size >= MAX_NAMES) this.#checks.clear();
    // A write can remove a note, so the record is read again until the replication has taken the note.
    const check = { atMs: this.options.now(), pauseMs: REFRESH_MS, isBack: isBack || last?.isBack === true };
    this.#checks.set(sender, check);
    // A later request retries a failure. The replication reports a record that cannot be used.
    this.#note(sender, check).catch(() => undefined);
  }

  async #note(sender: string, check: Check): Promise<void> {
    const text = await this.store.loadState();
    const state = parseState(text, this.options.cluster);
    check.isBack &&= state !== undefined && isRemoved(state, sender);
    // Without a record, no replication has run on this store.
    if (typeof text !== 'string' || state === undefined) return;
    if (!needsRecord(state, sender, check.isBack)) check.pauseMs = RECHECK_MS;
    else if (!state.notes.includes(sender) && state.notes.length < MAX_NAMES && this.#ageOf(check) < REFRESH_MS) {
      const noted = withNotes(text, [...state.notes, sender]);
      if (this.store.replaceState === undefined) await this.store.saveState(noted);
      // After a conflict, the next request tries again.
      else if (!(await this.store.replaceState(text, noted))) check.pauseMs = 0;
    }
  }

  /** The clock may jump in both directions. */
  #ageOf({ atMs }: Check): number {
    return Math.abs(this.options.now() - atMs);
  }
}
