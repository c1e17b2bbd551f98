/** What the tests of `SupervisedCluster` share. */
import type { Selection } from '../supervisor/core/selection/index.js';
import type { Finding, SupervisedCluster, SupervisedTopic } from '../supervisor/ports/index.js';
import { checkEqual, type SuiteSetup } from './suite/index.js';

/** A cluster that no supervisor uses. */
export interface SupervisedClusterSetup extends SuiteSetup {
  readonly cluster: SupervisedCluster;
  /** Two names that no topic has yet, in one namespace. */
  readonly topics: readonly [string, string];
  /** Opens the same cluster again, as another process does. */
  reopen(): Promise<SupervisedCluster> | SupervisedCluster;
  create(topic: string): Promise<void> | void;
  /** Deletes a topic. Without this hook, the suite skips the check that needs it. */
  readonly remove?: (topic: string) => Promise<void> | void;
  /** Stores one message in a topic. The checks of `watchIdle` and `backlogs` need this hook. */
  readonly publish?: (topic: string) => Promise<void> | void;
  /** Another cluster, on which `create` makes each topic too. The checks of `connect` and `audit` need it. */
  readonly destination?: SupervisedCluster;
}

export interface Prepared extends SupervisedClusterSetup {
  /** Aborts after the test. */
  readonly signal: AbortSignal;
  prepare(cluster: SupervisedCluster, selection?: Selection): Promise<SupervisedCluster>;
}

export async function prepared(
  setup: () => Promise<SupervisedClusterSetup> | SupervisedClusterSetup,
): Promise<Prepared> {
  const made = await setup();
  const ending = new AbortController();
  const teardown = () => {
    ending.abort();
    return made.teardown?.();
  };
  const prepare: Prepared['prepare'] = async (cluster, selection) => {
    const faults = faultsOf((await cluster.prepare?.(ending.signal, () => undefined, selection)) ?? []);
    checkEqual(faults, [], '`prepare` returns a fault');
    return cluster;
  };
  return { ...made, teardown, prepare, signal: ending.signal };
}

export function faultsOf(findings: readonly Finding[]): readonly string[] {
  return findings.flatMap(({ severity, what }) => (severity === 'fault' ? what : []));
}

export async function withTopic<T>(
  cluster: SupervisedCluster,
  name: string,
  signal: AbortSignal,
  work: (topic: SupervisedTopic) => Promise<T>,
): Promise<T> {
  const topic = await cluster.openTopic(name, { signal, onRecreated: () => undefined });
  try {
    return await work(topic);
  } finally {
    await cluster.closeTopic?.(topic);
  }
}
