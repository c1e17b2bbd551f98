/** Holds the entries that a reader has received ahead, and decides how many more messages the broker may send. */
import { countMessages } from '../../../modules/entry/index.js';
import type { StoredEntry } from '../../../supervisor/ports/index.js';
import type { ReaderMemory } from './reader-memory.js';

/** Initial number of flow permits, used until the typical message size is known. */
const FIRST_PERMITS = 16;
/** Brokers count permits in a 32-bit number. This limit stays far below an overflow. */
const MAX_PERMITS = 1_000_000;
/** The broker gets new flow permits only while at most this fraction of the buffer is in use. */
const REFILL_BELOW = 0.75;

export class Prefetch {
  entries: StoredEntry[] = [];
  /** True while an entry is awaited. Only then does an empty buffer get a permit that the budget does not cover. */
  isAwaited = true;
  private bytes = 0;
  /** Remaining flow permits, in messages. Negative if the last batch had more messages than there were permits. */
  private permits = 0;
  /** Estimated number of messages that fit into the buffer, as a moving average over recent entries. */
  private messagesPerBuffer = FIRST_PERMITS;

  constructor(
    private readonly maxBytes: number,
    /** The fraction of the buffer that permits may fill now. */
    private readonly fraction = () => 1,
    /** Each entry counts as larger by this number of bytes. */
    private readonly entryOverhead = 0,
    private readonly memory?: ReaderMemory,
  ) {}

  get isEmpty(): boolean {
    return this.entries.length === 0;
  }

  get hasPermits(): boolean {
    return this.permits > 0;
  }

  /** Call this for a new reader, and at the end. */
  clear(): void {
    this.entries = [];
    this.bytes = 0;
    this.permits = 0;
    this.isAwaited = true;
    this.memory?.clear();
  }

  /** Counts an entry that has arrived, and keeps it if it is wanted. Returns false if the buffer is overfull. */
  receive(entry: StoredEntry, isWanted: boolean): boolean {
    const length = entry.bytes.length + this.entryOverhead;
    const messages = countMessages(entry.bytes);
    this.permits -= messages;
    this.messagesPerBuffer = this.messagesPerBuffer * Math.max(0, 1 - length / this.usableBytes) + messages;
    this.memory?.measure(entry.bytes.length, messages);
    if (isWanted) {
      this.entries.push(entry);
      this.bytes += length;
      this.isAwaited = false;
      this.account();
    }
    if (this.bytes - length <= 2 * this.maxBytes) return true;
    this.messagesPerBuffer = 1;
    return false;
  }

  take(count: number): StoredEntry[] {
    const entries = this.entries.splice(0, count);
    for (const { bytes } of entries) this.bytes -= bytes.length + this.entryOverhead;
    this.account();
    return entries;
  }

  /** Returns the number of permits to give to the broker now: as many as fit, judged by the size of recent messages. */
  grant(most = MAX_PERMITS): number {
    const fitting = Math.floor(this.messagesPerBuffer * (1 - this.bytes / this.usableBytes));
    const allowed = Math.max(this.isEmpty && this.isAwaited ? 1 : 0, this.memory?.permits ?? MAX_PERMITS);
    const wanted = Math.min(allowed, Math.max(this.isEmpty ? 1 : 0, Math.min(MAX_PERMITS, most, fitting)));
    // Grant flow permits only when half of them are used up, to send fewer FLOW commands.
    if (allowed === 0 || this.permits > wanted / 2 || wanted <= this.permits) return 0;
    // A full buffer empties entry by entry. Wait for more space, because the broker reads from its storage once for each FLOW.
    if (this.bytes > this.usableBytes * REFILL_BELOW) return 0;
    const more = wanted - this.permits;
    this.permits = wanted;
    this.memory?.expect(wanted);
    return more;
  }

  private account(): void {
    this.memory?.hold(this.entries.length, this.bytes - this.entries.length * this.entryOverhead);
  }

  private get usableBytes(): number {
    return this.maxBytes * this.fraction();
  }
}
