/**
 * Starts real Pulsar brokers for tests. Each one is a standalone cluster with its own ports and folder. A test can stop, kill,
 * pause and restart it with the same data. It ends with the process that has started it.
 */
import { randomBytes } from 'node:crypto';
import { copyFileSync, existsSync, mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePorts } from '../free-ports.js';
import { type BrokerOptions, type BrokerPorts, type BrokerSecrets, formatSettings } from './broker-settings.js';
import { type JavaTools, javaTools, javaTools4, javaTools501, releaseTools } from './java.js';
import { allStarted, answers, JavaServer, type Launch, type Server, START_MS } from './java-server.js';
import { type Certificate, makeCertificate, makeClientCertificate, makeToken, type TokenOptions } from './secrets.js';

export type { BrokerOptions } from './broker-settings.js';

export interface Cluster {
  /** The name of the cluster, such as `a` or `b`. */
  readonly name: string;
  /** The address for clients: `pulsar://host:port`, or `pulsar+ssl://host:port` for a secure broker. */
  readonly serviceUrl: string;
  /** The address of the admin REST API: `http://host:port`, or `https://host:port` for a secure broker. */
  readonly adminUrl: string;
  /** What clients need to connect to a secure broker; undefined for other brokers. */
  readonly secure?: SecureAccess;
}

export interface SecureAccess {
  /** The certificate authority of the broker, as PEM. */
  readonly ca: string;
  /** The path of a file with the certificate authority of the broker. */
  readonly caFile: string;
  /** Returns a token of a role. `admin` is a super-user. */
  token(role: string, options?: TokenOptions): string;
  /** Creates the files of a client certificate for a role. */
  certificate(role: string): Omit<Certificate, 'pem'>;
  /** The plaintext `pulsar://` URL, on which a broker with TLS enabled also listens. */
  readonly plainServiceUrl: string;
  readonly plainAdminUrl: string;
}

export interface Broker extends Cluster, Server {}

export interface Brokers {
  readonly all: readonly Broker[];
  stop(): Promise<void>;
}

/** Clusters for tests: started by this process, or already running. */
export interface Clusters {
  readonly all: readonly Cluster[];
  stop(): Promise<void>;
}

/**
 * Uses running clusters if PULSAR_A, PULSAR_B and so on name them, each as `pulsar://host:port,http://host:port`. PULSAR_OPTIONS
 * must list the requested options, such as `shortChecks,transactions`. Starts the clusters that are missing.
 */
export async function openClusters(count: number, options: BrokerOptions = {}): Promise<Clusters> {
  const names = clusterNames(count);
  const present = new Set(process.env.PULSAR_OPTIONS?.split(','));
  const isFit = Object.entries(options).every(([option, value]) => present.has(option) === (value !== false));
  const running = names.map((name) => (isFit ? runningCluster(name) : undefined));
  const missing = names.filter((_, i) => running[i] === undefined);
  const brokers = missing.length === 0 ? undefined : await startNamed(missing, () => options);
  const started = new Map(brokers?.all.map((broker) => [broker.name, broker]));
  return {
    all: names.map((name, i) => running[i] ?? (started.get(name) as Broker)),
    stop: async () => brokers?.stop(),
  };
}

/** The options of the cluster `old`. It has policies of topics, and never deletes an idle topic. */
export const OLD_OPTIONS: BrokerOptions = {
  version: 4,
  transactions: true,
  shortChecks: true,
  settings: { brokerDeleteInactiveTopicsEnabled: false },
};

/** Returns a cluster of Pulsar 4.0 with the name `old`: the one that PULSAR_OLD names, or a new one. */
export async function openOldCluster(): Promise<Clusters> {
  const running = runningCluster('old');
  return running ? { all: [running], stop: async () => undefined } : startNamed(['old'], () => OLD_OPTIONS);
}

/**
 * Starts several brokers at the same time. Each gets the same options, or those that a function returns for its index. Resolves
 * when all are ready. If one fails, stops all and rejects with the end of its log.
 */
export function startBrokers(
  count: number,
  options: BrokerOptions | ((index: number) => BrokerOptions) = {},
): Promise<Brokers> {
  return startNamed(clusterNames(count), typeof options === 'function' ? options : () => options);
}

export function clusterNames(count: number): string[] {
  return Array.from({ length: count }, (_, i) => String.fromCharCode(97 + i));
}

function runningCluster(name: string): Cluster | undefined {
  const variable = `PULSAR_${name.toUpperCase()}`;
  const value = process.env[variable];
  if (value === undefined || value === '') return undefined;
  const [serviceUrl, adminUrl] = value.split(',');
  if (!serviceUrl?.startsWith('pulsar://') || !adminUrl?.startsWith('http://')) {
    throw new Error(`${variable} is ${value}: it must be pulsar://host:port,http://host:port`);
  }
  return { name, serviceUrl, adminUrl };
}

export async function startNamed(
  names: readonly string[],
  optionsOf: (index: number) => BrokerOptions,
): Promise<Brokers> {
  const folder = mkdtempSync(join(tmpdir(), 'isthmus-brokers-'));
  const all: ClusterServer[] = [];
  const stop = async () => {
    await Promise.all(all.map((broker) => broker.stop()));
    rmSync(folder, { recursive: true, force: true });
  };
  try {
    for (const [i, name] of names.entries()) {
      const options = optionsOf(i);
      const tools = await toolsOf(options);
      all.push(await prepareStandalone(tools, name, folder, options));
    }
    await allStarted(all.map((broker) => broker.start()));
    return { all, stop };
  } catch (error) {
    await stop();
    throw error;
  }
}

/** Few brokers of older versions are started, so an archive of their classes would cost more time than it saves. */
function toolsOf({ version = 5 }: BrokerOptions): Promise<JavaTools> {
  if (version === '5.0.1') return javaTools501();
  return version === 5 ? brokerTools() : version === 4 ? javaTools4() : releaseTools(version);
}

/** Returns the Java tools, and makes their archive of classes if it is missing. */
export async function brokerTools(): Promise<JavaTools> {
  const tools = await javaTools();
  if (!existsSync(tools.brokerArchive)) await makeArchive(tools);
  return tools;
}

/** Starts a broker once and saves the Java classes that it has loaded, so that later brokers start faster. */
async function makeArchive(tools: JavaTools): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'isthmus-brokers-'));
  const file = join(folder, 'archive.jsa');
  try {
    const broker = await prepareStandalone(tools, 'a', folder, {}, [`-XX:ArchiveClassesAtExit=${file}`]);
    await broker.start();
    await broker.stop(START_MS);
    // Copy under another name first and then rename, so that other processes never see an incomplete file.
    copyFileSync(file, `${tools.brokerArchive}.${process.pid}`);
    renameSync(`${tools.brokerArchive}.${process.pid}`, tools.brokerArchive);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/** The options of the JVM that make a process with the brokers' class path start fast. */
export function speedOptions(tools: JavaTools, { optimised = false }: BrokerOptions = {}): readonly string[] {
  return [
    ...(optimised ? ['-Xmx2g', '-XX:MaxDirectMemorySize=3g'] : ['-XX:TieredStopAtLevel=1']),
    ...[`-XX:SharedArchiveFile=${tools.brokerArchive}`, '-Xshare:auto', '-Xlog:cds=off'],
  ];
}

/** A Java process through which clients reach a cluster: a broker or a proxy. */
export class ClusterServer extends JavaServer implements Broker {
  readonly name: string;
  readonly serviceUrl: string;
  readonly adminUrl: string;
  readonly secure?: SecureAccess;

  constructor({ name, serviceUrl, adminUrl, secure }: Cluster, launch: Launch) {
    super(launch);
    this.name = name;
    this.serviceUrl = serviceUrl;
    this.adminUrl = adminUrl;
    if (secure !== undefined) this.secure = secure;
  }
}

async function prepareStandalone(
  tools: JavaTools,
  name: string,
  folder: string,
  options: BrokerOptions,
  jvmOptions = speedOptions(tools, options),
): Promise<ClusterServer> {
  const ports = await freePorts('service', 'web', 'bookie', 'serviceTls', 'webTls');
  const secrets = options.secure ? makeSecrets(join(folder, `${name}-secrets`)) : undefined;
  writeFileSync(join(folder, `${name}.conf`), formatSettings(name, ports, options, secrets), { mode: 0o600 });
  const args = [
    // Limit the memory, because two brokers and the tests must run on a small machine.
    ...['-Xmx1g', '-XX:MaxDirectMemorySize=1g', ...jvmOptions],
    ...['-cp', tools.brokerPath, 'org.apache.pulsar.PulsarStandaloneStarter', '-nfw', '-nss'],
    ...['--config', join(folder, `${name}.conf`), '--bookkeeper-port', String(ports.bookie)],
    ...['--bookkeeper-dir', join(folder, `${name}-bookkeeper`), '--metadata-dir', join(folder, `${name}-metadata`)],
  ];
  const has = (path: string) => answers(ports.web, path, secrets?.brokerToken);
  // The namespace public/default is created a little after the broker is healthy.
  const isReady = async () => (await has('brokers/health')) && has('namespaces/public/default');
  return new ClusterServer(clusterAt(name, ports, secrets), { tools, folder, label: `broker-${name}`, args, isReady });
}

/** Describes a cluster as clients reach it on some ports of this machine. With `secrets`, they use the TLS ports. */
export function clusterAt(name: string, ports: BrokerPorts, secrets: BrokerSecrets | undefined): Cluster {
  const plainServiceUrl = `pulsar://127.0.0.1:${ports.service}`;
  const plainAdminUrl = `http://127.0.0.1:${ports.web}`;
  if (secrets === undefined) return { name, serviceUrl: plainServiceUrl, adminUrl: plainAdminUrl };
  const { folder, certificate, tokenSecret } = secrets;
  return {
    name,
    serviceUrl: `pulsar+ssl://127.0.0.1:${ports.serviceTls}`,
    adminUrl: `https://127.0.0.1:${ports.webTls}`,
    secure: {
      ca: certificate.pem,
      caFile: certificate.certificateFile,
      token: (role, options) => makeToken(tokenSecret, role, options),
      certificate: (role) => makeClientCertificate(folder, role, certificate),
      plainServiceUrl,
      plainAdminUrl,
    },
  };
}

export function makeSecrets(folder: string): BrokerSecrets {
  const tokenSecret = randomBytes(32);
  return { folder, certificate: makeCertificate(folder), tokenSecret, brokerToken: makeToken(tokenSecret, 'broker') };
}
