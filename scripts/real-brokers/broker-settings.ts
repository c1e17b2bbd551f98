/** The configuration of a test broker on this machine, with some options. */
import type { OtherRelease } from './java.js';
import type { Certificate } from './secrets.js';

export interface BrokerOptions {
  /** The version of Pulsar: 4 is 4.0.8, and the default 5 is 5.0.2. Only standalone brokers can have another one than 5. */
  readonly version?: 4 | 5 | '5.0.1' | OtherRelease;
  /** If true, the broker checks more often for expired messages, retention, quotas, idle topics and automatic layout changes. */
  readonly shortChecks?: boolean;
  /** If true, the broker detects a silent connection after 5 to 10 s instead of 30 to 60 s. */
  readonly quickTakeOver?: boolean;
  readonly transactions?: boolean;
  /**
   * If true, TLS, tokens and permissions are enabled. The roles `admin` and `broker` are super-users; other roles need
   * permissions.
   */
  readonly secure?: boolean;
  /** The largest message that the broker accepts, in bytes; default 5 MiB. */
  readonly maxMessageBytes?: number;
  /**
   * Enables all optimisations of the JVM, for benchmarks. By default, the JVM uses only its fast compiler: a broker then starts
   * in half the time, but is slower.
   */
  readonly optimised?: boolean;
  /** More listeners, by name: the port on this machine that a standalone broker tells the clients of each. */
  readonly listeners?: Readonly<Record<string, number>>;
  /** Other settings of the broker, by their names in its configuration file. */
  readonly settings?: Readonly<Record<string, string | number | boolean>>;
}

export interface BrokerPorts {
  readonly service: number;
  readonly web: number;
  readonly serviceTls: number;
  readonly webTls: number;
}

export interface BrokerSecrets {
  /** The folder of the keys and certificates. */
  readonly folder: string;
  readonly certificate: Certificate;
  readonly tokenSecret: Buffer;
  /** Brokers call each other with this token. */
  readonly brokerToken: string;
}

export type Settings = Record<string, string | number | boolean>;

const SHORT_CHECKS: Settings = {
  messageExpiryCheckIntervalInMinutes: 1,
  subscriptionExpiryCheckIntervalInMinutes: 1,
  backlogQuotaCheckIntervalInSeconds: 5,
  retentionCheckIntervalInSeconds: 10,
  brokerDeleteInactiveTopicsFrequencySeconds: 5,
  scalableTopicAutoScaleIntervalSeconds: 5,
};

/** Returns the configuration file of a standalone broker. `secrets` is defined only for a secure broker. */
export function formatSettings(
  cluster: string,
  ports: BrokerPorts,
  options: BrokerOptions,
  secrets: BrokerSecrets | undefined,
): string {
  const { shortChecks = false, transactions = false } = options;
  return formatProperties({
    loadManagerClassName: 'org.apache.pulsar.broker.loadbalance.NoopLoadManager',
    // With a load balancer, Pulsar 3.0 does not start on a machine that hides the speed of its network.
    ...(options.version === '3.0.7' ? { loadBalancerEnabled: false } : {}),
    systemTopicEnabled: transactions,
    topicLevelPoliciesEnabled: transactions,
    functionsWorkerEnabled: false,
    webSocketServiceEnabled: false,
    // As in Pulsar's own configuration. With its default, the bookie never stores a chunk of the largest size.
    nettyMaxFrameSizeBytes: 5_253_120,
    // Do not let the broker delete idle topics, because most tests need theirs.
    brokerDeleteInactiveTopicsEnabled: shortChecks,
    ...(options.listeners === undefined ? {} : listenerSettings({ internal: ports.service, ...options.listeners })),
    ...brokerSettings(cluster, ports, options, secrets),
  });
}

function listenerSettings(ports: Readonly<Record<string, number>>): Settings {
  const listeners = Object.entries(ports).map(([name, port]) => `${name}:pulsar://127.0.0.1:${port}`);
  return { internalListenerName: 'internal', advertisedListeners: listeners.join() };
}

/** The settings that every broker on this machine needs, and those that the options ask for. */
export function brokerSettings(
  cluster: string,
  ports: BrokerPorts,
  options: BrokerOptions,
  secrets: BrokerSecrets | undefined,
): Settings {
  const { shortChecks = false, quickTakeOver = false, transactions = false, maxMessageBytes, settings } = options;
  return {
    clusterName: cluster,
    bindAddress: '127.0.0.1',
    advertisedAddress: '127.0.0.1',
    allowLoopback: true,
    brokerServicePort: ports.service,
    webServicePort: ports.web,
    // Requests that arrive during the start block a thread each. With the 8 threads of a small machine, a slow start never ends.
    numHttpServerThreads: 32,
    // Version 0.3.0 needs so many to redirect four partitions, as it does in the tests of an upgrade.
    numExecutorThreadPoolSize: 16,
    managedLedgerDefaultEnsembleSize: 1,
    managedLedgerDefaultWriteQuorum: 1,
    managedLedgerDefaultAckQuorum: 1,
    transactionCoordinatorEnabled: transactions,
    // With the default of 10 ms, this is a quarter of the work of an idle broker.
    ...(options.optimised ? {} : { managedLedgerCacheEvictionIntervalMs: 200 }),
    ...(shortChecks ? SHORT_CHECKS : {}),
    ...(quickTakeOver ? { keepAliveIntervalSeconds: 5 } : {}),
    ...(maxMessageBytes === undefined ? {} : { maxMessageSize: maxMessageBytes }),
    ...(secrets === undefined ? {} : secureSettings(ports, secrets)),
    ...settings,
  };
}

export function formatProperties(settings: Settings): string {
  return Object.entries(settings)
    .map(([key, value]) => `${key}=${value}\n`)
    .join('');
}

export function secureSettings(
  ports: Pick<BrokerPorts, 'serviceTls' | 'webTls'>,
  { certificate, tokenSecret, brokerToken }: BrokerSecrets,
): Settings {
  return {
    brokerServicePortTls: ports.serviceTls,
    webServicePortTls: ports.webTls,
    tlsCertificateFilePath: certificate.certificateFile,
    tlsKeyFilePath: certificate.keyFile,
    tlsTrustCertsFilePath: certificate.certificateFile,
    authenticationEnabled: true,
    authenticationProviders: 'org.apache.pulsar.broker.authentication.AuthenticationProviderToken',
    tokenSecretKey: `data:;base64,${tokenSecret.toString('base64')}`,
    authorizationEnabled: true,
    superUserRoles: 'admin,broker',
    brokerClientAuthenticationPlugin: 'org.apache.pulsar.client.impl.auth.AuthenticationToken',
    brokerClientAuthenticationParameters: `token:${brokerToken}`,
    // How often the broker looks for expired tokens.
    authenticationRefreshCheckSeconds: 5,
  };
}
