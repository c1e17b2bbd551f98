/** The cluster east as an operator sees it: its processes come and go, and its peers only receive. */
import { onTestFinished } from 'vitest';
import { type Peer, type PeerStatus, replicateCluster } from '../../../src/replication/index.js';
import type { MemoryStoreOptions } from './memory-store.js';
import { FORMAT, newStage } from './stage.js';

export const SECOND = 1_000;
export const MINUTE = 60 * SECOND;

export function fail(message: string): never {
  throw new Error(message);
}

export function hang(): Promise<never> {
  return new Promise(() => {});
}

export function operatorStage(storeOptions: MemoryStoreOptions<string> = {}) {
  const { east, west, time, pass, settle } = newStage(['east', 'west', 'north'], storeOptions);
  const { store, reports } = east;
  const now = () => time.nowMs;
  /** Each batch that has reached west. */
  const sent: string[] = [];
  east.to('west').before = ({ batches }) => sent.push(...batches);
  const peer = east.peer.bind(east);

  /** Starts a process of east, also beside an earlier one. `crash` ends it at once. */
  function start(peers: Record<string, Peer<string>> = { west: peer('west') }, cluster = 'east') {
    const stop = new AbortController();
    const crash = () => stop.abort();
    onTestFinished(crash);
    const options = { cluster, format: FORMAT, wait: time.wait, now, signal: stop.signal };
    const replication = replicateCluster(store, peers, { ...options, onError: (report) => reports.push(report) });
    const statusOf = (name = 'west') => replication.status().peers.find((one) => one.peer === name) as PeerStatus;
    return { ...replication, crash, statusOf };
  }

  /** Creates the topic if necessary, and returns the last write. It does not call `wake`. */
  function produce(name: string, ...batches: string[]) {
    if (!store.factsOf(name)?.exists) store.create(name);
    return batches.map((data) => east.produce(name, data)).at(-1) ?? fail('there is no batch');
  }

  const codes = () => [...new Set(east.codes())];
  const network = east.to('west');
  return { east: store, west: west.store, sent, reports, codes, network, now, peer, start, produce, pass, run: settle };
}
