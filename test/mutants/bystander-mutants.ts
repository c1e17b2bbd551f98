/** Deliberate errors where a move meets a feature of Pulsar, or another job. `npm run mutants -- bystander:` runs them. */
import type { TestedMutant } from './mutants.js';

export const BYSTANDER_MUTANTS: readonly TestedMutant[] = [
  {
    what: 'bystander: a barrier has no origin',
    file: 'adapters/pulsar/remote/producer.ts',
    from: 'replicatedFrom: this.place.sourceCluster,',
    to: '',
    test: 'adapters/pulsar/move/replicated-destination.slow.test.ts',
    title: 'passes the barrier',
  },
  {
    what: "bystander: a moved copy has Pulsar's source position",
    file: 'adapters/pulsar/move/open.ts',
    from: 'isNew || plan.begun?.usesMovedPosition',
    to: 'undefined',
    test: 'adapters/pulsar/move/replicated-destination.slow.test.ts',
    title: 'no moved copy has',
  },
  {
    what: 'bystander: a move writes into a topic with shadows',
    file: 'adapters/pulsar/move/inspect.ts',
    from: 'await isShadowed(to, destination)',
    to: 'false',
    test: 'adapters/pulsar/move/replicated-destination.slow.test.ts',
    title: 'with shadows',
  },
  {
    what: 'bystander: a long backlog of the standby hides moved messages',
    file: 'classic/recovery-point/subscription.ts',
    from: 'isLagging && this.heads.update(id, pair.source)',
    to: 'false',
    test: 'adapters/pulsar/move/replicated-destination.slow.test.ts',
    title: 'does not hide',
  },
  {
    what: 'bystander: the moved backlog of a scalable topic is not counted',
    file: 'runtime/subscriptions/failover/moved-backlog.ts',
    from: 'if (entries) counts.set(id, entries);',
    to: 'if (entries) continue;',
    test: 'adapters/pulsar/move/replicated-destination.slow.test.ts',
    title: 'the status of a scalable',
  },
  {
    what: 'bystander: a dry run ignores the positions on the destination',
    file: 'runtime/cutover/readiness.ts',
    from: 'if (early.isFound)',
    to: 'if (false)',
    test: 'adapters/pulsar/move/dry-run.slow.test.ts',
    title: 'from a classic to a classic',
  },
  {
    what: 'bystander: a cut-over ignores deduplication on the destination',
    file: 'runtime/cutover/run.ts',
    from: 'this.ports.objection?.()',
    to: 'undefined',
    test: 'adapters/pulsar/move/dry-run.slow.test.ts',
    title: 'deduplicates a named',
  },
  {
    what: 'bystander: a move drops the policies of a scalable topic',
    file: 'adapters/pulsar/move/inventory/read.ts',
    from: 'isScalable ? scalablePolicies : topicPolicies',
    to: 'topicPolicies',
    test: 'adapters/pulsar/move/scalable-policies.slow.test.ts',
    title: 'carries the retention',
  },
];
