/** Compares the destination of a move, as it will be after the cut-over, with each of its standbys. */
import { messageOf } from '../../../../modules/errors.js';
import type { AuditedCluster } from '../../connection/index.js';
import { newerSchemas, RequestError } from '../../topic/index.js';
import { withSetting } from './conflicts.js';
import type { Facts, StandbyGap } from './facts.js';
import { takeInventory } from './fates.js';
import { getsGlobalPolicies } from './policies.js';
import { standbysOfDestination } from './replication.js';
import { type Active, compareStandby, type Unread } from './standby.js';
import type { Side } from './standby-clients.js';
import { readSide, settled } from './standby-read.js';
import type { Surveyed } from './survey.js';

/** A standby that is not among `clusters`, or that refuses the credentials, is judged by what the destination shows. */
export async function plannedGaps(
  facts: Facts,
  { destination, subscriptionPrefix }: Pick<Surveyed, 'destination' | 'subscriptionPrefix'>,
  clusters: ReadonlyMap<string, AuditedCluster> | undefined,
): Promise<readonly StandbyGap[]> {
  const { move, source } = facts;
  const due = takeInventory(facts).flatMap(({ fate, sets }) => (fate === 'carried' && sets ? sets : []));
  const planned: Active = {
    ...due.reduce(withSetting, facts.destination),
    cluster: move.to,
    schemas: [...facts.destination.schemas, ...newerSchemas(source.schemas, facts.destination.schemas)],
    hasExclusiveProducer: source.hasExclusiveProducer,
  };
  const subscriptions = source.subscriptions.flatMap(({ name, isDurable }) => (isDurable ? name : []));
  const read = async (name: string): Promise<Side | Unread> => {
    const cluster = clusters?.get(name);
    if (cluster === undefined) return { cluster: name, unread: 'isthmus is not connected to that cluster' };
    const arriving = due.filter(({ scope }) => scope === 'global' && getsGlobalPolicies(name, planned));
    return readSide(cluster, move.as, planned.partitions !== undefined).then(
      (side) => arriving.reduce(withSetting, side),
      (error: unknown) => ({
        cluster: name,
        unread: messageOf(error),
        isSilent: !(error instanceof RequestError && error.type === 'unauthorized'),
      }),
    );
  };
  const gaps = standbysOfDestination(facts).map(async (name) => {
    const [active, standby] = await Promise.all([settled(planned, name, destination, subscriptionPrefix), read(name)]);
    return compareStandby(active, standby, subscriptions);
  });
  return (await Promise.all(gaps)).flat();
}
