/**
 * A producer on each partition, and a consumer for each subscription and partition. The consumers acknowledge by position and take
 * no messages, so that the machine is left to the brokers and to isthmus.
 */
import { type Consumer, createPulsarClient, type PulsarClient } from 'isthmus/adapters/pulsar';
import type { Broker } from '../../../scripts/real-brokers/brokers.js';
import { Writer } from './writer.js';

export const BATCH = 10;
/** Each partition gets a batch every second. The subscriptions take turns to acknowledge. */
const [TICK_MS, TICKS_PER_BATCH] = [100, 10];

/** Of fifty subscriptions, one consumes nothing, one lags by half of the history, and one leaves its first batch open. */
const KINDS = ['idle', 'lagging', 'gap'] as const;

export class Applications {
  /** The consumers that were disconnected. They do not come back. */
  closed = 0;
  private readonly writers: readonly Writer[];
  private readonly consumers: (readonly Consumer[])[] = [];
  /** By subscription and partition: the index after the last acknowledged entry. */
  private readonly done = new Map<string, number>();
  private client: PulsarClient | undefined;
  private producing: PulsarClient | undefined;
  private timer: NodeJS.Timeout | undefined;

  constructor(
    private readonly broker: Broker,
    partitions: readonly { readonly topic: string; readonly key: string }[],
    private readonly subscriptions: number,
  ) {
    this.writers = partitions.map(({ topic, key }) => new Writer(topic, BATCH, key));
  }

  /** Resolves when each partition has this many entries. */
  async start(entries: number): Promise<void> {
    const connected = () =>
      createPulsarClient({
        serviceUrls: [this.broker.serviceUrl],
        keepAliveMs: 30_000,
        clientVersion: 'Pulsar-Java-v4.0.8',
      });
    const [client, producing] = [connected(), connected()];
    [this.client, this.producing] = [client, producing];
    await Promise.all(this.writers.map((writer) => writer.open(producing)));
    this.closed = 0;
    const onClosed = () => void this.closed++;
    for (let index = 0; index < this.subscriptions; index++)
      this.consumers.push(
        await Promise.all(this.writers.map(({ topic }) => subscribe(client, topic, `s${index}`, onClosed))),
      );
    await Promise.all(this.writers.map((writer) => writer.fillTo(entries)));
    // A broker creates a ledger at the first acknowledgement of each cursor. All at once would make it drop connections.
    for (const [index, consumers] of this.consumers.entries()) {
      this.acknowledge(index);
      await Promise.all(consumers.map((consumer) => consumer.lastMessageId()));
    }
    let ticks = 0;
    this.timer = setInterval(() => {
      for (const [i, writer] of this.writers.entries()) if ((i + ticks) % TICKS_PER_BATCH === 0) writer.send();
      this.acknowledge(ticks++ % this.subscriptions);
    }, TICK_MS);
  }

  async stopConsumers(): Promise<void> {
    this.consumers.length = 0;
    await this.client?.close();
  }

  /** The clients stay connected. */
  pause(): void {
    clearInterval(this.timer);
  }

  async stop(): Promise<void> {
    this.pause();
    await Promise.all([this.stopConsumers(), this.producing?.close()]);
  }

  private acknowledge(index: number): void {
    const kind = KINDS[index % 50];
    if (kind === 'idle') return;
    for (const [partition, consumer] of this.consumers[index]?.entries() ?? []) {
      const positions = this.writers[partition]?.positions ?? [];
      const done = this.done.get(`${index} ${partition}`) ?? 1;
      const end = kind === 'lagging' ? positions.length >> 1 : positions.length;
      if (end <= done) continue;
      if (kind === 'gap') consumer.ack('individual', positions.slice(done, end));
      else consumer.ack('cumulative', positions.slice(end - 1, end));
      this.done.set(`${index} ${partition}`, end);
    }
  }
}

async function subscribe(
  client: PulsarClient,
  topic: string,
  subscription: string,
  onClosed: () => void,
): Promise<Consumer> {
  const events = { onEntry: () => undefined, onClosed };
  const result = await client.subscribe({ topic, subscription, durable: true }, events);
  if (result.type === 'subscribed') return result.consumer;
  throw new Error(`no consumer of ${subscription} on ${topic}: ${JSON.stringify(result)}`);
}
