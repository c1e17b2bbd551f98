/** Producers that write to all brokers, and remember each write. */
import { setTimeout as sleep } from 'node:timers/promises';
import { onTestFinished } from 'vitest';
import type { Broker } from './processes.js';

export interface Produced {
  readonly origin: string;
  readonly topic: string;
  /** No other write has the same data. */
  readonly data: string;
  isAcknowledged: boolean;
}

const PRODUCERS_PER_BROKER = 6;
const RETRY_MS = 200;

export class Traffic {
  readonly produced: Produced[] = [];
  #isOver = false;

  constructor(
    private readonly brokers: readonly Broker[],
    private readonly writesPerTopic: number,
  ) {
    onTestFinished(() => {
      this.#isOver = true;
    });
  }

  /**
   * Resolves when each broker has acknowledged `writesPerTopic` writes to each of these topics. `event` begins after half of the writes.
   * The count of writes is fixed, so a slow machine gets no more work than a fast one.
   */
  async write(topics: readonly string[], event?: () => Promise<void>): Promise<void> {
    let untilEvent = Math.floor((this.brokers.length * topics.length * this.writesPerTopic) / 2);
    let begin = (): void => undefined;
    const halfway = new Promise<void>((resolve) => {
      begin = resolve;
    });
    const onAcknowledged = () => {
      if (--untilEvent === 0) begin();
    };
    const producers = this.brokers.flatMap((broker) => {
      const shared = topics.values();
      return Array.from({ length: PRODUCERS_PER_BROKER }, async () => {
        for (const topic of shared) {
          for (let i = 0; i < this.writesPerTopic; i++) await this.#produce(broker, topic).then(onAcknowledged);
        }
      });
    });
    await Promise.all([...producers, halfway.then(event)]);
  }

  async #produce(broker: Broker, topic: string): Promise<void> {
    while (!this.#isOver) {
      // A write that has failed may have been stored, so each attempt is a new message.
      const write = { origin: broker.name, topic, data: `message ${this.produced.length}`, isAcknowledged: false };
      this.produced.push(write);
      try {
        await broker.call('produce', topic, write.data);
        write.isAcknowledged = true;
        return;
      } catch {
        await sleep(RETRY_MS);
      }
    }
  }
}
