/** Knows the deliveries that a consumer has not acknowledged. The stored subscription must pass none of them. */
import type { Layout } from '../../../modules/layout/index.js';
import { parentsFirst } from './layouts.js';

/** A consumer may go on for so many times its limit of open deliveries, while one delivery stays open. */
const AGE_FACTOR = 10;

export interface OpenDelivery {
  /** The number of earlier deliveries, of all segments. */
  readonly number: number;
  readonly segmentId: number;
  /** The index of the first entry. */
  readonly from: number;
  /** The index after the last entry. */
  readonly next: number;
}

export class OpenDeliveries {
  /** The oldest first. */
  private readonly open = new Set<OpenDelivery>();
  private delivered = 0;

  add(segmentId: number, from: number, next: number): OpenDelivery {
    const delivery = { number: this.delivered++, segmentId, from, next };
    this.open.add(delivery);
    return delivery;
  }

  close(delivery: OpenDelivery): void {
    this.open.delete(delivery);
  }

  /** The first delivery of the consumer, while it is open. */
  get first(): OpenDelivery | undefined {
    const [oldest] = this.open;
    return oldest?.number === 0 ? oldest : undefined;
  }

  /** True if a delivery before the delivery `number` is open, and begins at this entry. */
  hasOpenBefore(number: number, { segmentId, from }: Pick<OpenDelivery, 'segmentId' | 'from'>): boolean {
    return this.open.values().some((one) => one.number < number && one.segmentId === segmentId && one.from === from);
  }

  closeAll(isClosed: (delivery: OpenDelivery) => boolean): void {
    for (const delivery of this.open) if (isClosed(delivery)) this.open.delete(delivery);
  }

  /**
   * By segment id: the index that the subscription must not pass. The descendants of a segment with an open delivery do not
   * move at all, so that a message that comes again is followed by all later messages of its key.
   */
  bounds(layout: Layout): ReadonlyMap<number, number> {
    const bounds = new Map<number, number>();
    for (const { segmentId, from } of this.open) if (!bounds.has(segmentId)) bounds.set(segmentId, from);
    if (bounds.size === 0) return bounds;
    for (const { segmentId, parentIds } of parentsFirst(layout))
      if (parentIds.some((parentId) => bounds.has(parentId))) bounds.set(segmentId, 0);
    return bounds;
  }

  /** Describes why the consumer may get no further delivery; undefined if it may. */
  excess(maxOpen: number): string | undefined {
    if (this.open.size >= maxOpen) return `has not acknowledged ${this.open.size} deliveries`;
    const [oldest] = this.open;
    const age = this.delivered - (oldest?.number ?? this.delivered);
    return age >= AGE_FACTOR * maxOpen ? `has not acknowledged the first of its last ${age} deliveries` : undefined;
  }
}
