/** A stage for one test, with the tables of the recipes, on which shop.ts runs. */
import { spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { onTestFinished } from 'vitest';
import { end, type Kafka, own } from '../../../scripts/kafka/cluster.js';
import type { Running } from '../../../scripts/kafka/processes.js';
import type { Servers } from '../../../scripts/kafka/servers.js';
import { Stage } from '../../../scripts/kafka/stage.js';
import { bundle, compile, kafkaTools } from '../../../scripts/kafka/tools.js';
import { RECIPE_TABLES } from '../postgres/manual-sql.js';
import { reportsOf, statusOf } from './copy-stage.js';
import type { Copy } from './shop.js';

/** A tombstone has no value. */
export type Sent = readonly [key: string, value?: string];

const SHOP = await bundle('test/servers/kafka/shop.ts');
const tools = await kafkaTools();
compile(tools, 'test/servers/kafka/ShopProducer.java');

export const range = (first: number, end: number): number[] => Array.from({ length: end - first }, (_, i) => first + i);

/** The value of an order is its number. */
export const ordersOf = (first: number, end: number, customerOf = (id: number) => id % 97): Sent[] =>
  range(first, end).map((id) => [`c${customerOf(id)}`, `${id}`]);

export class ShopStage extends Stage {
  readonly #producers = new Map<string, (lines: string) => Promise<void>>();

  static async open(servers: Servers, name: string): Promise<ShopStage> {
    const stage = new ShopStage(servers, await servers.postgres.createDatabase(name), name);
    onTestFinished(() => stage.close());
    await stage.query(RECIPE_TABLES);
    return stage;
  }

  /** Creates a topic for this recipe, and returns the options that copy it. */
  async create(
    recipe: Copy['recipe'],
    partitions: number,
    suffix: string = recipe,
    kafka = this.servers.kafka,
  ): Promise<Copy> {
    const topic = `${this.topic}_${suffix}`;
    await kafka.call('create', topic, { partitions, 'cleanup.policy': recipe === 'customers' ? 'compact' : 'delete' });
    return { recipe, topic, client: { bootstrapBrokers: [kafka.address] } };
  }

  produce({ topic, client }: Copy, records: readonly Sent[]): Promise<void> {
    const address = `${client.bootstrapBrokers[0]}`;
    const send = this.#producers.get(address) ?? startProducer(address);
    this.#producers.set(address, send);
    return send(records.map((record) => `${topic} ${record.join(' ')}\n`).join(''));
  }

  /** The end offset of each partition, as Kafka's Java consumer sees it. The topic must have lost no record. */
  async ends({ topic }: Copy, partitions: number, kafka: Kafka = this.servers.kafka): Promise<number[]> {
    const ends: number[] = [];
    for (const partition of range(0, partitions))
      ends.push((await kafka.call('consume', topic, { partition })).split(' ').length);
    return ends;
  }

  run(...copies: Copy[]): Running {
    return this.start(process.execPath, [SHOP, JSON.stringify({ url: this.url, copies })]);
  }

  /** Runs a process until it has caught up, has stopped or is refused. Returns its reports. */
  async pass(...copies: Copy[]): Promise<string[]> {
    const running = this.run(...copies);
    await this.prints(running, /^(status: (caught up|stopped)|refused)/);
    await end(running.child, 'SIGTERM');
    return reportsOf(running);
  }

  hasStarted(running: Running): Promise<void> {
    return this.until('partitions in the process', () => /copying|caught up/.test(statusOf(running)));
  }

  async number(select: string): Promise<number> {
    const [row] = await this.query<{ number: number }>(`select (${select})::int as number`);
    return row?.number ?? 0;
  }

  /** Compare the result with `exactly`. */
  async orders(): Promise<Record<string, number>> {
    const rows = await this.number('select count(*) from orders');
    const distinct = await this.number('select count(distinct body) from orders');
    return { rows, distinct, rejected: await this.number('select count(*) from rejected_orders') };
  }
}

export const exactly = (rows: number, rejected = 0): Record<string, number> => ({ rows, distinct: rows, rejected });

function startProducer(address: string): (lines: string) => Promise<void> {
  const call = ['-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC', '-cp', tools.classPath, 'ShopProducer', address];
  const child = own(spawn(tools.java, call, { stdio: ['pipe', 'pipe', 'ignore'] }));
  onTestFinished(() => end(child));
  const responses = createInterface(child.stdout)[Symbol.asyncIterator]();
  return async (lines) => {
    child.stdin.write(`${lines}\n`);
    const { value } = await responses.next();
    if (value !== 'sent') throw new Error(`the producer has failed: ${value}`);
  };
}
