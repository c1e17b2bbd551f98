/**
 * The sizes and counts at which the product changes its method. A world has too few messages for most of them, so some seeds
 * shrink them. The product has no option for that: the commands of this folder build it with variables in place of these numbers.
 */
import type { SourceChange } from '../mutants/mutants.js';
import { Dice } from './machine/dice.js';
import { isShrinking } from './plan/shrinking.js';

export interface Threshold {
  /** What happens when it is reached. */
  readonly what: string;
  /** Relative to src. */
  readonly file: string;
  /** A constant, a property or a default, with its real value. The text is in the file exactly once. */
  readonly text: string;
  readonly small: readonly number[];
  /** It is reached if `when` is true before the expression `at` runs. Default: if `at` itself is true, in the same file. */
  readonly mark: { readonly file?: string; readonly at: string; readonly when?: string };
}

/** The worlds in which isthmus replicates must reach these. */
export const THRESHOLDS: readonly Threshold[] = [
  {
    what: 'a read leaves entries in the buffer',
    file: 'supervisor/core/replication/segment/segment-events.ts',
    text: 'maxReadEntries: 500',
    small: [1, 2, 5],
    mark: { file: 'supervisor/core/replication/segment/first-entries.ts', at: 'first.length >= maxEntries' },
  },
  {
    what: 'a cursor is due by its number of entries',
    file: 'supervisor/core/replication/segment/segment-events.ts',
    text: 'cursorEntries: 1_000',
    small: [2, 8],
    mark: {
      file: 'supervisor/core/replication/cursor/cursor.ts',
      at: 'this.unwritten < this.options.cursorEntries',
      when: 'this.unwritten >= this.options.cursorEntries',
    },
  },
  {
    what: 'the window of a segment is full',
    file: 'supervisor/core/replication/segment/segment-events.ts',
    text: 'maxSpanEntries: 100_000',
    small: [6, 12],
    mark: {
      file: 'supervisor/core/replication/segment/reading.ts',
      at: 'maxSpanEntries - window.size',
      when: 'window.size >= maxSpanEntries',
    },
  },
  {
    what: 'the window of a segment is compacted',
    file: 'supervisor/core/replication/segment/entry-window.ts',
    text: 'const COMPACT_AT = 4096',
    small: [1, 3],
    mark: { at: 'this.head >= COMPACT_AT && this.head * 2 >= this.records.length' },
  },
  {
    what: 'a page of a read-back is full',
    file: 'pulsar/adapter/reading/range.ts',
    text: 'const READ_ENTRIES = 1_000',
    small: [1, 2, 5],
    mark: { at: 'ended || isPast(at)', when: 'entries.length >= READ_ENTRIES' },
  },
  {
    what: 'segments may share the writes of their cursors',
    file: 'pulsar/adapter/state/shared-writes.ts',
    text: 'const MIN_SEGMENTS = 16',
    small: [1, 2],
    mark: { at: 'this.offers.size < MIN_SEGMENTS', when: 'this.offers.size >= MIN_SEGMENTS' },
  },
  {
    what: 'the reader of the state topic needs more permits',
    file: 'pulsar/adapter/state/log.ts',
    text: 'const PERMITS = 10_000',
    small: [20, 100],
    mark: { at: '++this.received % (PERMITS / 2) === 0' },
  },
  {
    what: 'verify needs a further slice',
    file: 'supervisor/runtime/audit/verify.ts',
    text: 'const SLICE_ENTRIES = 1_000_000',
    small: [8, 20, 50],
    mark: { at: '!done.isLast && doubt === undefined' },
  },
  {
    what: 'a slice reads on for its copies',
    file: 'supervisor/runtime/audit/compare.ts',
    text: 'const FIRST_OVERRUN = 1_000',
    small: [1, 3],
    mark: { at: '--left >= 0', when: 'overrun > 0' },
  },
  {
    what: 'a round of the audit is cut short',
    file: 'supervisor/runtime/audit/auditor.ts',
    text: 'maxEntries = 2_000_000',
    small: [8, 30],
    mark: { at: 'round?.isCut === true' },
  },
  {
    what: 'a comparison enlarges its table of a ledger',
    file: 'supervisor/core/comparison/ledger.ts',
    text: 'const FIRST_ENTRIES = 64',
    small: [1, 4],
    mark: { at: 'index >= this.missing.length', when: 'index >= this.missing.length && this.missing.length > 0' },
  },
  {
    what: 'a failover thins its candidates',
    file: 'supervisor/core/subscriptions/failover/standby-tracker.ts',
    text: 'const MAX_CANDIDATES = 1_000',
    small: [1, 2],
    mark: { at: 'this.open.length > MAX_CANDIDATES' },
  },
  {
    what: 'a cut-over joins stretches',
    file: 'supervisor/core/subscriptions/stretches.ts',
    text: 'const MAX_STRETCHES = 256',
    small: [2, 4],
    mark: { at: 'all.length >= MAX_STRETCHES' },
  },
  {
    what: 'a cut-over has many cursors',
    file: 'supervisor/runtime/cutover/position-pass.ts',
    text: 'const MAX_CURSORS = 1_000',
    small: [0, 1],
    mark: { at: 'this.positions.length * Math.max(source.size, destination.size) > MAX_CURSORS' },
  },
];

/** The worlds with Pulsar's own replicator must reach these. */
export const STANDBY_THRESHOLDS: readonly Threshold[] = [
  {
    what: 'a plan acknowledges in parts',
    file: 'supervisor/core/subscriptions/plan.ts',
    text: 'const ENTRIES_AT_ONCE = 50_000',
    small: [3, 20],
    mark: {
      at: 'next.entries.push({ position: { ledgerId, entryId } })',
      when: 'next.entries.length + 1 >= ENTRIES_AT_ONCE',
    },
  },
  {
    what: 'acknowledgements need several commands',
    file: 'pulsar/adapter/subscriptions/acknowledge.ts',
    text: 'const ACK_ENTRIES = 1_000',
    small: [1, 2],
    mark: { at: 'i < positions.length', when: 'i > 0 && i < positions.length' },
  },
  {
    what: 'a pass of the follower stops within a backlog',
    file: 'pulsar/classic/decide/sync/twins.ts',
    text: 'const SAMPLE_ENTRIES = 100',
    small: [8, 16],
    mark: { file: 'pulsar/classic/decide/sync/pass.ts', at: '!isAhead', when: 'isAhead' },
  },
  {
    what: 'the follower skips entries with a new reader',
    file: 'pulsar/classic/decide/sync/twins.ts',
    text: 'const MIN_SKIPPED = 500',
    small: [2, 10],
    mark: { at: 'spans.push({ after: positionBefore(start), through })', when: 'span !== undefined' },
  },
  {
    what: 'the index of a standby needs a further stretch',
    file: 'pulsar/classic/decide/sync/open-index.ts',
    text: 'const STRETCH_ENTRIES = 32',
    small: [1, 3],
    mark: { at: 'stretch.entries >= STRETCH_ENTRIES' },
  },
  {
    what: 'the index of a standby joins stretches',
    file: 'pulsar/classic/decide/sync/open-index.ts',
    text: 'const MAX_STRETCHES = 128',
    small: [2, 4],
    mark: { at: 'this.stretches.length >= MAX_STRETCHES' },
  },
  {
    what: 'the evidence has too many blocks for one pass',
    file: 'pulsar/classic/decide/sync/evidence.ts',
    text: 'const MAX_BLOCKS = 1_000',
    // Half of them can stay from the pass before.
    small: [24, 40],
    mark: { at: 'this.acknowledged.size < MAX_BLOCKS', when: 'this.acknowledged.size >= MAX_BLOCKS' },
  },
  {
    what: 'the evidence has too many ranges for one pass',
    file: 'pulsar/classic/decide/sync/evidence.ts',
    text: 'const MAX_RANGES = 20_000',
    // Markers split a topic into hundreds of ranges, and all passes must fit into the time that the judges give a round.
    small: [30, 60],
    mark: {
      at: 'ranges < MAX_RANGES',
      when: 'ranges >= MAX_RANGES',
    },
  },
  {
    what: 'a set of entries has several blocks of a ledger',
    file: 'supervisor/core/subscriptions/entry-set.ts',
    text: 'const BLOCK_ENTRIES = 1_024n',
    small: [4, 16],
    mark: { at: 'entryId / BLOCK_ENTRIES' },
  },
  {
    what: 'the follower spares a cursor with many ranges',
    file: 'pulsar/classic/sync/cluster-view.ts',
    text: 'const MANY_RANGES = 500',
    small: [1, 2],
    mark: { at: 'length > MANY_RANGES' },
  },
  {
    what: 'a read of the follower is long',
    file: 'pulsar/adapter/reading/repeated-reads.ts',
    text: 'const SHORT_ENTRIES = 50n',
    small: [2, 8],
    mark: {
      at: 'through.entryId - after.entryId <= SHORT_ENTRIES',
      when: 'through.entryId - after.entryId > SHORT_ENTRIES',
    },
  },
];

const ALL = [...THRESHOLDS, ...STANDBY_THRESHOLDS];

export const THRESHOLD_CHANGES: readonly SourceChange[] = ALL.map((one) => ({
  what: one.what,
  file: one.file,
  from: one.text,
  to: asVariable(one),
}));

function asVariable({ what, text }: Threshold): string {
  const [name = '', real = ''] = text.replace('const ', '').split(/: | = /);
  const type = real.endsWith('n') ? 'BigInt' : 'Number';
  const value = `${type}(globalThis.thresholds.small.get(${JSON.stringify(what)}) ?? ${real})`;
  if (text.startsWith('const '))
    return `let ${name} = ${real}; globalThis.thresholds.updates.push(() => { ${name} = ${value}; })`;
  return text.includes(': ') ? `get ${name}() { return ${value}; }` : `${name} = ${value}`;
}

/** The changed sources read this. */
const thresholds = { small: new Map<string, number>(), updates: [] as (() => void)[] };
Object.assign(globalThis, { thresholds });

/** A seed that shrinks thresholds leaves some as they are. The values are listed by `what`. */
export function drawThresholds(seed: number): Map<string, number> {
  if (!isShrinking(seed)) return new Map();
  return new Map(
    ALL.flatMap(({ what, small }) => {
      const dice = new Dice(seed, `threshold ${what}`);
      return dice.chance(0.7) ? [[what, dice.pick(small)] as const] : [];
    }),
  );
}

/** Gives the thresholds of a seed to each module that was built with `THRESHOLD_CHANGES`. */
export function useThresholds(seed: number): void {
  thresholds.small = drawThresholds(seed);
  for (const update of thresholds.updates) update();
}
