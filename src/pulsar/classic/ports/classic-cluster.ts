import type { GivenUp } from '../../../supervisor/core/health/index.js';
import type { AuditedEntries, SyncedEntries } from '../../../supervisor/core/selection/index.js';
import type { ClassicTopics } from './classic-topics.js';
import type { FollowedTopic } from './followed-topic.js';

/** The records of a cluster about its mirrors. They outlast the mirrors and the configuration. Failures are rejections. */
export interface MirrorStore {
  /** The topics that have mirrors. The queries make no request, and return what this process has read last. */
  topics(): ReadonlySet<string>;
  /** Throws if a record cannot be read. */
  givenUp(): readonly GivenUp[];
  /** The entries of each running process of the state namespace, if it reports them. Undefined while the state topic is not read. */
  processes(): ReadonlyMap<string, SyncedEntries | undefined> | undefined;
  /** Likewise for the setting `audit`, and without this process. */
  otherAudits(): readonly (AuditedEntries | undefined)[] | undefined;
  /** Reports the entries of this process to the other processes. */
  announce(entries: SyncedEntries & AuditedEntries): void;
  noteTopic(topic: string, hasMirrors: boolean): Promise<void>;
  /** Adds to the count of a mirror. The returned function takes these entries back. */
  addGivenUp(loss: GivenUp): Promise<() => Promise<void>>;
}

/** The replicators that a cluster has had. Without that record, a direction that is switched off looks like a one-way setup. */
export interface ReplicatorStore {
  /** Makes no request. Undefined while the state topic is not read. */
  wasSeen(topic: string, to: string): boolean | undefined;
  /** Rejects after a failure. */
  note(topic: string, to: string, wasSeen: boolean): Promise<void>;
}

/** A cluster of the supervisor. Only one with a replicator of its own has the optional members. */
export interface ClassicCluster {
  readonly name: string;
  /** Names this installation as the owner of its mirrors on the cluster. */
  readonly stateNamespace?: string;
  /** Needed for the setting `classicTopics`. */
  readonly classicTopics?: ClassicTopics;
  /** Needed for `subscriptions` under `classicTopics`. Also called before `prepare`. */
  followedTopic?(topic: string): FollowedTopic;
  /** Likewise. */
  readonly mirrors?: MirrorStore;
  readonly replicators?: ReplicatorStore;
}
