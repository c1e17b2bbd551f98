/**
 * Reports to the replication each sender whose requests reach only a process with `createReceiver`. That process adds a note to the record
 * of the cluster, and the replication takes the note at its next read. The store has no lock for the record, so a note can overwrite a write
 * of the replication. A note keeps the revision, so the replication notices that, and repeats its write.
 */
import type { ReceiverOptions } from '../options.js';
import type { ClusterStore } from '../store.js';
import { isRemoved, MAX_SENDERS, needsRecord, parseState, withNotes } from './state.js';

/** A write can remove a note, so the record is read again until the replication has taken the note. */
const RETRY_MS = 5_000;
/** A restore of the store can remove a sender from the record. After a failover, a running replication repairs the record much sooner. */
const RECHECK_MS = 10 * 60_000;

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
    private readonly store: Pick<ClusterStore<unknown>, 'loadState' | 'saveState'>,
    private readonly options: ReceiverOptions,
  ) {}

  /** Returns at once, because the record must not delay the copies. */
  take(sender: string, isBack: boolean): void {
    const last = this.#checks.get(sender);
    if (!isBack && last !== undefined && this.#ageOf(last) < last.pauseMs) return;
    if (last === undefined && this.#checks.size >= MAX_SENDERS) this.#checks.clear();
    const check = { atMs: this.options.now(), pauseMs: RETRY_MS, isBack: isBack || last?.isBack === true };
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
    else if (!state.notes.includes(sender) && state.notes.length < MAX_SENDERS && this.#ageOf(check) < RETRY_MS) {
      await this.store.saveState(withNotes(text, [...state.notes, sender]));
    }
  }

  /** The clock may jump in both directions. */
  #ageOf({ atMs }: Check): number {
    return Math.abs(this.options.now() - atMs);
  }
}
