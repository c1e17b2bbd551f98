/** The record of a cut-over, and the fence that stops the producers of the source while there is a record. */
import type { CutoverRecord } from '../../../../src/supervisor/ports/index.js';
import type { ReplicationWorld } from '../worlds/replication-world.js';

/** Another process opens the fence, at most this long after the record is stored, in milliseconds. */
const OPENING_MS = 150;

export class Fence {
  record: CutoverRecord | undefined;
  private holdsFromMs = 0;
  /** True from the moment in which the fence gives way until a query shows that. */
  private isBrokenUnseen = false;
  /** The writes that the broker has accepted, and not stored yet. */
  private readonly underWay: (() => void)[] = [];
  /** How many queries in a row have found the fence in force. */
  private heldQueries = 0;

  constructor(private readonly world: ReplicationWorld) {}

  get isTerminated(): boolean {
    return this.record?.stage === 'terminated';
  }

  get holds(): boolean {
    if (this.record === undefined) return false;
    return this.isTerminated || (!this.isBrokenUnseen && this.world.clock.nowMs >= this.holdsFromMs);
  }

  enter(record: CutoverRecord | undefined): void {
    const { world } = this;
    world.trace(() => `the stage is ${record?.stage}`);
    if (this.isTerminated && record?.stage !== 'terminated') world.broken('cutover: a terminated source is taken back');
    if (this.record === undefined) {
      this.holdsFromMs = world.clock.nowMs + Math.floor(world.random() * OPENING_MS);
      this.heldQueries = 0;
    }
    if (record?.stage === 'terminated') this.store();
    this.record = record;
  }

  /** A producer sends. Returns false if the fence stops it. A slow write is stored later, even if the fence holds by then. */
  send(write: () => void, isSlow = false): boolean {
    if (this.holds) return false;
    this.store();
    if (isSlow) this.underWay.push(write);
    else write();
    this.heldQueries = 0;
    return true;
  }

  /** Lets the fence give way, until `ms` have passed and a query has shown it. */
  giveWay(ms: number): void {
    if (!this.holds || this.isTerminated) return;
    this.world.count('fenceGaveWay');
    this.isBrokenUnseen = true;
    this.holdsFromMs = this.world.clock.nowMs + ms;
  }

  /** Ends the time in which the fence stays away. */
  mend(): void {
    this.holdsFromMs = 0;
  }

  /** Lets one write pass a fence that is back before any query. */
  leak(write: () => void): void {
    if (!this.holds || this.isTerminated) return;
    this.world.count('fenceLeaked');
    this.store();
    write();
  }

  /** Answers a query. A write that is under way is stored just before the second answer that the fence holds. */
  whyUnfenced(): string | undefined {
    const { holds } = this;
    this.isBrokenUnseen = false;
    this.heldQueries = holds ? this.heldQueries + 1 : 0;
    if (this.heldQueries > 1 && this.underWay.length > 0) {
      this.world.count('storedUnderFence');
      this.store();
    }
    return holds ? undefined : 'a producer is connected';
  }

  /** Stores the writes that are under way. */
  store(): void {
    for (const write of this.underWay.splice(0)) write();
  }
}
