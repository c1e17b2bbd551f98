import { Sequence } from '../../platform/index.js';
import type { SenderStore } from '../store/index.js';

/** The name of the topic, and of its replication link, in the folder of `createHttpsSender`. */
export const OUTBOX = 'outbox';

type UseStore = <T>(call: (store: SenderStore) => T | Promise<T>) => Promise<T>;

/** Lets replicators read and change the sender's folder, one step at a time. A step rejects once the sender is stopped. */
export class Outbox {
  private readonly steps = new Sequence();

  constructor(private readonly use: UseStore) {}

  step<T>(call: (store: SenderStore) => T | Promise<T>): Promise<T> {
    return this.steps.run(() => this.use(call));
  }

  settled(): Promise<void> {
    return this.steps.settled();
  }
}
