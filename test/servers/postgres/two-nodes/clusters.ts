/** Three clusters. Each has a server of PostgreSQL, two nodes behind a balancer, and a process with its producers. */
import { onTestFinished } from 'vitest';
import { freePort } from '../../../../scripts/free-ports.js';
import { startRelay } from '../../../../scripts/postgres/faults.js';
import { type PostgresServer, startPostgres } from '../../../../scripts/postgres/server.js';
import { bundle } from '../../../support/bundle.js';
import { type Balancer, startBalancer } from './balancer.js';
import type { NodeCommands } from './node.js';
import { Program } from './processes.js';
import type { ProducerCommands } from './producers.js';

export const NAMES = ['east', 'west', 'north'] as const;
type Name = (typeof NAMES)[number];

export interface Cluster {
  readonly name: Name;
  readonly server: PostgresServer;
  /** It leads to the present primary. */
  readonly databaseUrl: string;
  /** Lets `databaseUrl` lead to another server. Only west has this function. */
  readonly moveTo: ((url: string) => void) | undefined;
  readonly balancer: Balancer;
  readonly nodes: readonly [Program<NodeCommands>, Program<NodeCommands>];
  readonly producers: Program<ProducerCommands>;
}

const tokensOf = (name: Name) => [`the-token-of-${name}-1`, `the-token-of-${name}-2`] as const;

export async function startClusters(): Promise<readonly [Cluster, Cluster, Cluster]> {
  const script = await bundle(new URL('program.ts', import.meta.url));
  const sites = [await startSite('east'), await startSite('west'), await startSite('north')] as const;

  async function startCluster({ ports, ...own }: (typeof sites)[number]): Promise<Cluster> {
    const { name, databaseUrl } = own;
    const peers = sites.filter((site) => site.name !== name);
    const common = { cluster: name, databaseUrl };
    const nodeAt = (index: 0 | 1) =>
      new Program<NodeCommands>(script, {
        ...common,
        role: 'node',
        port: ports[index],
        token: tokensOf(name)[index],
        peerUrls: Object.fromEntries(peers.map((peer) => [peer.name, peer.balancer.url])),
        peerTokens: Object.fromEntries(peers.map((peer) => [peer.name, tokensOf(peer.name)])),
      });
    const nodes = [nodeAt(0), nodeAt(1)] as const;
    const producers = new Program<ProducerCommands>(script, { ...common, role: 'producers' });
    // All three processes find an empty database.
    await Promise.all([...nodes, producers].map((program) => program.start()));
    return { ...own, nodes, producers };
  }
  return Promise.all([startCluster(sites[0]), startCluster(sites[1]), startCluster(sites[2])]);
}

async function startSite(name: Name) {
  // No test ends the machine, so a write that has reached the operating system is durable.
  const server = await startPostgres({ fsync: 'off' });
  onTestFinished(server.stop);
  // The relay stands for a name in DNS.
  const relay = name === 'west' ? await startRelay(server.url) : undefined;
  onTestFinished(() => relay?.close());
  const ports = [await freePort(), await freePort()] as const;
  const balancer = await startBalancer(ports);
  return { name, server, databaseUrl: (relay ?? server).url, moveTo: relay?.moveTo, ports, balancer };
}
