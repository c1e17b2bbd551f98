/** Writes at a steady rate, and measures the delays. Both contenders announce a committed copy with the same trigger. */
import { setTimeout as sleep } from 'node:timers/promises';
import { until } from '../race/until.js';
import { type Load, messageOf, topicName } from './messages.js';
import type { Pair } from './pair.js';
import type { Database } from './server.js';

const WRITES_PER_SECOND = 100;

/** The worker of a subscription fires only triggers that are enabled always. */
const triggerOn = ({ table, topicOfRow }: Pair) => `
  CREATE FUNCTION public.announce() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM pg_notify('arrived', ${topicOfRow}); RETURN NULL; END $$;
  CREATE TRIGGER announce AFTER INSERT ON ${table} FOR EACH ROW EXECUTE FUNCTION public.announce();
  ALTER TABLE ${table} ENABLE ALWAYS TRIGGER announce`;

export interface SteadyWriter {
  /** Writes to the next topics, and returns the delay of each write: from the call of the producer until the notification of west. */
  write(count: number): Promise<number[]>;
  /** The messages of a topic, with those of the backlog. */
  countOf(topic: number): number;
  close(): void;
}

/** Call it when west has the backlog. */
export async function startSteadyWriter(pair: Pair, west: Database, load: Load): Promise<SteadyWriter> {
  const listener = await west.pool.connect();
  await listener.query(`${triggerOn(pair)}; LISTEN arrived`);
  const sentAtMs = new Map<string | undefined, number>();
  const counts = new Map<number, number>();
  const countOf = (topic: number) => counts.get(topic) ?? load.messages;
  let delays: number[] = [];
  let writes = 0;

  listener.on('notification', ({ payload: topic }) => {
    const ms = sentAtMs.get(topic);
    if (ms !== undefined) delays.push(performance.now() - ms);
    sentAtMs.delete(topic);
  });

  function writeNext(): Promise<unknown> {
    const topic = writes++ % load.topics;
    const message = messageOf(topic, countOf(topic), load.messageBytes);
    counts.set(topic, countOf(topic) + 1);
    sentAtMs.set(topicName(topic), performance.now());
    return pair.east.append(topicName(topic), [message]);
  }

  return {
    async write(count) {
      // A notification names only the topic, so a topic must not have two writes on their way.
      if (count > load.topics) throw new Error(`${count} steady writes need as many topics, found ${load.topics}`);
      delays = [];
      const startMs = performance.now();
      const appends: Promise<unknown>[] = [];
      for (let index = 0; index < count; index++) {
        await sleep(Math.max(0, startMs + (1_000 * index) / WRITES_PER_SECOND - performance.now()));
        appends.push(writeNext());
      }
      await Promise.all(appends);
      await until('west has announced all writes', () => delays.length === count);
      return delays;
    },
    countOf,
    close: () => listener.release(),
  };
}
