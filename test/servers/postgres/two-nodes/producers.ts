/** The producers of one cluster. Their process runs no replication. */
import { setTimeout as sleep } from 'node:timers/promises';
import { openPostgresStore } from 'isthmus/replication/postgres';
import pg from 'pg';
import type { Produced } from '../three-brokers/traffic.js';
import { textOf } from './messages.js';

export interface ProducerSettings {
  readonly role: 'producers';
  readonly cluster: string;
  readonly databaseUrl: string;
}

export interface TimedWrite extends Produced {
  readonly startedAtMs: number;
}

export type ProducerCommands = Awaited<ReturnType<typeof runProducers>>;

const PAUSE_MS = 100;
/** A producer stays with a topic for so many writes, so that a fault finds several of them on their way. */
const WRITES_IN_A_ROW = 3;
const ROLLBACK_EVERY = 10;
const APPENDS_AT_ONCE = 8;

export async function runProducers({ cluster: origin, databaseUrl }: ProducerSettings) {
  const pool = new pg.Pool({ connectionString: databaseUrl });
  // The failover also breaks the connection of an open transaction, whose statement then fails.
  pool.on('connect', (client) => client.on('error', () => undefined));
  const store = await openPostgresStore(pool);
  let writes: TimedWrite[] = [];
  let lastNumber = 0;
  let lastTopic = 0;
  let steady = { stop: new AbortController(), done: Promise.resolve<unknown>(undefined) };

  /** A write that has failed may have been stored, so it is remembered too, and is never retried. */
  async function write(producer: string, topic: string, append: (batch: Buffer) => Promise<unknown>): Promise<void> {
    const data = textOf({ origin, producer, number: ++lastNumber });
    const startedAtMs = Date.now();
    const [{ status }] = await Promise.allSettled([append(Buffer.from(data))]);
    writes.push({ origin, topic, data, startedAtMs, isAcknowledged: status === 'fulfilled' });
  }

  async function inTransaction(topic: string, batch: Buffer, end: 'COMMIT' | 'ROLLBACK'): Promise<void> {
    const client = await pool.connect();
    let isBroken = true;
    try {
      await client.query('BEGIN');
      await store.append(topic, [batch], { client });
      await client.query(end);
      isBroken = false;
    } finally {
      client.release(isBroken);
    }
  }

  const writePlain = (topic: string) => write('plain', topic, (batch) => store.append(topic, [batch]));

  async function writeWithClient(topic: string): Promise<void> {
    if (lastNumber % ROLLBACK_EVERY === 0) {
      // This message is not remembered, so the judge takes it for an invention if any cluster has it.
      const batch = Buffer.from(textOf({ origin, producer: 'undone', number: lastNumber }));
      await Promise.allSettled([inTransaction(topic, batch, 'ROLLBACK')]);
    }
    await write('client', topic, (batch) => inTransaction(topic, batch, 'COMMIT'));
  }

  /** Both producers write to the same topic at the same time. */
  async function writeSteadily(topics: readonly string[], signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const topic = topics[++lastTopic % topics.length] ?? '';
      for (let i = 0; i < WRITES_IN_A_ROW; i++) {
        await Promise.all([writePlain(topic), writeWithClient(topic), sleep(PAUSE_MS)]);
      }
    }
  }

  return {
    /** Writes one message to each topic, without a pause. */
    async writeOnce(topics: readonly string[]): Promise<void> {
      const remaining = topics.values();
      const writers = Array.from({ length: APPENDS_AT_ONCE }, async () => {
        for (const topic of remaining) await write('once', topic, (batch) => store.append(topic, [batch]));
      });
      await Promise.all(writers);
    },
    async start(topics: readonly string[]): Promise<void> {
      const stop = new AbortController();
      steady = { stop, done: writeSteadily(topics, stop.signal) };
    },
    async stop(): Promise<void> {
      steady.stop.abort();
      await steady.done;
    },
    /** Returns the writes that have ended since the last call. */
    async takeWrites(): Promise<TimedWrite[]> {
      const taken = writes;
      writes = [];
      return taken;
    },
  };
}
