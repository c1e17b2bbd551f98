/** The Java processes of a deployment with their settings: ZooKeeper, the bookie, brokers and the proxy. */
import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { promisify } from 'node:util';
import {
  type BrokerOptions,
  type BrokerPorts,
  type BrokerSecrets,
  brokerSettings,
  formatProperties,
  type Settings,
  secureSettings,
} from './broker-settings.js';
import { ClusterServer, clusterAt, speedOptions } from './brokers.js';
import { type JavaTools, proxyPath } from './java.js';
import { answers, commonOptions, JavaServer, START_MS } from './java-server.js';

/** The settings that all processes of one deployment share. */
export interface Site {
  readonly tools: JavaTools;
  readonly name: string;
  readonly folder: string;
  readonly options: BrokerOptions;
  readonly secrets: BrokerSecrets | undefined;
  /** The ports of the load balancer. */
  readonly front: BrokerPorts;
  readonly zooKeeperPort: number;
  /** The port of the ZooKeeper that stores tenants and namespaces. */
  readonly configurationPort: number;
}

export function zooKeeper(site: Site): JavaServer {
  const { tools, name, folder, zooKeeperPort } = site;
  const label = `zookeeper-${name}`;
  const file = settingsFile(site, label, {
    tickTime: 2_000,
    dataDir: join(folder, label),
    clientPort: zooKeeperPort,
    clientPortAddress: '127.0.0.1',
    'admin.enableServer': false,
  });
  const args = ['-Xmx128m', ...mainClass(site, 'org.apache.zookeeper.server.ZooKeeperServerMain'), file];
  return new JavaServer({ tools, folder, label, args, isReady: () => accepts(zooKeeperPort) });
}

/** Registers the cluster in ZooKeeper, prepares BookKeeper, and creates the namespace public/default. */
export async function initialiseMetadata(site: Site): Promise<void> {
  const { tools, name, folder, front } = site;
  const args = [
    ...[
      ...commonOptions(tools, folder),
      '-Xmx256m',
      ...mainClass(site, 'org.apache.pulsar.PulsarClusterMetadataSetup'),
    ],
    ...['--cluster', name, '--metadata-store', storeAt(site.zooKeeperPort)],
    ...['--configuration-metadata-store', storeAt(site.configurationPort)],
    ...['--web-service-url', `http://127.0.0.1:${front.web}`],
    ...['--broker-service-url', `pulsar://127.0.0.1:${front.service}`],
  ];
  await promisify(execFile)(tools.java, args, { timeout: START_MS, killSignal: 'SIGKILL' });
}

export function bookie(site: Site, port: number): JavaServer {
  const { tools, name, folder } = site;
  const label = `bookie-${name}`;
  const file = settingsFile(site, label, {
    bookiePort: port,
    advertisedAddress: '127.0.0.1',
    listeningInterface: process.platform === 'darwin' ? 'lo0' : 'lo',
    allowLoopback: true,
    journalDirectory: join(folder, `${label}-journal`),
    ledgerDirectories: join(folder, `${label}-ledgers`),
    metadataServiceUri: `metadata-store:${storeAt(site.zooKeeperPort)}`,
    diskUsageThreshold: 0.999,
    diskUsageWarnThreshold: 0.998,
  });
  const args = [
    // The bookie refuses the IPv6 address of the loopback interface as its id.
    ...['-Xmx256m', '-XX:MaxDirectMemorySize=512m', '-Djava.net.preferIPv4Stack=true'],
    '-Dbookkeeper.metadata.bookie.drivers=org.apache.pulsar.metadata.bookkeeper.PulsarMetadataBookieDriver',
    '-Dbookkeeper.metadata.client.drivers=org.apache.pulsar.metadata.bookkeeper.PulsarMetadataClientDriver',
    ...[...mainClass(site, 'org.apache.bookkeeper.server.Main'), '--conf', file],
  ];
  return new JavaServer({ tools, folder, label, args, isReady: () => accepts(port) });
}

/** A broker with Pulsar's default settings. `listeners` are its advertised listeners beside the internal one. */
export function broker(site: Site, index: number, ports: BrokerPorts, listeners: readonly string[]): ClusterServer {
  const { tools, name, folder, options, secrets } = site;
  const label = `broker-${name}-${index}`;
  const cluster = clusterAt(name, ports, secrets);
  const internal = [cluster.serviceUrl, cluster.secure?.plainServiceUrl ?? []].flat().map((url) => `internal:${url}`);
  const file = settingsFile(site, label, {
    metadataStoreUrl: storeAt(site.zooKeeperPort),
    configurationMetadataStoreUrl: storeAt(site.configurationPort),
    internalListenerName: 'internal',
    advertisedListeners: [...internal, ...listeners].join(),
    ...brokerSettings(name, ports, options, secrets),
    ...(secrets === undefined
      ? {}
      : { superUserRoles: 'admin,broker,proxy', proxyRoles: 'proxy', authenticateOriginalAuthData: true }),
  });
  const args = [
    ...['-Xmx512m', '-XX:MaxDirectMemorySize=1g'],
    ...[...mainClass(site, 'org.apache.pulsar.PulsarBrokerStarter', options), '--broker-conf', file],
  ];
  const isReady = () => answers(ports.web, 'brokers/ready', secrets?.brokerToken);
  return new ClusterServer(cluster, { tools, folder, label, args, isReady });
}

/**
 * The Pulsar proxy. It listens on `inner` for the binary protocol, and reaches the brokers without TLS. Clients connect to
 * `ports`, of which the caller serves `service` and `serviceTls`.
 */
export async function proxy(site: Site, ports: BrokerPorts, inner: number): Promise<ClusterServer> {
  const { tools, name, folder, front, secrets } = site;
  const label = `proxy-${name}`;
  const cluster = clusterAt(name, ports, secrets);
  const file = settingsFile(site, label, {
    clusterName: name,
    bindAddress: '127.0.0.1',
    advertisedAddress: '127.0.0.1',
    servicePort: inner,
    webServicePort: ports.web,
    brokerServiceURL: `pulsar://127.0.0.1:${front.service}`,
    brokerWebServiceURL: `http://127.0.0.1:${front.web}`,
    brokerProxyAllowedTargetPorts: '*',
    brokerProxyAllowedHostNames: '127.0.0.1',
    brokerProxyAllowedIPAddresses: '127.0.0.1',
    ...(secrets === undefined
      ? {}
      : {
          ...secureSettings(ports, secrets),
          // Only the brokers authorise, with the client's own token.
          authorizationEnabled: false,
          forwardAuthorizationCredentials: true,
          brokerClientAuthenticationParameters: `token:${cluster.secure?.token('proxy')}`,
          webServiceTlsProvider: 'SunJSSE',
        }),
  });
  const args = [
    ...['-Xmx192m', '-XX:MaxDirectMemorySize=512m', '-XX:TieredStopAtLevel=1', '-cp', await proxyPath(tools)],
    ...['org.apache.pulsar.proxy.server.ProxyServiceStarter', '--config', file],
  ];
  const isReady = async () => (await accepts(inner)) && answers(ports.web, 'brokers/ready', secrets?.brokerToken);
  return new ClusterServer(cluster, { tools, folder, label, args, isReady });
}

function mainClass({ tools }: Site, name: string, options: BrokerOptions = {}): readonly string[] {
  return [...speedOptions(tools, options), '-cp', tools.brokerPath, name];
}

function settingsFile({ folder }: Site, label: string, settings: Settings): string {
  const file = join(folder, `${label}.conf`);
  writeFileSync(file, formatProperties(settings), { mode: 0o600 });
  return file;
}

function storeAt(port: number): string {
  return `zk:127.0.0.1:${port}`;
}

function accepts(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(port, '127.0.0.1', () => {
      socket.destroy();
      resolve(true);
    });
    socket.on('error', () => resolve(false));
  });
}
