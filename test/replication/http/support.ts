/** Requests, servers and clusters for the tests of the HTTP transport. */
import { once } from 'node:events';
import type { Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { setTimeout as wait } from 'node:timers/promises';
import { onTestFinished } from 'vitest';
import {
  type ClusterReport,
  type ClusterRequest,
  type Peer,
  replicateCluster,
} from '../../../src/replication/index.js';
import { MemoryStore } from '../cluster/memory-store.js';

export const TOKEN = 'token-of-east-0123456789';
export const TOKENS = { tokens: { east: TOKEN } };
export const REQUEST: ClusterRequest<Uint8Array> = { from: 'east', header: '{}', batches: [Uint8Array.of(1, 2, 3)] };

/** A `receive` that keeps its requests, and responds with their header. */
export function recorder() {
  const requests: ClusterRequest<Uint8Array>[] = [];
  const receive = async (request: ClusterRequest<Uint8Array>) => {
    requests.push(request);
    return request.header;
  };
  return { requests, receive };
}

/** Returns the port. The server ends with the test. */
export async function listen(server: Server): Promise<number> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => {
    server.closeAllConnections();
    server.close();
  });
  return (server.address() as AddressInfo).port;
}

/** A replication in real time with the topic `orders`, which ends with the test. */
export function startCluster(cluster: string, peers: Record<string, Peer<Uint8Array>> = {}) {
  const store = new MemoryStore<Uint8Array>({ now: Date.now, hasLives: true });
  store.create('orders');
  const reports: ClusterReport[] = [];
  const stop = new AbortController();
  const replication = replicateCluster(store, peers, {
    cluster,
    format: { sizeOf: (batch: Uint8Array) => batch.length },
    wait,
    now: Date.now,
    onError: (report) => reports.push(report),
    signal: stop.signal,
  });
  onTestFinished(() => stop.abort());
  return {
    store,
    replication,
    reports,
    /** Fills the batch up to `bytes` with spaces. */
    produce(text: string, bytes = text.length) {
      store.produce('orders', Buffer.from(text.padEnd(bytes)));
      replication.wake('orders');
    },
    texts: () => store.data('orders').map((batch) => new TextDecoder().decode(batch).trimEnd()),
  };
}
