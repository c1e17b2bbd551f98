/** Two clusters on storages that replicate to each other over HTTP, wired as the manual shows. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { type BrokerStorage, createSupervisor } from 'isthmus';
import * as http from 'isthmus/adapters/http';
import { type BrokerOptions, openBroker } from 'isthmus/adapters/storage';

const TODAY = { createSupervisor, openBroker, ...http };

export interface Side {
  readonly storage: BrokerStorage;
  readonly broker?: Partial<BrokerOptions>;
  readonly handler?: Partial<http.HttpExchangeHandlerOptions>;
  readonly client?: Partial<http.HttpClusterOptions>;
  /** The functions of an earlier release. */
  readonly sdk?: typeof TODAY;
}

async function open(cluster: string, peer: string, side: Side) {
  const { storage, sdk = TODAY } = side;
  const broker = await sdk.openBroker(storage, { cluster, remotes: [peer], ...side.broker });
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return { broker, url, connect };

  function connect(peerUrl: string) {
    const other = sdk.createHttpCluster({ name: peer, url: peerUrl, token: cluster, ...side.client });
    const supervisor = sdk.createSupervisor({ clusters: [broker, other] }, { topics: { '*': {} } });
    const handler = sdk.createHttpExchangeHandler({
      cluster,
      credentials: { [peer]: peer },
      handler: supervisor.exchangeHandler(cluster),
      copies: (name) => broker.openTopic(name).copyStore(),
      ...side.handler,
    });
    const seen = { requests: 0, events: [] as { readonly type: string }[] };
    server.on('request', sdk.nodeListener(handler)).on('request', () => seen.requests++);
    void (async () => {
      for await (const event of supervisor) seen.events.push('event' in event ? event.event : event);
    })();
    const eventsOf = (type: string) => seen.events.filter((event) => event.type === type);
    return { broker, supervisor, seen, eventsOf, close: () => server.close().closeAllConnections() };
  }
}

export async function storagePair(eastSide: Side, westSide: Side) {
  const opened = [await open('east', 'west', eastSide), await open('west', 'east', westSide)] as const;
  const [east, west] = [opened[0].connect(opened[1].url), opened[1].connect(opened[0].url)];
  return {
    east,
    west,
    start: () => {
      for (const { supervisor } of [east, west]) supervisor.start();
    },
    stop: async () => {
      await Promise.all([east.supervisor.stop(), west.supervisor.stop()]);
      for (const { close } of [east, west]) close();
    },
  };
}
