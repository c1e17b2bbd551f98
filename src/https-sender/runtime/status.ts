import { timeOfDay } from '../../platform/index.js';
import {
  foldLink,
  type LinkReport,
  type LinkSummary,
  type NodeReport,
  type PartitionReport,
  type RemoteReport,
  type SenderState,
} from '../machine/index.js';
import type { SecuritySettings, StoredLink, StoredRemote } from '../ports/index.js';
import type { DialCounts } from './https-call.js';
import type { PartitionSenders } from './partition-senders.js';
import type { SenderParts } from './parts.js';
import type { RegistryFollower } from './registry-follower.js';

/** Whether this node can use a remote, and with which credential. */
export interface RemoteStatus {
  readonly remote: string;
  /** `ready`, or why this node cannot use the remote. */
  readonly state: 'ready' | SenderState;
  /** In the state `credential_unreadable`: the cause, and what to do. */
  readonly reason?: string | undefined;
  readonly credentialVersion?: number | undefined;
  readonly fingerprint?: string | undefined;
  /** True if the node's current key encrypted the credential. Otherwise re-encrypt it before the previous key is removed. */
  readonly isKeyCurrent: boolean;
  /** When the password was set, in milliseconds since the epoch; absent if no timestamp was stored with the remote. */
  readonly passwordSetMs?: number | undefined;
  readonly dials: DialCounts;
  /** The remote's health and request counters; absent until the sender has loaded the remote. */
  readonly report?: RemoteReport | undefined;
}

/** The progress of one partition of a replication link. */
export interface PartitionStatus extends PartitionReport {
  /** The number of unsent records, read some seconds ago. */
  readonly lagMessages?: number;
}

/** The settings and the progress of one replication link on this node. */
export interface LinkStatus {
  readonly child: string;
  readonly parent: string;
  readonly remote: string;
  readonly topic: string;
  readonly paused: boolean;
  readonly retentionMs: number;
  /** The status of a replication link for this node's partitions only. The function `foldLink` aggregates it across nodes. */
  readonly summary: LinkSummary;
  readonly partitions: readonly PartitionStatus[];
  readonly report?: LinkReport | undefined;
}

/** The state of the sender of one node, with its remotes and replication links. */
export interface RemoteSenderStatus {
  readonly state: 'idle' | 'running' | 'stopping' | 'stopped';
  readonly node: string;
  readonly nowMs: number;
  /** OpenSSL's names of the offered key exchanges, separated by colons. */
  readonly keyExchange: string;
  readonly hasAllowedHosts: boolean;
  readonly security: SecuritySettings;
  readonly heldBytes: number;
  readonly credentialDecrypts: number;
  readonly remotes: readonly RemoteStatus[];
  readonly links: readonly LinkStatus[];
}

interface Sources extends SenderParts {
  readonly state: RemoteSenderStatus['state'];
  readonly report: NodeReport;
  readonly follower: RegistryFollower;
  readonly places: PartitionSenders;
}

export function statusOf(sources: Sources): RemoteSenderStatus {
  const { state, node, report, follower, transport, hasAllowedHosts, clock } = sources;
  const nowMs = timeOfDay(clock);
  return {
    state,
    node,
    nowMs,
    keyExchange: transport.keyExchange.groups,
    hasAllowedHosts,
    security: sources.security(),
    heldBytes: report.remoteHeldBytes,
    credentialDecrypts: follower.decrypted.decrypts,
    remotes: [...follower.remotes.values()].map((remote) => remoteStatus(sources, remote)),
    links: [...follower.links.values()].map((link) => linkStatus(sources, link, nowMs)),
  };
}

function remoteStatus({ follower, transport, report, keys }: Sources, stored: StoredRemote): RemoteStatus {
  const { name: remote } = stored.binding;
  const lookup = follower.lookup(remote);
  const dials = transport.dials.get(remote);
  return {
    remote,
    state: lookup.state,
    reason: follower.loginFailure(remote),
    credentialVersion: lookup.state === 'ready' ? lookup.credentialVersion : undefined,
    fingerprint: follower.login(remote)?.fingerprint,
    isKeyCurrent: stored.envelope.kv === keys.current.kv,
    passwordSetMs: stored.passwordSetMs,
    dials: { ...dials, refused: { ...dials?.refused } },
    report: report.remotes[remote],
  };
}

function linkStatus({ places, report }: Sources, link: StoredLink, nowMs: number): LinkStatus {
  const { child, parent, remote, topic, paused, retentionMs } = link;
  const partitions = report.partitions
    .filter((partition) => partition.child === child)
    .map((partition): PartitionStatus => {
      const backlog = places.backlog(partition.sender);
      if (backlog === undefined) return partition;
      const storedMs = backlog.offset === partition.offset + partition.sentAhead ? backlog.oldestStoredMs : undefined;
      // If the sender does not know the timestamp of the oldest unsent record, take it from the source topic's backlog.
      return { ...partition, oldestUnsentMs: partition.oldestUnsentMs ?? storedMs, lagMessages: backlog.records };
    });
  return {
    child,
    parent,
    remote,
    topic,
    paused,
    retentionMs,
    partitions,
    summary: foldLink(partitions, { retentionMs, nowMs }),
    report: report.links[child],
  };
}
