/** Asks the clusters of a topic for the facts from which the rule of syncing decides. */

import { IsthmusError } from '../../../../modules/errors.js';
import {
  type ClusterFacts,
  type ClusterRoles,
  type ConsumerReport,
  factsOf,
  isAccountedFor,
  joinRoles,
  NO_ROLES,
  originalOf,
  roleOf,
} from '../../../core/subscriptions/index.js';
import type { SubscriptionCluster } from '../../../ports/index.js';
import { loadRoles, readConsumerReport } from '../stored-roles.js';

/** One reading of a subscription. */
export interface RoleSurvey {
  readonly roles: ClusterRoles;
  /** The copy of each cluster that has answered. */
  readonly copies: ReadonlyMap<SubscriptionCluster, ClusterRoles>;
  readonly consumerReports: readonly ConsumerReport[];
  readonly clusters: readonly ClusterFacts[];
  /** The standbys that lack the subscription, and on which it can be created. They are `unknown` in `clusters`. */
  readonly lacking: readonly string[];
  /** Why a cluster could not be read. */
  readonly errors: ReadonlyMap<string, unknown>;
  /**
   * True until `roles` were read back. The next survey keeps them, because nothing else shows that isthmus has created a
   * subscription, and the consumers that caused a stop may have left.
   */
  readonly isUnstored?: boolean;
}

/**
 * The `others` are asked only until an active cluster is stored. After that, each pair is decided by itself. The roles are read
 * before the consumers, so that no acknowledgement from before a switch counts against that switch.
 */
export async function surveyRoles(
  subscription: string,
  { pair, others }: Record<'pair' | 'others', readonly SubscriptionCluster[]>,
  previous: RoleSurvey | undefined,
): Promise<RoleSurvey> {
  const errors = new Map<string, unknown>();
  const ask = async <T>(ports: readonly SubscriptionCluster[], read: (port: SubscriptionCluster) => Promise<T>) => {
    const answers = ports.map((port) =>
      read(port).then(
        (answer) => [[port, answer] as const],
        (error: unknown) => void errors.set(port.cluster, error),
      ),
    );
    return (await Promise.all(answers)).flatMap((answer) => answer ?? []);
  };
  const load = (ports: readonly SubscriptionCluster[]) => ask(ports, (port) => loadRoles([port], subscription));
  const copies = new Map(await load(pair));
  const kept = (errors.size > 0 || previous?.isUnstored) && previous?.roles;
  const joined = () => [...copies.values()].reduce(joinRoles, kept || NO_ROLES);
  const asked = joined().active === undefined ? others : [];
  for (const [port, copy] of await load(asked)) copies.set(port, copy);
  const roles = joined();
  const answers = await ask([...copies.keys()], async (port) => {
    const isConnected = (await port.consumers(subscription)) > 0;
    const isOpen = !isConnected && port.cluster !== roles.active && roleOf(roles, port.cluster) === undefined;
    const hadConsumers = isOpen && (await port.roles?.hadConsumers(subscription)) === true;
    const isSpared = port.roles?.remembersConsumers === false && isSettled(port.cluster, roles, [...pair, ...asked]);
    return readConsumerReport(port, subscription, {
      ...{ isConnected, hadConsumers },
      ...(isSpared && { lastAcknowledgement: 0 }),
    });
  });
  const consumerReports = answers.map(([, report]) => report);
  const isWanted = (port: SubscriptionCluster) => port.cluster === roles.active || port.roles?.create !== undefined;
  const refusing = [...copies.keys()].filter(
    (port) => isWanted(port) && errors.get(port.cluster) instanceof IsthmusError,
  );
  const listings = await ask(consumerReports.length > 0 ? refusing : [], async (port) => port.names?.());
  const absent = listings.flatMap(([{ cluster }, names]) => (names?.includes(subscription) === false ? cluster : []));
  // An absent standby gets no role, because an application could create the subscription before isthmus does.
  const lacking = absent.filter((cluster) => cluster !== roles.active);
  const clusters = [...pair, ...asked].map(({ cluster }): ClusterFacts => {
    const own = consumerReports.find((one) => one.cluster === cluster);
    const presence = cluster === roles.active && absent.includes(cluster) ? 'absent' : 'unknown';
    if (own === undefined) return { cluster, presence, role: roleOf(roles, cluster), consumers: 'none' };
    const before = previous?.consumerReports.find((one) => one.cluster === cluster)?.lastAcknowledgement;
    const facts = { ...factsOf(roles, own, before), ...originalOf(roles, cluster) };
    // Only a lock would show whether a new original skips messages of the mirror.
    if (facts.hasNewOriginal) return { ...facts, difference: 'unproven' };
    // The rule uses the difference only if one cluster has all the consumers.
    const source = consumerReports.find((one) => one !== own && one.lastAcknowledgement > 0);
    return { ...facts, difference: source && (isAccountedFor(source, own) ? 'processed' : 'unproven') };
  });
  return { roles, copies, consumerReports, clusters, lacking, errors };
}

/**
 * True if acknowledgements on a cluster decide nothing: it is stored as active and as used, and each standby has a role. To find
 * them, Pulsar needs a request for each segment.
 */
function isSettled(name: string, roles: ClusterRoles, all: readonly SubscriptionCluster[]): boolean {
  const isUsedActive = name === roles.active && roles.used.includes(name);
  return isUsedActive && all.every(({ cluster }) => roleOf(roles, cluster) !== undefined);
}
