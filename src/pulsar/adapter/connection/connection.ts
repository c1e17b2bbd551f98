/** The connections to a cluster: to its brokers, its admin REST API and its state topic. */

import { systemClock } from '../../../platform/index.js';
import type { TopicAdmin } from '../../../supervisor/ports/index.js';
import type { PortWithJob } from '../../../supervisor/runtime/supervisor/index.js';
import { classicJob } from '../../classic/index.js';
import type { ClassicTopics, FollowedTopic } from '../../classic/ports/index.js';
import { PulsarAdmin, pulsarTopicAdmin, RequestPace, TerminatedWatch } from '../admin/index.js';
import type { ComparisonReads } from '../classic/index.js';
import {
  BrokerVersion,
  classicTopics,
  PulsarFollowedTopic,
  replicatedTopics,
  SubscriptionExpiries,
} from '../classic/index.js';
import { withOwnScaling } from '../layout/index.js';
import {
  createPulsarClient,
  type PulsarClient,
  type PulsarClientOptions,
  type TokenProvider,
} from '../protocol/index.js';
import type { Emptiness } from '../reading/index.js';
import { StateTopic } from '../state/index.js';
import { auditedTopic } from './audited.js';
import { askBrokerName } from './names.js';
import { addressesOfOthers } from './other-clusters.js';
import { readPaceOf } from './read-paces.js';
import { adminWithRoles, clientWithRoles } from './roles.js';

/** The name, the addresses and the credentials of a Pulsar cluster. */
export interface PulsarConnectionOptions extends PulsarClientOptions {
  /** The name of the cluster. It is written into every copied entry, so it must never change. */
  readonly name: string;
  /** The URLs of the admin REST API, one or more: `http://host:port` or `https://host:port`. */
  readonly adminUrls: readonly string[];
  /** Returns a tenant admin's token, for layout changes and for creating topics. Default: the option `token`. */
  readonly layoutToken?: TokenProvider;
  /** The name of this process, unique among all running ones. Default: a random one. */
  readonly process?: string;
  /** The namespace for cursors and locks, which must belong to this cluster alone; default `public/isthmus`. */
  readonly stateNamespace?: string;
  /** The start of the names of all subscriptions that replication creates; default `isthmus`. */
  readonly subscriptionPrefix?: string;
}

/** Connects on first use. */
export class PulsarConnection {
  readonly name: string;
  readonly serviceUrls: readonly string[];
  readonly adminUrls: readonly string[];
  readonly sniProxyUrl: string | undefined;
  readonly stateNamespace: string;
  readonly subscriptionPrefix: string;
  readonly client: PulsarClient;
  readonly admin: PulsarAdmin;
  /** Looks up and creates topics. Creation authenticates with the `layoutToken` setting. */
  readonly topicAdmin: TopicAdmin;
  /** @internal */
  readonly classicTopics: ClassicTopics & PortWithJob;
  /** Stores the cursors of the topics that are replicated to this cluster, and lists the running processes. */
  readonly state: StateTopic;
  readonly stateTopic: string;
  readonly lockTopic: string;
  /** @internal By topic and segment id: what the watch of a sleeping topic has seen, until its replicators have run. */
  readonly watched = new Map<string, Map<number, Emptiness>>();
  /** @internal */
  readonly terminated: TerminatedWatch;
  private otherClusters: ReadonlyMap<string, string> = new Map();
  private knownBrokerName: Promise<string> | undefined;

  constructor(options: PulsarConnectionOptions) {
    const { token, layoutToken, tls, process, clock = systemClock } = options;
    const { stateNamespace = 'public/isthmus', subscriptionPrefix = 'isthmus' } = options;
    this.name = options.name;
    this.serviceUrls = [...options.serviceUrls];
    this.adminUrls = [...options.adminUrls];
    this.sniProxyUrl = options.sniProxyUrl;
    this.stateNamespace = stateNamespace;
    this.subscriptionPrefix = subscriptionPrefix;
    const credentials = {
      name: options.name,
      urls: this.adminUrls,
      ...(token && { token }),
      ...(layoutToken && { layoutToken }),
      ...tls,
    };
    const otherClusterAt = (address: string) => this.otherClusters.get(address);
    this.client = clientWithRoles(createPulsarClient({ ...options, otherClusterAt }), credentials);
    const rest = { ...adminWithRoles(credentials), pace: new RequestPace(), otherClusterAt };
    this.admin = new PulsarAdmin(rest);
    this.topicAdmin = withOwnScaling(pulsarTopicAdmin({ ...rest, subscriptionPrefix }), this);
    this.stateTopic = `persistent://${stateNamespace}/state`;
    this.lockTopic = `persistent://${stateNamespace}/lock`;
    this.state = new StateTopic({
      client: this.client,
      topic: this.stateTopic,
      clock,
      ...(process === undefined ? {} : { process }),
    });
    this.terminated = new TerminatedWatch(this.admin, systemClock, (topic) => this.state.tellTerminated(topic));
    this.client.onTopicEnded?.((topic) => this.terminated.segmentEnded(topic));
    this.state.onTerminated((topic) => this.terminated.suspect(topic));
    const reads: ComparisonReads = {
      topic: (named) => auditedTopic(this, named),
      pace: (...place) => readPaceOf(this.admin, ...place),
    };
    this.classicTopics = { ...classicTopics(this.admin), ...replicatedTopics(this, reads), job: classicJob };
  }

  /** @internal From now on, no redirect takes the credentials of this cluster to an address of another one of `clusters`. */
  keepApartFrom(clusters: readonly PulsarConnection[]): void {
    this.otherClusters = addressesOfOthers(this, clusters);
  }

  /** Returns the name that the brokers have for their cluster. Rejects if they do not answer, or if the state topic is missing. */
  brokerName(): Promise<string> {
    this.knownBrokerName ??= askBrokerName(this.client, this.stateTopic).catch((error: unknown) => {
      this.knownBrokerName = undefined;
      throw error;
    });
    return this.knownBrokerName;
  }

  /** @internal */
  followedTopic(topic: string): FollowedTopic {
    const { admin } = this;
    return new PulsarFollowedTopic(
      this,
      `persistent://${topic}`,
      new SubscriptionExpiries(admin),
      new BrokerVersion(admin),
    );
  }

  async close(): Promise<void> {
    this.terminated.close();
    await this.state.close();
    await this.client.close();
  }
}
