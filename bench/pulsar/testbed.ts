/** The clusters of the benchmark, the link between them, and the processes that it starts on them. */
import { createPulsarClient, PulsarAdmin, type PulsarClient } from 'isthmus/adapters/pulsar';
import { freePorts } from '../../scripts/free-ports.js';
import { type Broker, startBrokers } from '../../scripts/real-brokers/brokers.js';
import { Network } from './network.js';
import { type ReplicatorOptions, ReplicatorProcess } from './replicator-process.js';
import { rest } from './rest.js';

/** The listener through which the replicator of the brokers reaches the far cluster. It names the port of the relay. */
const LISTENER = 'link';

const SETTINGS = {
  replicationStartAt: 'earliest',
  scalableTopicAutoScaleEnabled: false,
  // By default, each bookie keeps 10 GB of journals that it no longer needs.
  journalMaxBackups: 0,
};

export interface Site {
  readonly name: string;
  readonly broker: Broker;
  /** The benchmark's own clients, which never use the link. */
  readonly admin: PulsarAdmin;
  readonly client: PulsarClient;
  /** Maps the ports of the broker to those of their relays. */
  readonly routes: Readonly<Record<number, number>>;
}

/** Cleanup functions, which the caller runs in reverse order. */
export type Closers = (() => Promise<void>)[];

export type ProcessOptions = Omit<ReplicatorOptions, 'clusters' | 'routes'> & {
  readonly sites: readonly Site[];
  /** The process reaches these clusters over the link. */
  readonly distant: readonly Site[];
};

export class Testbed {
  private constructor(
    readonly source: Site,
    /** The destination that the source reaches over the link. */
    readonly far: Site,
    /** The destination that the source reaches directly. */
    private readonly direct: Site | undefined,
    readonly network: Network,
    private readonly closers: Closers,
  ) {}

  get near(): Site {
    if (this.direct === undefined) throw new Error('the testbed was started without the near cluster');
    return this.direct;
  }

  static async start(closers: Closers, hasNear = true): Promise<Testbed> {
    const network = new Network();
    closers.push(() => network.stop());
    const { listener } = await freePorts('listener');
    const brokers = await startBrokers(hasNear ? 3 : 2, (i) => ({
      optimised: true,
      settings: SETTINGS,
      ...(i === 1 && { listeners: { [LISTENER]: listener } }),
    }));
    closers.push(() => brokers.stop());
    const [a, b, c] = brokers.all as [Broker, Broker, Broker?];
    const sites = [
      await siteOf(a, network),
      await siteOf(b, network, listener),
      c && (await siteOf(c, network)),
    ] as const;
    closers.push(...sites.map((site) => async () => site?.client.close()));
    await registerDestinations(...sites);
    return new Testbed(...sites, network, closers);
  }

  /** Creates a namespace for scalable topics. */
  async createNamespace(namespace: string, sites: readonly Site[]): Promise<void> {
    await Promise.all(sites.map(({ broker }) => rest(broker, 'PUT', `namespaces/${namespace}`)));
  }

  /** Starts the program. Only processes with the same namespace share their state. */
  startProcess({ sites, distant, settings, ...options }: ProcessOptions): ReplicatorProcess {
    const started = new ReplicatorProcess({
      ...options,
      clusters: sites.map(({ broker }) => broker),
      routes: Object.fromEntries(distant.flatMap(({ routes }) => Object.entries(routes))),
      settings: { stateNamespace: `${options.namespace}-state`, ...settings },
    });
    this.closers.push(() => started.stop());
    return started;
  }
}

async function siteOf(broker: Broker, network: Network, serviceRelay?: number): Promise<Site> {
  const { name, serviceUrl, adminUrl } = broker;
  const [service, web] = [portOf(serviceUrl), portOf(adminUrl)];
  const routes = { [service]: await network.relayTo(service, serviceRelay), [web]: await network.relayTo(web) };
  const client = createPulsarClient({ serviceUrls: [serviceUrl] });
  return { name, broker, admin: new PulsarAdmin({ urls: [adminUrl] }), client, routes };
}

/** Tells the broker of the source where its own replicator finds the destinations. */
async function registerDestinations({ broker }: Site, far: Site, near: Site | undefined): Promise<void> {
  const relayed = (url: string) => url.replace(/\d+$/, String(far.routes[portOf(url)]));
  await rest(broker, 'PUT', `clusters/${far.name}`, {
    serviceUrl: relayed(far.broker.adminUrl),
    brokerServiceUrl: relayed(far.broker.serviceUrl),
    listenerName: LISTENER,
  });
  if (near !== undefined)
    await rest(broker, 'PUT', `clusters/${near.name}`, {
      serviceUrl: near.broker.adminUrl,
      brokerServiceUrl: near.broker.serviceUrl,
    });
  await rest(broker, 'POST', 'tenants/public', {
    adminRoles: [],
    allowedClusters: [broker.name, far.name, ...(near ? [near.name] : [])],
  });
}

function portOf(url: string): number {
  return Number(new URL(url).port);
}
