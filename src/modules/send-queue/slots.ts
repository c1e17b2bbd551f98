/** The batches of a queue after its cursor. */
import type { SourcePosition } from '../entry/index.js';
import type { CopyToSend, QueuedBatch } from './types.js';

export interface Slot<Data> {
  readonly position: SourcePosition;
  /** Undefined if the host has skipped the batch, and once the cursor has passed it. */
  batch: QueuedBatch<Data> | undefined;
  /** The copies of its last plan, or the segment of the destination if the batch follows the verbatim copy of an earlier batch. */
  plan: readonly CopyToSend<Data, unknown>[] | number;
  /** The copies of that plan without a confirmation. */
  unconfirmed: number;
}

const NO_COPIES: readonly never[] = [];

export class Slots<Data> {
  #slots: Slot<Data>[] = [];
  /** `shift` moves all elements of a long list. */
  #first = 0;

  get size(): number {
    return this.#slots.length - this.#first;
  }

  at(index: number): Slot<Data> | undefined {
    return this.#slots[this.#first + index];
  }

  add(position: SourcePosition, batch: QueuedBatch<Data> | undefined): void {
    this.#slots.push({ position, batch, plan: NO_COPIES, unconfirmed: 0 });
  }

  removeFirst(): void {
    const slot = this.#slots[this.#first++] as Slot<Data>;
    slot.batch = undefined;
    slot.plan = NO_COPIES;
    if (this.#first < this.size) return;
    this.#slots = this.#slots.slice(this.#first);
    this.#first = 0;
  }
}
