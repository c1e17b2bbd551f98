/**
 * Marks on rare branches and on thresholds. `npm run world -- --marks` builds the sources with a counter around each condition,
 * and fails if one was never true. So a world cannot claim to test a branch that it does not reach.
 */
import type { SourceChange } from '../mutants/mutants.js';
import { STANDBY_THRESHOLDS, THRESHOLDS, type Threshold } from './thresholds.js';

/** For each file in src, what has happened when a condition is true, and the condition. Its text is in the file exactly once. */
type Marks = Readonly<Record<string, Readonly<Record<string, string>>>>;

const MARKS: Marks = {
  'supervisor/core/replication/continuity/rewinds.ts': {
    'a source has gone back in time': 'when.entry',
  },
  'supervisor/runtime/restores/watched-cursors.ts': {
    'a cursor is lost': 'before.some(isLost) || [...loaded].some(hasLostSession)',
  },
  'supervisor/runtime/segment/driver.ts': { 'a later process has fenced a segment': 'session > this.record.session' },
  'supervisor/runtime/recovery/segment-searches.ts': { 'a read-back finds copies': 'copies.length > 0' },
  'pulsar/adapter/state/log.ts': {
    'a broker keeps the name of a dead producer':
      "opened.type === 'refused' && opened.code === SERVER_ERROR.producerBusy",
  },
  'pulsar/adapter/admin/subscribing.ts': {
    'a subscription meets an empty terminated segment': 'terminated === true && storageSize === 0 && !isThere',
  },
  'pulsar/adapter/admin/leftovers.ts': { 'a terminated segment is active': 'terminated.value.includes(segmentId)' },
  'pulsar/adapter/remote/producer.ts': {
    'a seal closes a producer': "probe.type === 'refused' && probe.code === SERVER_ERROR.topicTerminated",
  },
  'pulsar/adapter/reading/sealed-end.ts': {
    'a sealed segment ends in an empty ledger': 'end.entryId < 0n && (await this.isLast(cursor))',
  },
  'pulsar/adapter/source/segment-lock.ts': {
    'the source has passed entries that it still stores': 'last !== undefined && !isAfter(last, upTo)',
  },
};

/** The same for the worlds with Pulsar's own replicator. */
const STANDBY_MARKS: Marks = {
  'pulsar/classic/decide/sync/transfer.ts': {
    'a standby has lost ledgers': '!keepsLedgers(this.destination, destination)',
    'a followed cursor has moved back':
      '!keeps(source, this.source.acknowledged) || !keeps(destination, this.expected)',
  },
  'pulsar/classic/decide/sync/evidence.ts': {
    'the follower waits for the sample of a ledger': "entry === 'wanted'",
    'the follower searches for old copies': 'isNew && !isCovered',
    'the active cluster has deleted a copy': "place === 'deleted'",
  },
};

export const MARK_CHANGES = changesOf(MARKS, THRESHOLDS);
export const STANDBY_MARK_CHANGES = changesOf(STANDBY_MARKS, STANDBY_THRESHOLDS);

function changesOf(marks: Marks, thresholds: readonly Threshold[]): readonly SourceChange[] {
  const branches = Object.entries(marks).flatMap(([file, ofFile]) =>
    Object.entries(ofFile).map(([what, at]) => ({ what, file, mark: { at } })),
  );
  return [...branches, ...thresholds].map(counting);
}

function counting({ what, file, mark }: Pick<Threshold, 'what' | 'file' | 'mark'>): SourceChange {
  const count = `globalThis.countMark(${JSON.stringify(what)}, ${mark.when ?? mark.at})`;
  const to = mark.when === undefined ? count : `(${count}, ${mark.at})`;
  return { what, file: mark.file ?? file, from: mark.at, to };
}

/** Returns how often each mark has been reached, from now on. */
export function countMarks(changes: readonly SourceChange[]): ReadonlyMap<string, number> {
  const counts = new Map(changes.map(({ what }) => [what, 0]));
  const countMark = (what: string, condition: unknown) => {
    if (condition) counts.set(what, (counts.get(what) ?? 0) + 1);
    return condition;
  };
  Object.assign(globalThis, { countMark });
  return counts;
}
