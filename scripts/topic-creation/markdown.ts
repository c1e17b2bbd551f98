/** Writes the decision table of topic creation as Markdown. */
import {
  CREATION_OUTCOMES,
  CREATION_PHASES,
  CREATION_REASONS,
  CREATION_TABLE,
  type CreationRule,
  creationRuleOf,
  type LocalKind,
  ON_PARTITION_MISMATCH,
  REMOTE_KINDS,
  type RemoteKind,
} from '../../src/supervisor/core/topic-creation/index.js';
import { SEEN, type Seen } from './seen.js';

const LOCAL: Readonly<Record<LocalKind, string>> = {
  nonPartitioned: 'plain',
  partitionNamed: 'plain, named like a partition',
  partitioned: 'n partitions',
  scalable: 'scalable',
  irregular: 'inconsistent',
  missing: 'no topic, or no namespace',
  unknown: 'unknown',
};

const REMOTE: Readonly<Record<RemoteKind, string>> = {
  any: 'any',
  unknown: 'unknown',
  namespaceMissing: 'no namespace',
  mixed: 'partitioned and plain',
  both: 'scalable and classic',
  scalablePartial: 'scalable, segments missing',
  missing: 'no topic',
  nonPartitioned: 'plain',
  partitioned: 'partitioned',
  orphans: 'partitions without a topic',
  scalable: 'scalable',
  equal: 'n partitions',
  equalAbsent: 'n partitions, some missing',
  equalBeyond: 'n partitions, and extra ones',
  smaller: 'fewer than n',
  smallerBeyond: 'fewer than n, and extra ones',
  larger: 'more than n',
  orphansBelow: 'partitions below n without a topic',
  orphansAbove: 'partitions without a topic, some at n or above',
  sameSegments: 'scalable, same segments',
  otherSegments: 'scalable, other segments',
};

export function creationMarkdown(): string {
  const columns = ['Local', 'Remote', 'Creation', 'Partition mismatch', 'Phase', 'Outcome', 'Reason'];
  return [
    '### Cells',
    table(columns, CREATION_TABLE.map(row)),
    '### Beside Pulsar 5.0.1',
    table(SEEN_COLUMNS, SEEN.map(seenRow)),
    '### Outcomes',
    table(['Outcome', 'What it means'], Object.entries(CREATION_OUTCOMES).map(codeFirst)),
    '### Reasons',
    table(['Reason', 'What it means, and what to do'], Object.entries(CREATION_REASONS).map(codeFirst)),
  ].join('\n\n');
}

function row({ local, remote, create, mismatch, phases, outcome, reason }: CreationRule): string[] {
  const isEveryKind = remote.every((kind) => kind !== 'any') && local.length === locals.length;
  return [
    isEveryKind ? 'any other kind' : local.map((kind) => LOCAL[kind]).join('; '),
    remote.map((kind) => REMOTE[kind]).join('; '),
    create === undefined ? ANY : create ? 'on' : 'off',
    mismatch === undefined || mismatch.length === ON_PARTITION_MISMATCH.length ? ANY : mismatch.map(code).join(', '),
    phases === undefined || phases.length === CREATION_PHASES.length ? ANY : phases.join(', '),
    code(outcome),
    code(reason),
  ];
}

const ANY = 'any';

const SEEN_COLUMNS = [
  'Local',
  'Remote',
  'Phase',
  '5.0.1, creation on',
  'isthmus, creation on',
  '5.0.1, creation off',
  'isthmus, creation off',
];

function seenRow({ local, remote, phase, on = '-', off = '-' }: Seen): string[] {
  const decided = (create: boolean) => {
    const { outcome, reason } = creationRuleOf({ local, remote, create, mismatch: 'stop', phase });
    return `${code(outcome)}: ${code(reason)}`;
  };
  return [LOCAL[local], REMOTE[remote], phase, on, decided(true), off, decided(false)];
}

const locals = Object.entries(REMOTE_KINDS).filter(([, kinds]) => kinds.length > 1);

function codeFirst([name, text]: readonly [string, string]): string[] {
  return [code(name), text];
}

function code(text: string): string {
  return `\`${text}\``;
}

function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  return [head, head.map(() => '---'), ...rows].map((cells) => `| ${cells.join(' | ')} |`).join('\n');
}
