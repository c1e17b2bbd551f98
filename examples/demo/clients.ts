/** The producer and the consumer of one cluster. They run in the process of the demo, so they outlast a kill of their broker. */
import type { Broker } from '../tutorial/broker.js';
import type { Message } from '../tutorial/message.js';
import type { FlightRecord } from './flights.js';

export const TOPIC = 'flights';
/** The number of flights in one request of a producer. */
const FLIGHTS_PER_REQUEST = 500;

export class Clients {
  readonly written: Message[] = [];
  readonly consumed: Message[] = [];

  /** The producers of all clusters share the list `unwritten`, and each takes the next flights from it. */
  constructor(
    private readonly broker: Broker,
    private readonly unwritten: Message[],
  ) {}

  async produce(): Promise<void> {
    const messages = this.unwritten.splice(0, FLIGHTS_PER_REQUEST);
    await this.broker.produce(TOPIC, messages);
    this.written.push(...messages);
  }

  async consume(): Promise<void> {
    const deliveries = await this.broker.consume(TOPIC);
    for (const { messages } of deliveries) this.consumed.push(...messages);
    const batches = deliveries.map(({ generation, segmentId, index }) => ({ generation, segmentId, index }));
    await this.broker.acknowledge(TOPIC, batches);
  }
}

/** The number of its row makes the value of each flight unique. */
export function messageOf({ key, value }: FlightRecord, row: number): Message {
  return { key, value: `${row} ${new TextDecoder().decode(value)}` };
}
