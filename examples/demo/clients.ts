/** The producer and the consumer of one cluster. They open its SQLite file in the process of the demo, beside the process that replicates. */
import type { Layout, SourcePosition } from 'isthmus/replication';
import type { ReadyStore } from 'isthmus/replication/sqlite';
import type { FlightRecord } from './flights.js';
import { codec, type HashedMessage, type Message } from './messages.js';

export const TOPIC = 'flights';
/** The number of flights in one write of a producer. */
const FLIGHTS_PER_WRITE = 500;

export class Clients {
  readonly written: Message[] = [];
  readonly consumed: Message[] = [];
  /** For each segment, the position of the last consumed batch. */
  private readonly positions = new Map<number, SourcePosition>();

  /** The producers of all clusters share the list `unwritten`, and each takes the next flights from it. */
  constructor(
    private readonly store: ReadyStore<HashedMessage>,
    private readonly unwritten: Message[],
  ) {}

  /** The store divides the batch among the segments. */
  async produce(): Promise<void> {
    const messages = this.unwritten.splice(0, FLIGHTS_PER_WRITE);
    if (messages.length === 0) return;
    await this.store.append(TOPIC, [codec.encode(messages)]);
    this.written.push(...messages);
  }

  /** A layout lists parents before their children, which keeps each key in order. */
  async consume(): Promise<void> {
    for (const segmentId of (await this.layout())?.segments.keys() ?? []) await this.consumeSegment(segmentId);
  }

  /** Undefined while the cluster lacks the topic. */
  async layout(): Promise<Layout | undefined> {
    return (await this.store.topic(TOPIC).facts())?.layout;
  }

  private async consumeSegment(segmentId: number): Promise<void> {
    while (true) {
      const { batches } = await this.store.read(TOPIC, { segmentId, after: this.positions.get(segmentId) });
      if (batches.length === 0) return;
      for (const { position, data } of batches) {
        this.consumed.push(...codec.decode(data));
        this.positions.set(segmentId, position);
      }
    }
  }
}

/** The number of its row makes the value of each flight unique. */
export function messageOf({ key, value }: FlightRecord, row: number): Message {
  return { key, value: `${row} ${new TextDecoder().decode(value)}` };
}
