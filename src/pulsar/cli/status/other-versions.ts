/** Lets the status work beside processes and monitoring of other versions. */

import { problemOf } from '../../../core/health/index.js';
import { checkVersion, messageOf } from '../../../modules/errors.js';
import { STATUS_FORMAT, type StatusDocument } from './document.js';

/** Returns the status of another process. Of a later format, only the name and version of the process are used. */
export function readableStatus(status: StatusDocument): StatusDocument {
  const { process, version, formatVersion } = status;
  try {
    checkVersion('its status', formatVersion, STATUS_FORMAT);
    // Release 851e82d6 does not say which obstacles are problems.
    const causes = new Set(status.problems?.map(({ cause }) => cause));
    return {
      ...status,
      obstacles: status.obstacles.map((one) => (causes.has(one.what) ? { ...one, isProblem: true } : one)),
    };
  } catch (error) {
    const remedy = 'upgrade this process to see what the other one replicates';
    return {
      process,
      atMs: Date.now(),
      uptimeMs: 0,
      members: [{ name: process, lastSeenMsAgo: 0, ...(version === undefined ? {} : { version }) }],
      problems: [problemOf({ code: 'newerVersion', place: { process }, cause: messageOf(error), remedy }, Date.now())],
      topics: [],
      obstacles: [{ where: `process ${process}`, what: messageOf(error), remedy, isProblem: true }],
    };
  }
}

/** Adds two deprecated members to `/status.json`. Both only say whether a name equals `process`. */
export function withOldMembers(status: StatusDocument): StatusDocument {
  return {
    ...status,
    members: status.members.map((member) => ({ ...member, isSelf: member.name === status.process })),
    topics: status.topics.map((topic) => ({
      ...topic,
      directions: topic.directions.map((direction) => ({
        ...direction,
        segments: direction.segments.map((one) => ({
          ...one,
          owner: one.process === status.process ? 'self' : 'other',
        })),
      })),
    })),
  };
}

/** The deprecated name of each renamed metric, and the label that it has in place of `remote_cluster`. */
export const OLD_METRICS: Readonly<Record<string, readonly [name: string, label: 'remote' | 'peer']>> = {
  pulsar_replication_backlog: ['isthmus_replication_backlog', 'remote'],
  isthmus_convergence_lag_seconds: ['isthmus_convergence_lag', 'peer'],
  isthmus_convergence_peer_state_age_seconds: ['isthmus_convergence_peer_state_age', 'peer'],
  isthmus_slow_path_utilization_ratio: ['isthmus_slow_path_utilization', 'remote'],
  isthmus_slow_path_slot_utilization_ratio: ['isthmus_slow_path_slot_utilization', 'remote'],
  isthmus_slow_path_throttled_time_seconds_total: ['isthmus_slow_path_throttled_time_total', 'remote'],
  isthmus_topic_creation_decisions_total: ['isthmus_provisioning_decisions_total', 'remote'],
  isthmus_topic_creation_creations_total: ['isthmus_provisioning_creations_total', 'remote'],
  isthmus_topic_creation_starts_total: ['isthmus_provisioning_starts_total', 'remote'],
  isthmus_topic_creation_stops_total: ['isthmus_provisioning_stops_total', 'remote'],
};
