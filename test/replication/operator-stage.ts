/** The cluster east as an operator sees it: its processes come and go, and its peers only receive. Time is virtual. */
import { setImmediate as turn } from 'node:timers/promises';
import { onTestFinished } from 'vitest';
import {
  type ClusterReport,
  createReceiver,
  type Peer,
  type PeerStatus,
  replicateCluster,
} from '../../src/replication/index.js';
import { VirtualTime } from '../support/virtual-time.js';
import { MemoryStore, type MemoryStoreOptions } from './memory-store.js';

export const SECOND = 1_000;
export const MINUTE = 60 * SECOND;

export function fail(message: string): never {
  throw new Error(message);
}

export function hang(): Promise<never> {
  return new Promise(() => {});
}

export function operatorStage(eastOptions: MemoryStoreOptions<string> = {}) {
  const time = new VirtualTime();
  const now = () => 1_000_000 + time.nowMs;
  const east = new MemoryStore<string>({ now, ...eastOptions });
  const [west, north] = [new MemoryStore<string>({ now }), new MemoryStore<string>({ now })];
  /** Each batch that has crossed a link. */
  const sent: string[] = [];
  const reports: ClusterReport[] = [];
  const network = { isDown: false };

  function peer(name: 'west' | 'north', options: Partial<Peer<string>> = {}): Peer<string> {
    const receive = createReceiver({ west, north }[name], { cluster: name, now });
    return {
      ...options,
      async send(request) {
        if (network.isDown) fail('connection refused');
        sent.push(...request.batches);
        return receive(request);
      },
    };
  }

  /** Starts a process of east. `crash` ends it at once. */
  function start(peers: Record<string, Peer<string>> = { west: peer('west') }, cluster = 'east') {
    const signal = { aborted: false };
    const crash = () => {
      signal.aborted = true;
    };
    onTestFinished(crash);
    const format = { sizeOf: (data: string) => data.length };
    const onError = (report: ClusterReport) => reports.push(report);
    const replication = replicateCluster(east, peers, { cluster, format, wait: time.wait, now, onError, signal });
    const statusOf = (name = 'west') => replication.status().peers.find((one) => one.peer === name) as PeerStatus;
    return { ...replication, crash, statusOf };
  }

  /** Creates the topic on east if necessary, and returns the last write. */
  function produce(name: string, ...batches: string[]) {
    if (!east.factsOf(name)?.exists) east.create(name);
    const position = batches.map((data) => east.produce(name, data)).at(-1) ?? fail('there is no batch');
    return { topic: { name, generation: east.factsOf(name)?.generation ?? 0 }, position };
  }

  return {
    ...{ east, west, north, sent, reports, network, now, peer, start, produce },
    codes: () => [...new Set(reports.map(({ code }) => code))],
    run: <Result>(work: Promise<Result>) => time.run(work),
    async pass(ms: number): Promise<void> {
      let isOver = false;
      time.schedule(ms, () => {
        isOver = true;
      });
      for (await turn(); !isOver; await turn()) time.runNext();
    },
  };
}
