/** Mutants that the judges of the worlds with Pulsar's own replicator must find. */
import type { TestedMutant } from './mutants.js';

const test = 'world/standby/standby.heavy.test.ts';

export const STANDBY_MUTANTS: readonly TestedMutant[] = [
  {
    what: 'standby world: a standby stays a mirror although its consumers acknowledge',
    file: 'core/subscriptions/standby-rule.ts',
    from: "if (isUsed(one)) return stopped('used');",
    to: '',
    test,
  },
  {
    what: 'standby world: a copy that the active cluster has deleted stays on the mirror',
    file: 'classic/decide/sync/evidence.ts',
    from: "place === 'deleted'",
    to: 'false',
    test,
  },
  {
    what: 'standby world: the audit keeps its backlog at a full quota',
    file: 'classic/verify/quota-guard.ts',
    from: "step === 'giveWay'",
    to: 'false',
    test,
  },
  {
    what: 'standby world: the follower keeps its consumer',
    file: 'adapters/pulsar/classic/followed-topic.ts',
    from: 'await consumer.close();',
    to: '',
    test,
  },
  {
    what: 'standby world: a direction without a replicator counts as a one-way setup',
    file: 'core/comparison/expected-directions.ts',
    from: "({ type: 'stopped', sign,",
    to: "({ type: 'notApplicable', sign,",
    test,
  },
  {
    what: 'standby world: markers stay open on the standby',
    file: 'classic/decide/sync/transfer.ts',
    from: 'unionOf(twins, pass.hidden)',
    to: 'twins',
    test,
  },
  {
    what: 'standby world: verify takes each missing copy for one without a position',
    file: 'core/comparison/absences.ts',
    from: 'brokerCopies?.mayBeUnplaced(original.segment, position)',
    to: 'brokerCopies',
    test,
  },
  {
    what: "standby world: Pulsar's replicator never lags",
    file: 'classic/decide/recovery-point/replicator-meter.ts',
    from: 'this.atMs - waiting.oldestMs',
    to: '0',
    test,
  },
  {
    what: 'standby world: no direction of the replicator is found',
    file: 'classic/topics/classic-topics.ts',
    from: 'if (found !== undefined) facts.set(name, found);',
    to: '',
    test,
  },
  {
    what: 'standby world: the status lacks the directions of the replicator',
    file: 'classic/recovery-point/watch.ts',
    from: 'void this.run(source);',
    to: '',
    test,
  },
  {
    what: 'standby world: a one-way setup lacks a replicator',
    file: 'classic/decide/recovery-point/replicator-meter.ts',
    from: 'this.wasSeen || this.expectation !== undefined',
    to: 'true',
    test,
  },
];
