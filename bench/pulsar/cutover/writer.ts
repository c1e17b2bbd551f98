/** Sends batches of small messages to one partition or segment, and remembers their positions. */
import { setTimeout as sleep } from 'node:timers/promises';
import { writeEntry } from 'isthmus';
import type { Producer, PulsarClient } from 'isthmus/adapters/pulsar';
import type { SourcePosition } from 'isthmus/core';
import { contains, type HashRange, hashKey } from '../../../src/modules/ring/index.js';

const PAYLOAD = Buffer.alloc(100, 'x');
const IN_FLIGHT = 50;

export function keyIn(range: HashRange): string {
  for (let i = 0; ; i++) if (contains(range, hashKey(`k${i}`) >>> 16)) return `k${i}`;
}

export class Writer {
  readonly positions: SourcePosition[] = [];
  private producer: Producer | undefined;
  private sent = 0;

  constructor(
    readonly topic: string,
    private readonly batch: number,
    private readonly partitionKey = 'k',
  ) {}

  async open(client: PulsarClient): Promise<void> {
    const end = () => {
      this.producer = undefined;
    };
    const opened = await client.openProducer(
      { topic: this.topic },
      { onReceipt: ({ at }) => void (at && this.positions.push(at)), onSendError: end, onClosed: end },
    );
    if (opened.type !== 'opened') throw new Error(`no producer on ${this.topic}: ${JSON.stringify(opened)}`);
    [this.producer, this.sent] = [opened.producer, this.positions.length];
  }

  /** Does nothing after a fence has closed the producer. */
  send(): void {
    const { producer, batch, partitionKey } = this;
    if (producer === undefined) return;
    const first = BigInt(this.sent++ * batch);
    const messages = Array.from({ length: batch }, (_, i) => ({
      partitionKey,
      payload: PAYLOAD,
      sequenceId: first + BigInt(i),
    }));
    producer.send(first, batch, writeEntry(messages, { producerName: producer.name, publishTimeMs: Date.now() }));
  }

  async fillTo(entries: number, inFlight = IN_FLIGHT): Promise<void> {
    while (this.positions.length < entries) {
      if (this.producer === undefined) throw new Error(`the producer of ${this.topic} was closed`);
      if (this.sent < Math.min(entries, this.positions.length + inFlight)) this.send();
      else await sleep(20);
    }
  }
}
