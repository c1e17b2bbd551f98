/**
 * The account of one reader in the memory budget. It turns bytes into flow permits. Permits count messages, but a broker reads one
 * entry for each permit, and delivers all that it has read.
 */
import { MemoryAccount, type MemoryBudget } from '../../../supervisor/core/replication/index.js';
import type { Clock } from '../../../supervisor/ports/index.js';

/** The objects of a waiting entry take about this many bytes, which is more than a small message does. */
export const ENTRY_OVERHEAD = 400;
/** The most that a broker reads at once, by default. */
const BROKER_READ = { entries: 100, bytes: 5 * 1024 * 1024 };
/** The assumed size of an entry until the first one arrives. It is the largest batch of Pulsar's clients, by default. */
const FIRST_ENTRY_BYTES = 128 * 1024;
/** The weight of the latest entry in the averages. */
const WEIGHT = 1 / 8;

export class ReaderMemory {
  private readonly account = new MemoryAccount();
  private entryBytes: number | undefined;
  private entryMessages = 1;
  private isClosed = false;

  constructor(
    private readonly budget: MemoryBudget,
    private readonly clock: Clock,
  ) {}

  /** The most permits whose entries fit into the limit. */
  get permits(): number {
    const { budget, account, entryBytes = FIRST_ENTRY_BYTES } = this;
    const entries = Math.max(0, budget.limit(account, this.clock.now()) - account.held) / entryBytes;
    return Math.floor(Math.max(entries, (entries - readEntries(entryBytes)) * this.entryMessages));
  }

  get isRecalled(): boolean {
    return this.budget.isRecalled(this.account, this.clock.now());
  }

  /** False if the reader holds more than the budget can lend it. */
  cover(): boolean {
    return this.budget.cover(this.account);
  }

  /** Call this with all permits that the broker has after a grant. */
  expect(permits: number): void {
    const { entryBytes = FIRST_ENTRY_BYTES } = this;
    const entries = Math.min(permits, permits / this.entryMessages + readEntries(entryBytes));
    this.budget.reserve(this.account, entries * entryBytes, this.clock.now());
  }

  measure(length: number, messages: number): void {
    const weight = this.entryBytes === undefined ? 1 : WEIGHT;
    this.entryBytes = (this.entryBytes ?? 0) * (1 - weight) + (length + ENTRY_OVERHEAD) * weight;
    this.entryMessages = this.entryMessages * (1 - weight) + Math.max(1, messages) * weight;
  }

  hold(entries: number, bytes: number): void {
    if (!this.isClosed) this.budget.hold(this.account, bytes + entries * ENTRY_OVERHEAD, this.clock.now());
  }

  clear(): void {
    this.budget.clear(this.account);
  }

  close(): void {
    this.isClosed = true;
    this.clear();
  }
}

function readEntries(entryBytes: number): number {
  return Math.min(BROKER_READ.entries, BROKER_READ.bytes / entryBytes);
}
