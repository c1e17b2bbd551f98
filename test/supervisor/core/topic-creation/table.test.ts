/**
 * Checks the table that decides whether a topic is replicated, created or neither: exactly one rule applies to each case, no
 * decision breaks an invariant, and the cases of Pulsar's proposal PIP-370 have the right results.
 */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { SEEN } from '../../../../scripts/topic-creation/seen.js';
import {
  appliesTo,
  CREATION_OUTCOMES,
  CREATION_PHASES,
  CREATION_REASONS,
  CREATION_TABLE,
  type CreationCell,
  type CreationDecision,
  type CreationInput,
  cellOf,
  decideCreation,
  type LocalKind,
  ON_PARTITION_MISMATCH,
  partitionsOf,
  REMOTE_KINDS,
  type RemoteKind,
  type TopicShape,
} from '../../../../src/supervisor/core/topic-creation/index.js';
import {
  arbPolicy,
  arbTopicShape,
  beyond,
  both,
  halfMade,
  missing,
  mixed,
  noNamespace,
  orphans,
  partitioned,
  plain,
  policy,
  scalable,
  unreachable,
} from './shapes.js';

const cells = Object.entries(REMOTE_KINDS).flatMap(([local, kinds]) =>
  kinds.flatMap((remote) =>
    [true, false].flatMap((create) =>
      ON_PARTITION_MISMATCH.flatMap((mismatch) =>
        CREATION_PHASES.map((phase): CreationCell => ({ local: local as LocalKind, remote, create, mismatch, phase })),
      ),
    ),
  ),
);
const named: TopicShape = { type: 'nonPartitioned', partitionNamed: true };

/** Examples of each kind of local topic. `partitioned` topics have three partitions, `scalable` ones have two segments. */
const LOCALS: Readonly<Record<LocalKind, readonly TopicShape[]>> = {
  nonPartitioned: [plain],
  partitionNamed: [named],
  partitioned: [partitioned(3), partitioned(3, 1), beyond(3, 4)],
  scalable: [scalable(0, 0x8000)],
  irregular: [orphans(0), mixed(2), halfMade(0), both],
  missing: [missing, noNamespace],
  unknown: [unreachable],
};

/** Examples of each kind of remote topic, for a local topic with three partitions or two segments. */
const REMOTES: Readonly<Record<RemoteKind, readonly TopicShape[]>> = {
  any: [
    missing,
    plain,
    partitioned(3),
    orphans(1),
    beyond(2, 3),
    mixed(3),
    scalable(0),
    halfMade(0),
    both,
    unreachable,
  ],
  unknown: [unreachable, { type: 'unknown', failure: 'unauthorized', reason: '401' }],
  namespaceMissing: [noNamespace],
  mixed: [mixed(3)],
  both: [both],
  scalablePartial: [halfMade(0, 0x8000)],
  missing: [missing],
  nonPartitioned: [plain],
  partitioned: [partitioned(1), partitioned(3), partitioned(3, 0), beyond(3, 5)],
  orphans: [orphans(0), orphans(0, 1, 2), orphans(7)],
  scalable: [scalable(0), scalable(0, 0x8000)],
  equal: [partitioned(3)],
  equalAbsent: [partitioned(3, 0), partitioned(3, 0, 1, 2), { ...beyond(3, 4), absent: [2] } as TopicShape],
  equalBeyond: [beyond(3, 3), beyond(3, 5, 6)],
  smaller: [partitioned(2), partitioned(1), partitioned(2, 1)],
  smallerBeyond: [beyond(2, 2), beyond(1, 4)],
  larger: [partitioned(4), partitioned(5, 4), beyond(4, 7)],
  orphansBelow: [orphans(0), orphans(0, 1, 2), orphans(2)],
  orphansAbove: [orphans(3), orphans(0, 7)],
  sameSegments: [scalable(0, 0x8000)],
  otherSegments: [scalable(0), scalable(0, 0x4000, 0x8000), scalable(0, 0x4000)],
};

const sides = [...new Map(cells.map((cell) => [`${cell.local} against ${cell.remote}`, cell])).keys()];

function inputsOf(cell: CreationCell): CreationInput[] {
  const { create, mismatch, phase } = cell;
  const allowed = { createTopicToRemoteCluster: create, onPartitionMismatch: mismatch };
  return LOCALS[cell.local].flatMap((local) =>
    REMOTES[cell.remote].map((remote) => ({ local, remote, policy: allowed, phase })),
  );
}

/** Returns the invariants that a decision violates, such as "nothing is created if the policy forbids it". */
function broken(input: CreationInput, decision: CreationDecision): string[] {
  const { local, remote, phase, policy: allowed } = input;
  const [here, there] = [partitionsOf(local), partitionsOf(remote)];
  const isPartitioned = ({ type }: TopicShape) => type === 'partitioned';
  const isIrregular = ({ type }: TopicShape) => ['both', 'mixed', 'scalablePartial'].includes(type);
  const isUnequal = isPartitioned(local) && isPartitioned(remote) && here !== there;
  const isSound = ['nonPartitioned', 'partitioned', 'scalable'].includes(local.type);
  const laws: [string, boolean][] = [
    ['with creation off, nothing is created', allowed.createTopicToRemoteCluster || decision.type !== 'create'],
    ['an unknown topic creates nothing', ![local.type, remote.type].includes('unknown') || decision.type !== 'create'],
    ['an unknown remote changes nothing', !(isSound && remote.type === 'unknown') || decision.type === 'hold'],
    ['an unknown local topic changes nothing', local.type !== 'unknown' || decision.type === 'hold'],
    ['only an unknown topic gives `hold`', decision.type !== 'hold' || [local.type, remote.type].includes('unknown')],
    ['inconsistent topics stop replication', !(isIrregular(remote) && isSound) || decision.type === 'stop'],
    [
      'without a local topic, nothing is created or replicated',
      isSound || !['create', 'replicate'].includes(decision.type),
    ],
    ['no namespace is created', remote.type !== 'namespaceMissing' || decision.type !== 'create'],
    [
      'the message has both numbers of partitions if they differ',
      !isUnequal || [here, there].every((count) => decision.message.includes(`${count}`)),
    ],
    [
      'replication starts with different numbers of partitions only if the policy allows it',
      !(isUnequal && decision.type === 'replicate' && phase === 'waiting') || allowed.onPartitionMismatch !== 'stop',
    ],
    [
      'different numbers of partitions stop no running replicator',
      !(isUnequal && phase === 'running' && decision.type === 'stop'),
    ],
    ['a name with a partition suffix is not created', decision.type !== 'create' || local !== named],
    [
      'a topic that was just lost is not created again at once',
      phase !== 'running' || decision.type !== 'create' || isUnequal,
    ],
  ];
  if (decision.type === 'create') laws.push(...lawsOfCreation(input, decision.creation));
  if (decision.type === 'replicate') laws.push(...lawsOfScope(input, decision.scope));
  return laws.filter(([, holds]) => !holds).map(([law]) => law);
}

type Create = Extract<CreationDecision, { type: 'create' }>['creation'];
type Scope = Extract<CreationDecision, { type: 'replicate' }>['scope'];

function lawsOfCreation(
  { local, remote, policy: allowed, phase }: CreationInput,
  creation: Create,
): [string, boolean][] {
  const isClassic = local.type !== 'scalable';
  const found = remote.type;
  switch (creation.type) {
    case 'createPlain':
      return [
        ['a plain topic is created only if there is none', local.type === 'nonPartitioned' && found === 'missing'],
      ];
    case 'createScalable':
      return [['a scalable topic is created only if there is none', !isClassic && found === 'missing']];
    case 'createPartitioned':
      return [
        ['a partitioned topic is created only if there is none', found === 'missing' || found === 'orphans'],
        ['it has the local number of partitions', creation.partitions === partitionsOf(local)],
        [
          'it includes all existing partitions',
          found !== 'orphans' || Math.max(...remote.indices) < creation.partitions,
        ],
      ];
    case 'completePartitions':
      return [['only missing partitions are created', 'absent' in remote && remote.absent.length > 0 && isClassic]];
    case 'expandPartitions':
      return [
        ['the remote gets the local number of partitions', creation.partitions === partitionsOf(local)],
        ['partitions are only added', creation.partitions > partitionsOf(remote)],
        ['no partitions exist beyond the declared number', found === 'partitioned'],
        [
          'the policy wants more partitions, or the local topic has got them during replication',
          allowed.onPartitionMismatch === 'expand' || phase === 'running',
        ],
      ];
  }
}

function lawsOfScope({ local, remote }: CreationInput, scope: Scope): [string, boolean][] {
  if (scope.type !== 'partitioned')
    return [['both topics are of the same kind', local.type === remote.type && scope.type === local.type]];
  const absent = 'absent' in remote ? remote.absent : [];
  const common = Math.min(partitionsOf(local), partitionsOf(remote));
  return [
    ['both topics have partitions', common > 0],
    [
      'only existing partitions are replicated',
      scope.partitions.every((index) => index < common && !absent.includes(index)),
    ],
    [
      'all existing partitions are replicated',
      scope.partitions.length === common - absent.filter((index) => index < common).length,
    ],
  ];
}

/** Checks one topic creation decision against the invariants and the decision table, and returns the violations. */
function faultsOf(cell: CreationCell, input: CreationInput): string[] {
  const rule = CREATION_TABLE.find((each) => appliesTo(each, cell));
  const decision = decideCreation(input);
  const faults = broken(input, decision);
  if (JSON.stringify(cellOf(input)) !== JSON.stringify(cell)) faults.push('the input belongs to another cell');
  if (decision.outcome !== rule?.outcome || decision.reason !== rule.reason)
    faults.push('the decision differs from the rule');
  return faults.map((fault) => `${JSON.stringify(input)}: ${fault}`);
}

describe('the decision table', () => {
  it('in the decision table for topic creation, exactly one rule applies to each case, and every rule, outcome and reason is used', () => {
    const rulesOf = (cell: CreationCell) => CREATION_TABLE.filter((rule) => appliesTo(rule, cell)).length;
    expect(cells.filter((cell) => rulesOf(cell) !== 1)).toEqual([]);
    expect(CREATION_TABLE.filter((rule) => !cells.some((cell) => appliesTo(rule, cell)))).toEqual([]);
    expect(new Set(CREATION_TABLE.map(({ outcome }) => outcome))).toEqual(new Set(Object.keys(CREATION_OUTCOMES)));
    // The decision table never returns `startFailed`. That reason is set later, if the replicator fails to start.
    const reasons = new Set([...CREATION_TABLE.map(({ reason }) => reason), 'startFailed']);
    expect(reasons).toEqual(new Set(Object.keys(CREATION_REASONS)));
  });

  it.each(sides)(
    'the decision for the local against the remote topic "%s" follows the decision table, and breaks no general rule',
    (side) => {
      const faults = cells
        .filter(({ local, remote }) => side === `${local} against ${remote}`)
        .flatMap((cell) => inputsOf(cell).flatMap((input) => faultsOf(cell, input)));
      expect(faults).toEqual([]);
    },
  );

  it('decisions about topic creation keep all invariants for random local and remote topics', async () => {
    const arbInput = fc.record({
      local: arbTopicShape,
      remote: arbTopicShape,
      policy: arbPolicy,
      phase: fc.constantFrom(...CREATION_PHASES),
    });
    const law = (input: CreationInput) => broken(input, decideCreation(input)).length === 0;
    await fc.assert(fc.property(arbInput, law), { numRuns: 2_000 });
  });

  it('each topic creation case observed on real Pulsar clusters is listed once, and is covered by the decision table', () => {
    const sides = SEEN.map(({ local, remote, phase }) => `${local} against ${remote}, ${phase}`);
    expect(new Set(sides).size).toBe(sides.length);
    const known = new Set(cells.map(({ local, remote, phase }) => `${local} against ${remote}, ${phase}`));
    expect(sides.filter((side) => !known.has(side))).toEqual([]);
  });
});

/** Returns the topic creation decision, as `outcome: reason`, for a local and a remote topic while no replicator runs. */
function outcomeOf(local: TopicShape, remote: TopicShape, allowed = policy()): string {
  const { outcome, reason } = decideCreation({ local, remote, policy: allowed, phase: 'waiting' });
  return `${outcome}: ${reason}`;
}

describe('decisions for the cases of PIP-370', () => {
  const off = policy({ createTopicToRemoteCluster: false });
  const phase2 = policy({ onPartitionMismatch: 'expand' });
  const asFirstWritten = policy({ onPartitionMismatch: 'replicateMatching' });

  it.each([
    ['(2, missing)', partitioned(2), missing, 'createPartitioned: topicMissing', 'createPartitioned: topicMissing'],
    ['(2, 1)', partitioned(2), partitioned(1), 'stop: partitionMismatch', 'expandPartitions: partitionMismatch'],
    ['(2, 2)', partitioned(2), partitioned(2), 'replicate: sameShape', 'replicate: sameShape'],
    ['(2, 4)', partitioned(2), partitioned(4), 'stop: partitionMismatch', 'replicateMatching: partitionMismatch'],
    ['(2, 0)', partitioned(2), plain, 'stop: typeMismatch', 'stop: typeMismatch'],
    ['(0, missing)', plain, missing, 'createPlain: topicMissing', 'createPlain: topicMissing'],
    ['(0, 0)', plain, plain, 'replicate: sameShape', 'replicate: sameShape'],
    ['(0, 2)', plain, partitioned(2), 'stop: typeMismatch', 'stop: typeMismatch'],
  ])(
    'if topics may be created, the decision for these numbers of partitions (local, remote) is that of PIP-370: %s (B61 creation off)',
    (_, local, remote, first, second) => {
      expect(outcomeOf(local, remote)).toBe(first);
      expect(outcomeOf(local, remote, phase2)).toBe(second);
    },
  );

  it.each([
    ['(2, missing)', partitioned(2), missing, 'wait: topicMissing', 'wait: topicMissing'],
    ['(0, missing)', plain, missing, 'wait: topicMissing', 'wait: topicMissing'],
    ['(2, 1)', partitioned(2), partitioned(1), 'stop: partitionMismatch', 'stop: partitionMismatch'],
    ['(2, 2)', partitioned(2), partitioned(2), 'replicate: sameShape', 'replicate: sameShape'],
    ['(2, 4)', partitioned(2), partitioned(4), 'stop: partitionMismatch', 'replicateMatching: partitionMismatch'],
    ['(2, 0)', partitioned(2), plain, 'stop: typeMismatch', 'stop: typeMismatch'],
    ['(0, 2)', plain, partitioned(2), 'stop: typeMismatch', 'stop: typeMismatch'],
  ])(
    'if topics must not be created, the decision for these numbers of partitions (local, remote) is that of PIP-370: %s (B61 creation off)',
    (_, local, remote, first, second) => {
      expect(outcomeOf(local, remote, off)).toBe(first);
      expect(outcomeOf(local, remote, { ...off, onPartitionMismatch: 'expand' })).toBe(second);
    },
  );

  it('with `replicateMatching`, the partitions that exist on both clusters are replicated (B61 creation off)', () => {
    expect(outcomeOf(partitioned(2), partitioned(4), asFirstWritten)).toBe('replicateMatching: partitionMismatch');
  });

  it('if the remote runs an old broker version on which a look-up could auto-create the topic, isthmus creates nothing under any policy (B61 creation off)', () => {
    const tooOld: TopicShape = { type: 'unknown', failure: 'unsupported', reason: 'a look-up could create' };
    for (const allowed of [policy(), off, phase2, asFirstWritten]) {
      expect(outcomeOf(partitioned(2), tooOld, allowed)).toBe('hold: remoteUnknown');
    }
  });

  it('if replication stops because the numbers of partitions differ, the message contains both numbers (B61 creation off)', () => {
    const { message } = decideCreation({
      local: partitioned(3),
      remote: partitioned(5),
      policy: policy(),
      phase: 'running',
    });
    expect(message).toBe('local: 3 partitions; remote: 5 partitions');
  });

  it('if partitions are added to the local topic during replication, the remote gets them too, unless the policy forbids creation', () => {
    const input = { local: partitioned(5), remote: partitioned(3), policy: policy(), phase: 'running' } as const;
    const scope = { type: 'partitioned', partitions: [0, 1, 2] };
    expect(decideCreation(input)).toMatchObject({ creation: { type: 'expandPartitions', partitions: 5 }, scope });
    expect(decideCreation({ ...input, policy: off })).toMatchObject({ type: 'replicate', scope });
  });

  it('if the remote has partitions but no partitioned topic, the partitioned topic is created with the local number of partitions (B58 partitions without a topic)', () => {
    const local = partitioned(2);
    expect(outcomeOf(local, orphans(0, 1))).toBe('createPartitioned: orphansWithoutRecord');
    expect(outcomeOf(local, partitioned(2, 0, 1))).toBe('completePartitions: partitionsAbsent');
    expect(outcomeOf(local, orphans(0, 1), off)).toBe('wait: orphansWithoutRecord');
    expect(outcomeOf(local, orphans(0, 2))).toBe('stop: orphansAboveCount');
    expect(outcomeOf(plain, orphans(0, 1))).toBe('stop: orphansWithoutRecord');
  });
});
