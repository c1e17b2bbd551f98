/** A stage for one test, on which copier.ts runs. */
import { onTestFinished } from 'vitest';
import type { Running } from '../../../scripts/kafka/processes.js';
import type { Servers } from '../../../scripts/kafka/servers.js';
import { Stage } from '../../../scripts/kafka/stage.js';
import { bundle } from '../../../scripts/kafka/tools.js';
import { connect, createTables, type Transact, transactionsOf } from '../../support/sharded-table/table.js';
import type { CopierOptions } from './copier.js';

const COPIER = await bundle('test/servers/kafka/copier.ts');
const TABLES = `
  create table records (id bigserial, topic_id uuid, kafka_partition int, kafka_offset int8, key bytea, value bytea, time_ms int8, headers text);
  create table rejected (kafka_partition int, kafka_offset int8, reason text)`;

export class CopyStage extends Stage {
  /** Creates a database. With options it also creates a topic of that name, and with a stage it shares that stage's topic. */
  static async open(
    servers: Servers,
    name: string,
    topic?: Stage | Record<string, string | number>,
  ): Promise<CopyStage> {
    const url = await servers.postgres.createDatabase(name);
    const stage = new CopyStage(servers, url, topic instanceof Stage ? topic.topic : name);
    onTestFinished(() => stage.close());
    await stage.query(TABLES);
    if (topic !== undefined && !(topic instanceof Stage)) await stage.call('create', topic);
    return stage;
  }

  /** Replaces `records` by the table that splits and merges. */
  async shard(): Promise<Transact> {
    const pool = connect(this.url);
    onTestFinished(() => pool.end());
    const transact = transactionsOf(pool);
    await this.query('drop table records');
    await transact((query) => createTables(query, 4));
    return transact;
  }

  copy(options: Partial<CopierOptions> = {}): Running {
    const { node, address } = this.servers.kafka;
    const all: CopierOptions = {
      url: this.url,
      topic: this.topic,
      client: { bootstrapBrokers: [address] },
      ...options,
    };
    return this.start(node, [COPIER, JSON.stringify(all)]);
  }

  /** Waits until the latest status of each process has so many partitions that are being copied. */
  copies(count: number, ...all: readonly Running[]): Promise<void> {
    return this.until(`${count} partitions in each process`, () =>
      all.every((one) => statusOf(one).match(/copying/g)?.length === count),
    );
  }
}

export const statusOf = ({ lines }: Running): string => lines.findLast((line) => line.startsWith('status:')) ?? '';
export const reportsOf = ({ lines }: Running): string[] => lines.filter((line) => !line.startsWith('status:'));
