/**
 * Starts clusters as people run them: ZooKeeper, a bookie, several brokers with Pulsar's default settings, a load balancer, and
 * on request the Pulsar proxy. The load balancer runs in this process, so the caller must not block the event loop.
 */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { freePorts } from '../free-ports.js';
import type { BrokerOptions, BrokerPorts } from './broker-settings.js';
import {
  type Broker,
  brokerTools,
  type Cluster,
  clusterAt,
  clusterNames,
  makeSecrets,
  type SecureAccess,
} from './brokers.js';
import { bookie, broker, initialiseMetadata, proxy, type Site, zooKeeper } from './deployment-servers.js';
import { type Edit, frameRelay, type Gateway, loadBalancer, sniProxy } from './gateways.js';
import { allStarted, answers, type JavaServer, type Server } from './java-server.js';

export interface DeploymentOptions extends BrokerOptions {
  /** Default: `a`, `b` and so on. */
  readonly name?: string;
  /** The number of brokers; default 2. */
  readonly brokers?: number;
  /** If true, the cluster keeps its tenants and namespaces in the ZooKeeper of the first cluster. */
  readonly sharesConfiguration?: boolean;
}

/** A cluster whose `serviceUrl` and `adminUrl` are those of its load balancer. */
export interface Deployment extends Cluster {
  /** Each broker with its own URLs. The load balancer avoids a broker that is not ready. */
  readonly brokers: readonly Broker[];
  readonly zooKeeper: Server;
  readonly bookie: Server;
  /** The number of connections that have reached brokers through their listener `external`. */
  readonly externalConnections: number;
  /** Starts another broker, and adds it to the load balancer. */
  addBroker(): Promise<Broker>;
  /** Starts the Pulsar proxy. Its URLs reach the whole cluster. */
  startProxy(): Promise<Broker>;
  /** Starts an SNI proxy for a secure cluster. It knows the host of `serviceUrl`, and the hosts of the listener `sni`. */
  startSniProxy(): Promise<{ readonly url: string; readonly serviceUrl: string }>;
}

export interface Deployments {
  readonly all: readonly Deployment[];
  stop(): Promise<void>;
}

/** A broker as the load balancer knows it. */
interface Member {
  readonly ports: BrokerPorts;
  /** The result of the last health check. */
  isReady: boolean;
}

const PORTS = ['service', 'web', 'serviceTls', 'webTls'] as const;
const HEALTH_CHECK_MS = 2_000;

/**
 * Starts several clusters at the same time. Each gets the same options, or those that a function returns for its index. Resolves
 * when all brokers are ready. If one process fails, stops all and rejects with the end of its log.
 */
export async function startDeployments(
  count: number,
  options: DeploymentOptions | ((index: number) => DeploymentOptions) = {},
): Promise<Deployments> {
  const tools = await brokerTools();
  const folder = mkdtempSync(join(tmpdir(), 'isthmus-brokers-'));
  const all: LocalDeployment[] = [];
  const stop = async () => {
    await Promise.all(all.map((deployment) => deployment.stop()));
    rmSync(folder, { recursive: true, force: true });
  };
  try {
    for (const [i, letter] of clusterNames(count).entries()) {
      const own = typeof options === 'function' ? options(i) : options;
      const { name = letter } = own;
      const { zooKeeperPort, bookiePort, ...front } = await freePorts(...PORTS, 'zooKeeperPort', 'bookiePort');
      const configurationPort = (own.sharesConfiguration ? all[0]?.site.zooKeeperPort : undefined) ?? zooKeeperPort;
      const secrets = own.secure ? makeSecrets(join(folder, `${name}-secrets`)) : undefined;
      const site = { tools, name, folder, options: own, secrets, front, zooKeeperPort, configurationPort };
      all.push(new LocalDeployment(site, bookiePort, own.brokers ?? 2));
    }
    await allStarted(all.map((deployment) => deployment.zooKeeper.start()));
    // One cluster at a time, because clusters that share their configuration change the same tenants.
    for (const { site } of all) await initialiseMetadata(site);
    await allStarted(all.map((deployment) => deployment.start()));
    return { all, stop };
  } catch (error) {
    await stop();
    throw error;
  }
}

class LocalDeployment implements Deployment {
  readonly name: string;
  readonly serviceUrl: string;
  readonly adminUrl: string;
  readonly secure?: SecureAccess;
  readonly brokers: Broker[] = [];
  readonly zooKeeper: JavaServer;
  readonly bookie: JavaServer;
  externalConnections = 0;
  readonly #members: Member[] = [];
  readonly #proxies: Server[] = [];
  readonly #gateways: Gateway[] = [];
  #isStopped = false;

  constructor(
    readonly site: Site,
    bookiePort: number,
    private readonly brokerCount: number,
  ) {
    const { name, serviceUrl, adminUrl, secure } = clusterAt(site.name, site.front, site.secrets);
    this.name = name;
    this.serviceUrl = serviceUrl;
    this.adminUrl = adminUrl;
    if (secure !== undefined) this.secure = secure;
    this.zooKeeper = zooKeeper(site);
    this.bookie = bookie(site, bookiePort);
  }

  async start(): Promise<void> {
    for (const kind of PORTS) {
      this.#gateways.push(await loadBalancer(() => this.#targets(kind), { port: this.site.front[kind] }));
    }
    await allStarted([this.bookie.start(), ...Array.from({ length: this.brokerCount }, () => this.addBroker())]);
  }

  async addBroker(): Promise<Broker> {
    const ports = await freePorts(...PORTS);
    const isSecure = this.secure !== undefined;
    const external = await loadBalancer(() => {
      this.externalConnections++;
      return [isSecure ? ports.serviceTls : ports.service];
    });
    this.#gateways.push(external);
    const member = { ports, isReady: false };
    const index = this.#members.push(member) - 1;
    const listeners = isSecure
      ? [`external:pulsar+ssl://127.0.0.1:${external.port}`, `sni:pulsar+ssl://broker-${index}.pulsar.test:6651`]
      : [`external:pulsar://127.0.0.1:${external.port}`];
    const server = broker(this.site, index, ports, listeners);
    this.brokers.push(server);
    await server.start();
    member.isReady = true;
    void this.#checkHealth(member);
    return server;
  }

  async startProxy(): Promise<Broker> {
    const { front, secrets } = this.site;
    const { inner, ...ports } = await freePorts(...PORTS, 'inner');
    const editor = () => asVersion5(`127.0.0.1:${front.service}`);
    this.#gateways.push(await frameRelay(inner, editor, { port: ports.service }));
    if (secrets !== undefined) {
      const tls = { cert: secrets.certificate.pem, key: readFileSync(secrets.certificate.keyFile, 'utf8') };
      this.#gateways.push(await frameRelay(inner, editor, { port: ports.serviceTls, tls }));
    }
    const server = await proxy(this.site, ports, inner);
    this.#proxies.push(server);
    await server.start();
    return server;
  }

  async startSniProxy(): Promise<{ readonly url: string; readonly serviceUrl: string }> {
    const gateway = await sniProxy((host) => {
      if (host === 'brokers.pulsar.test') return this.site.front.serviceTls;
      return this.#members.find((_, index) => host === `broker-${index}.pulsar.test`)?.ports.serviceTls;
    });
    this.#gateways.push(gateway);
    return { url: `pulsar+ssl://127.0.0.1:${gateway.port}`, serviceUrl: 'pulsar+ssl://brokers.pulsar.test:6651' };
  }

  /** Kills all processes, because their data is deleted anyway. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    for (const gateway of this.#gateways) gateway.close();
    await Promise.all([...this.#proxies, ...this.brokers, this.bookie, this.zooKeeper].map((server) => server.kill()));
  }

  /** The ports of the brokers that are ready. If none is, those of all brokers, because a busy machine fails health checks. */
  #targets(kind: keyof BrokerPorts): readonly number[] {
    const ready = this.#members.filter(({ isReady }) => isReady);
    return (ready.length > 0 ? ready : this.#members).map(({ ports }) => ports[kind]);
  }

  async #checkHealth(member: Member): Promise<void> {
    while (!this.#isStopped) {
      member.isReady = await answers(member.ports.web, 'brokers/ready', this.site.secrets?.brokerToken);
      await sleep(HEALTH_CHECK_MS, undefined, { ref: false });
    }
  }
}

/**
 * Adds to one connection of the proxy 4.0 what the proxy of Pulsar 5 does for scalable topics. An empty `proxy_to_broker_url`
 * means any broker, and a connection to a broker announces scalable topics.
 */
function asVersion5(anyBroker: string): Edit {
  let isToBroker = false;
  return ({ connect, connected }) => {
    if (connect?.proxyToBrokerUrl !== undefined) {
      isToBroker = true;
      return connect.proxyToBrokerUrl === '' ? { connect: { ...connect, proxyToBrokerUrl: anyBroker } } : 'pass';
    }
    if (connected === undefined || !isToBroker) return 'pass';
    return { connected: { ...connected, featureFlags: { ...connected.featureFlags, supportsScalableTopics: true } } };
  };
}
