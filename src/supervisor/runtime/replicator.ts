/** Creates the replicator of one topic to one remote cluster. */
import { checkInteger, IsthmusError, show } from '../../modules/errors.js';
import { PARTITION_HASHES } from '../../modules/ring/index.js';
import { systemClock } from '../../platform/index.js';
import { logReplicatorEvent } from './event-log.js';
import { RestartingReplicator } from './replicator/restarts.js';
import { TopicReplicator } from './replicator/topic-replicator.js';
import type { Replicator, ReplicatorOptions, ReplicatorPorts } from './replicator/types.js';
import { withCapabilities } from './source.js';

export { acceptLosses } from './replicator/reports.js';
export type * from './replicator/types.js';

/**
 * Creates a replicator, which copies one topic to one other cluster, in the order of each key. It can be started once. Throws
 * `invalidArgument` if source and remote are one cluster, except for a move.
 *
 * @example
 * ```ts
 * const ports = { source: eastTopic.source('west'), remote: westTopic.remote('east'), cursors: eastTopic.cursors('west') };
 * const replicator = createReplicator(ports, { codecs: await defaultCodecs() });
 * replicator.start();
 * ```
 */
export function createReplicator(ports: ReplicatorPorts, given: ReplicatorOptions): Replicator {
  const options = given.remoteNames ? { ...given, remoteNames: [...given.remoteNames] } : given;
  const source = withCapabilities(ports.source, ports.clock);
  const { cluster, claims } = source;
  const { startAt = 'earliest', move } = options;
  if (move?.hash !== undefined && !PARTITION_HASHES.includes(move.hash)) {
    throw new IsthmusError('invalidArgument', `hash is ${show(move.hash)}: ${PARTITION_HASHES.join(', ')}`);
  }
  if (options.maxReplicaLagMs !== undefined) checkInteger('maxReplicaLagMs', options.maxReplicaLagMs);
  if (startAt !== 'earliest' && startAt !== 'latest') {
    throw new IsthmusError('invalidArgument', `startAt is ${show(startAt)}: earliest or latest`);
  }
  if (startAt === 'latest' && claims !== undefined && claims.startAtEnd === undefined) {
    throw new IsthmusError('invalidArgument', 'startAt is "latest", and the source has `claim` without `startAtEnd`');
  }
  if (cluster === ports.remote.cluster && options.move === undefined) {
    throw new IsthmusError(
      'invalidArgument',
      `source and remote are both cluster ${show(cluster)}: they must be two clusters`,
    );
  }
  // A later run must not skip to the end, even if the cursors are gone. Shared segments start where the subscription is.
  const later = claims === undefined ? { ...options, startAt: 'earliest' as const } : options;
  return new RestartingReplicator(
    ports.clock ?? systemClock,
    (host) => new TopicReplicator(source, ports, host.isFirst ? options : later, host),
    (event) => logReplicatorEvent(cluster, ports.remote.cluster, event),
  );
}
