/** Calls of Pulsar's admin REST API that only the benchmark needs: for classic topics and storage sizes. */
import type { Cluster } from '../../scripts/real-brokers/brokers.js';
import { rest as call } from '../../scripts/real-brokers/rest.js';

/** Calls the admin REST API. Rejects if the broker refuses the call. */
export async function rest(cluster: Cluster, method: 'GET' | 'PUT' | 'POST' | 'DELETE', path: string, body?: unknown) {
  return ((await call(cluster, method, path, body)) ?? {}) as Answer;
}

interface Answer {
  readonly storageSize?: number;
  readonly subscriptions?: Readonly<Record<string, { readonly msgBacklog: number }>>;
  readonly replication?: Readonly<Record<string, { readonly replicationBacklog: number }>>;
}
