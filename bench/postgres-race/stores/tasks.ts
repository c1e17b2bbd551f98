/** The work that is timed on a ready store and on an ordinary table. */
import { setTimeout as sleep } from 'node:timers/promises';
import type pg from 'pg';
import type { Log } from '../logs/log.js';
import { check, fill, type Load, messageOf, topicName } from '../messages.js';
import { scaledLoad } from '../rows.js';

/** An empty log. Only PostgreSQL has a pool. */
export interface Subject {
  readonly log: Log;
  readonly pool: pg.Pool | undefined;
}

/** Returns the milliseconds of the timed part, and rejects if its result is wrong. */
export type Task = (subject: Subject, scale: number) => Promise<number>;

export interface Appends {
  readonly producers: number;
  /** 1, or one for each producer. */
  readonly topics: number;
  /** Of all producers together. Each append has one message. */
  readonly count: number;
  readonly messageBytes: number;
  /** With true, each producer wraps each append in its own BEGIN and COMMIT. */
  readonly hasClient: boolean;
}

export function appending({ producers, topics, count, messageBytes, hasClient }: Appends): Task {
  return async ({ log, pool }, scale) => {
    async function append(topic: string, message: Buffer): Promise<unknown> {
      const client = hasClient ? await pool?.connect() : undefined;
      if (client === undefined) return log.append(topic, [message]);
      try {
        await client.query('BEGIN');
        await log.append(topic, [message], client);
        return await client.query('COMMIT');
      } finally {
        client.release();
      }
    }
    async function produce(first: number, end: number): Promise<void> {
      const running = Array.from({ length: producers }, async (_, producer) => {
        for (let index = first; index < end; index++) {
          await append(topicName(producer % topics), messageOf(producer, index, messageBytes));
        }
      });
      await Promise.all(running);
    }

    // The first appends create the topics, and let each connection plan its statements.
    const leadIn = 8;
    const end = leadIn + Math.ceil((count * scale) / producers);
    await produce(0, leadIn);
    const ms = await timed(() => produce(leadIn, end));
    await checkProducers(log, topics, producers, end);
    return ms;
  };
}

/** Producers can share a topic, so only the messages of each producer have a known order. */
async function checkProducers(log: Log, topics: number, producers: number, expected: number): Promise<void> {
  const counts = Array<number>(producers).fill(0);
  for (let topic = 0; topic < topics; topic++) {
    const messages: Uint8Array[] = [];
    for await (const page of log.read(topicName(topic))) messages.push(...page);
    for (const message of messages) {
      const producer = Buffer.from(message.subarray(0, 4)).readUInt32BE();
      const index = counts[producer] ?? 0;
      if (producer % topics !== topic || !messageOf(producer, index, message.length).equals(message)) {
        throw new Error(`message ${index} of producer ${producer} differs from the message that was written`);
      }
      counts[producer] = index + 1;
    }
  }
  if (counts.some((count) => count !== expected)) {
    throw new Error(`expected ${expected} messages of each producer, found ${counts}`);
  }
}

/** One consumer reads the topics one after the other. */
export function reading(fullLoad: Load): Task {
  return async (subject, scale) => {
    const load = await prepare(subject, fullLoad, scale);
    await check(subject.log, load);
    return timed(async () => {
      let count = 0;
      for (let topic = 0; topic < load.topics; topic++) {
        for await (const page of subject.log.read(topicName(topic))) count += page.length;
      }
      expectAll(load, count, 'read');
    });
  };
}

export function deleting(fullLoad: Load): Task {
  return async (subject, scale) => {
    const load = await prepare(subject, fullLoad, scale);
    // The last message must be older than the present millisecond.
    await sleep(5);
    const ms = await timed(async () => expectAll(load, await subject.log.deleteOld(), 'deleted'));
    await check(subject.log, load, () => 0);
    return ms;
  };
}

async function prepare({ log, pool }: Subject, fullLoad: Load, scale: number): Promise<Load> {
  const load = scaledLoad(fullLoad, scale);
  await fill(log, load);
  await pool?.query('ANALYZE');
  return load;
}

function expectAll({ topics, messages }: Load, count: number, what: string): void {
  if (count !== topics * messages) throw new Error(`expected ${topics * messages} ${what} messages, found ${count}`);
}

async function timed(work: () => Promise<void>): Promise<number> {
  const startMs = performance.now();
  await work();
  return performance.now() - startMs;
}
