/** The requests of the adapter, each in the lowest version that serves and that Kafka 4 still has. */
import type { Client } from './client.js';

export const TOPIC_REQUESTS = {
  // It names the topic by its id.
  Fetch: 'fetchV13',
  // It looks a topic up by its id.
  Metadata: 'metadataV12',
  // A former leader refuses it.
  ListOffsets: 'listOffsetsV4',
  // A consumer may send it.
  OffsetForLeaderEpoch: 'offsetForLeaderEpochV3',
} as const;

export const GROUP_REQUESTS = {
  FindCoordinator: 'findCoordinatorV0',
  // A member gets its id first, so an interrupted join leaves no member that holds partitions.
  JoinGroup: 'joinGroupV4',
  SyncGroup: 'syncGroupV0',
  Heartbeat: 'heartbeatV0',
  LeaveGroup: 'leaveGroupV0',
  OffsetCommit: 'offsetCommitV2',
  OffsetFetch: 'offsetFetchV1',
} as const;

export interface OfferedVersions {
  readonly apiKey: number;
  readonly minVersion: number;
  readonly maxVersion: number;
}

/** Throws an error that names each missing request. A broker would only close the connection. */
export function checkVersions(client: Client, offered: readonly OfferedVersions[], hasGroup: boolean): void {
  const needed = [...Object.entries(TOPIC_REQUESTS), ...(hasGroup ? Object.entries(GROUP_REQUESTS) : [])];
  const missing = needed.flatMap(([name, request]) => {
    const { key, version } = client[request].api;
    const range = offered.find(({ apiKey }) => apiKey === key);
    if (range === undefined) return `${name} version ${version} (it has none)`;
    const { minVersion, maxVersion } = range;
    if (minVersion <= version && version <= maxVersion) return [];
    return `${name} version ${version} (it has ${minVersion} to ${maxVersion})`;
  });
  if (missing.length > 0) throw new Error(`the broker lacks requests of Kafka 3.1: ${missing.join(', ')}`);
}
