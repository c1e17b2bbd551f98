/** The producer and the consumer of one cluster. They open a SQLite file in the process of the demo, beside the process that replicates. */
import { readTopic } from 'isthmus/replication';
import type { ReadyStore } from 'isthmus/replication/sqlite';
import type { FlightRecord } from './flights.js';
import { codec, type HashedMessage, type Message } from './messages.js';

export const TOPIC = 'flights';
/** The number of flights in one write of a producer. */
const FLIGHTS_PER_WRITE = 500;

/** The cluster that a client uses at the moment. */
export interface Place {
  readonly name: string;
  readonly store: ReadyStore<HashedMessage>;
}

export class Producer {
  readonly written: Message[] = [];

  /** The producers of all clusters share the list `unwritten`, and each takes the next flights from it. */
  constructor(private readonly unwritten: Message[]) {}

  /** The store divides the batch among the segments. */
  async produce({ store }: Place): Promise<void> {
    const messages = this.unwritten.splice(0, FLIGHTS_PER_WRITE);
    if (messages.length === 0) return;
    await store.append(TOPIC, [codec.encode(messages)]);
    this.written.push(...messages);
  }
}

export class Consumer {
  readonly consumed: Message[] = [];
  /** It is valid on each cluster. */
  private token: string | undefined;

  /** Reads to the end of the topic. */
  async consume({ name, store }: Place): Promise<void> {
    while (true) {
      const page = await readTopic(store, TOPIC, { cluster: name, format: store.format, token: this.token });
      if (page.gaps.length > 0) throw new Error(`a consumer on ${name} has met the gaps ${JSON.stringify(page.gaps)}`);
      for (const batch of page.batches) this.consumed.push(...codec.decode(batch));
      this.token = page.token;
      if (page.isAtEnd) return;
    }
  }
}

/** The number of its row makes the value of each flight unique. */
export function messageOf({ key, value }: FlightRecord, row: number): Message {
  return { key, value: `${row} ${new TextDecoder().decode(value)}` };
}
