/** The fates of the replication at both ends of a move. */
import { type Entry, type Facts, left, type StandbyGap } from './facts.js';
import { listedIn } from './policies.js';

/** The clusters with which Pulsar replicates one end. `cluster` is its name in the configuration. */
function peersOf(end: Facts['source'], cluster: string): readonly string[] {
  const clusters = listedIn('replication', end);
  const others = clusters.length > 1 ? clusters.filter((name) => name !== (end.broker?.clusterName ?? cluster)) : [];
  return [...new Set([...end.replicators, ...others])].sort();
}

export function* replicatorEntries({ move, source }: Facts): Iterable<Entry> {
  const peers = peersOf(source, move.from);
  if (peers.length > 0) {
    yield left(
      'replicators',
      `Pulsar's replication with ${peers.join(', ')}`,
      'only those clusters can change where they send to. The fence locks their replicators out, and they get no messages of the destination',
      'stop their producers, and wait until their replication has no backlog. Then replicate the destination to an empty topic there, because a failover would deliver the old copies again',
      true,
    );
  }
  const related = [...listedIn('shadowTopics', source), source.properties['PULSAR.SHADOW_SOURCE'] ?? []].flat();
  if (related.length === 0) return;
  const why = "a shadow topic reads the ledgers of its source, and the destination's ledgers are others";
  yield left(
    'replicators',
    `the shadowing with ${related.join(', ')}`,
    why,
    'create it again for the destination',
    true,
  );
}

export function standbysOfDestination({ move, destination, standbys = [] }: Facts): readonly string[] {
  return destination.partitions === undefined ? standbys : peersOf(destination, move.to);
}

/** The gaps that stop a cut-over, each with the name by which `accept` lifts that. */
const STOPPING: Partial<Record<StandbyGap['kind'], string>> = {
  shape: 'replicator',
  replicator: 'replicator',
  schemas: 'schemas',
  exclusiveProducers: 'exclusiveProducers',
};

export function* standbyGapEntries({ standbyGaps = [], isStopping }: Facts): Iterable<Entry> {
  for (const { kind, standby, what, remedy, mayRejectCopies, rejectsSchema } of standbyGaps) {
    if (mayRejectCopies) {
      // The name keeps the obligatory `accept: [standby]` from hiding this warning.
      const why = `${what}. One rejected copy stops Pulsar's replicator, whose backlog can then block the producers`;
      yield { ...left('standby', `the certainty that ${standby} accepts each copy`, why, remedy), name: 'copies' };
      continue;
    }
    const name = STOPPING[kind];
    const lost = {
      shape: `the replication to ${standby}`,
      replicator: `the replication to ${standby}`,
      schemas: `the replication of all schemas to ${standby}`,
      exclusiveProducers: 'the exclusive producers',
      refusal: `the access of clients to ${standby}`,
      policy: `the same policies on ${standby}`,
      quota: `the same policies on ${standby}`,
      hidden: `what was not compared with ${standby}`,
      doubt: `what was not compared with ${standby}`,
    }[kind];
    // Earlier releases found fewer conflicts of schemas, and a cut-over that one of them has begun must finish.
    const stops = name !== undefined && !(rejectsSchema && isStopping);
    yield { ...left('standby', lost, what, remedy, stops), ...(name !== undefined && { name }) };
  }
}

/** A backlog grows while the consumers are stopped, so these entries do not depend on its present size. */
export function* standbyEntries(facts: Facts): Iterable<Entry> {
  const { move, source } = facts;
  const clusters = standbysOfDestination(facts);
  if (clusters.length > 0) {
    yield left(
      'standby',
      `the protection of the moved messages by ${clusters.join(', ')}`,
      'no replicator sends a copy on, so a failover misses the moved backlog and history',
      `let the consumers catch up before the cut-over, and process the rest on ${move.to} before any failover`,
      true,
    );
  }
  for (const { name } of source.subscriptions.filter(({ isReplicated }) => isReplicated)) {
    yield left(
      'standby',
      `Pulsar's replication of the subscription ${name}`,
      'no standby gets the moved backlog. If consumers switch that replication on again, their acknowledgements on a standby make the destination skip it too',
      clusters.length > 0
        ? 'start the consumers without replicateSubscriptionState until they have processed the moved backlog'
        : 'let the consumers process the moved backlog before you give the destination a standby',
      clusters.length > 0,
    );
  }
}
