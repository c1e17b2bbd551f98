/** The consumers of one subscription of a moved topic. They acknowledge in any order, also single messages of a batch. */

import type { Process } from '../../../../src/testing/simulator/process.js';
import { bitsOf, namesOn, Subscription } from '../cluster/subscription.js';
import type { ReplicationWorld } from '../worlds/replication-world.js';

export type End = 'source' | 'destination';

export class Application {
  readonly source: Subscription;
  /** Undefined until the cut-over has created it. */
  destination: Subscription | undefined;
  /** The topic to which the consumers are connected. */
  connectedTo: End | undefined;
  readonly locks = new Map<End, Process>();
  /** The messages that the consumers have processed on each topic. */
  private readonly consumed = { source: new Set<string>(), destination: new Set<string>() };

  constructor(
    private readonly world: ReplicationWorld,
    readonly name: string,
  ) {
    this.source = this.subscribe(0);
  }

  createOnDestination(): void {
    this.destination ??= this.subscribe(1);
  }

  /** A lock ends with the process that holds it. */
  isLocked(end: End): boolean {
    return this.locks.get(end)?.isAlive === true;
  }

  connect(end: End): void {
    if (!this.isLocked(end) && this[end] !== undefined) this.connectedTo = end;
  }

  /** Processes some of the delivered messages, and leaves holes. */
  consume(): void {
    const { connectedTo: end, world } = this;
    const subscription = end && this[end];
    if (end === undefined || subscription === undefined) return;
    const consumed = this.consumed[end];
    const deliveries = subscription.deliveries().filter(({ left }) => left.length > 0);
    const fraction = world.random();
    for (const { entry, left } of deliveries) {
      const original =
        world.truth.copyAt(subscription.cluster, entry.position) ??
        world.truth.at(subscription.cluster, entry.position);
      // Consumers get a chunked message only after its last chunk.
      if (original?.messages.some(({ place }) => place < 0)) continue;
      for (const name of left) if (world.random() < fraction) consumed.add(name);
    }
    for (const { entry, names } of deliveries) subscription.keep(entry, bitsOf(names, consumed));
  }

  /** Returns a message that is acknowledged on the destination, although no consumer has processed it. */
  skipped(): string | undefined {
    const { source, destination } = this.consumed;
    const acknowledged = this.destination === undefined ? [] : [...namesOn(this.destination).acknowledged];
    return acknowledged.find((name) => !source.has(name) && !destination.has(name));
  }

  /** Returns a message that consumers have processed on the source, and would get again on the destination. */
  repeated(): string | undefined {
    const left = this.destination === undefined ? [] : [...namesOn(this.destination).left];
    return left.find((name) => this.consumed.source.has(name));
  }

  /** True if the destination will not deliver a message that the source would, because it was processed there. */
  get isAheadOnDestination(): boolean {
    const { source, destination } = this.consumed;
    return [...namesOn(this.source).left].some((name) => destination.has(name) && !source.has(name));
  }

  private subscribe(cluster: number): Subscription {
    return new Subscription(this.world, this.world.topicAt(cluster), async () => undefined);
  }
}
