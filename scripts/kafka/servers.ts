/** Kafka and PostgreSQL, for the demo, the tests and the benchmark. */
import pg from 'pg';
import { type PostgresServer, startPostgres } from '../postgres/server.js';
import { type Extras, type Kafka, startKafka } from './cluster.js';

export interface Servers {
  readonly kafka: Kafka;
  readonly postgres: PostgresServer;
  stop(): Promise<void>;
}

/** `settings` are those of postgresql.conf. */
export async function startServers(settings: Readonly<Record<string, string>> = {}, extras?: Extras): Promise<Servers> {
  const [kafka, postgres] = await Promise.all([startKafka(extras), startPostgres(settings)]);
  return { kafka, postgres, stop: () => kafka.stop().then(postgres.stop) };
}

/** A pool that outlives a restart of its server. */
export function poolOf(connectionString: string): pg.Pool {
  return new pg.Pool({ connectionString, max: 1, idleTimeoutMillis: 0 }).on('error', () => undefined);
}
