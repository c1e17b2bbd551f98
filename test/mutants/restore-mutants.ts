/** A mutant for each way in which a replicator notices that a cluster has gone back in time. */
import type { Mutant, SourceChange, TestedMutant } from './mutants.js';

const CHECK = 'runtime/restores/check.ts';
const REWINDS = 'core/replication/continuity/rewinds.ts';
const NEWER = 'runtime/restores/newer-entries.ts';
const HIDDEN = 'runtime/restores/hidden-copies.ts';
const CHECKER = 'runtime/restores/checker.ts';
const START = 'runtime/segment/start.ts';
const SOURCE_CHUNKS = 'runtime/restores/restored-source-chunks.test.ts';
const EARLY = 'runtime/restores/early-timestamps.test.ts';
const RECOVERY_POINT = 'runtime/restores/restored-recovery-point.test.ts';
const GIVEN_UP = 'runtime/restores/given-up-chunks.test.ts';
const CHUNK_SEEDS = 'simulator/restored-chunks.slow.test.ts';
const BACK_IN_TIME = 'runtime/restores/back-in-time.test.ts';
const BOTH_RESTORED = 'runtime/restores/both-restored.test.ts';
const AT_START = 'runtime/restores/restored-at-start.test.ts';

const withRestores = (remotes: 'window' | 'readBack', change: SourceChange): Mutant => ({
  ...change,
  breaks: ['loss', 'order', 'duplicates', 'reports', 'progress'],
  seeds: 2_850,
  options: { scenario: 'restore', remotes, steps: 60 },
});

export const RESTORE_MUTANTS: readonly Mutant[] = [
  withRestores('readBack', {
    what: 'restore: nobody asks whether the source still has the entry that was read last',
    file: CHECK,
    from: 'noting && this.sourceEntry(noting)',
    to: 'undefined',
  }),
  withRestores('readBack', {
    what: 'restore: the evidence of the source is only a position, which a grown log has again',
    file: 'runtime/restores/evidence.ts',
    from: 'checksum: entryChecksum(last.bytes), publishedUpToMs',
    to: 'publishedUpToMs',
  }),
  withRestores('readBack', {
    what: 'restore: a subscription that has passed new entries is believed after the cursors were restored too',
    file: NEWER,
    from: 'publishTimeOf(bytes) > knownMs',
    to: 'false',
  }),
  withRestores('readBack', {
    what: 'restore: a drained segment is not read again when the source has forgotten its seal',
    file: CHECK,
    from: 'mayReopen && !(await this.hasEnded(storedBefore))',
    to: 'false',
  }),
  withRestores('readBack', {
    what: 'restore: nobody asks whether a remote that is read back still has its last copy',
    file: 'runtime/restores/lost-copies.ts',
    from: '(await remote.holds?.(copy.segmentId, copy)) === false',
    to: 'false',
  }),
  withRestores('window', {
    what: 'restore: a watermark before the last confirmed copy is not noticed',
    file: 'runtime/restores/lost-copies.ts',
    from: 'hasReached(window.watermark, copy.position)',
    to: 'true',
  }),
  withRestores('window', {
    what: 'restore: a segment that the remote has pruned counts as intact',
    file: 'runtime/restores/lost-copies.ts',
    from: "shownBy === 'less' ? 'gone' : 'same'",
    to: "'same'",
  }),
  withRestores('readBack', {
    what: 'restore: a segment that the remote has pruned before its check is not reported',
    file: CHECK,
    from: 'isUnchecked ? this.nowMs : undefined',
    to: 'undefined',
  }),
  withRestores('window', {
    what: 'restore: a watermark of an entry that the source has forgotten is believed',
    file: CHECK,
    from: 'const isDoubted = !hasReached(settled, entry.position);',
    to: 'const isDoubted = false;',
  }),
  withRestores('readBack', {
    what: 'restore: the lost copies of a drained parent segment are not noticed',
    file: REWINDS,
    from: '({ states }) => states.some(isCopyLost)',
    to: '() => false',
  }),
  withRestores('readBack', {
    what: 'restore: a cursor that has gone back with the remote skips to the subscription',
    file: START,
    from: 'if (hasReached(deletedUpTo, acknowledged))',
    to: 'if (true)',
  }),
  withRestores('readBack', {
    what: 'restore: an earlier layout of the source is taken for a later one',
    file: 'runtime/replicator/topic-replicator.ts',
    from: 'if (!this.continues(source.cluster, this.sourceLayout, layout)) return;',
    to: '',
  }),
  withRestores('readBack', {
    what: 'restore: a shared segment starts before its drained parent is checked for new entries',
    file: 'runtime/replicator/topic-replicator.ts',
    from: ' || this.ownership.isDoubted?.(segmentId)',
    to: '',
  }),
  withRestores('readBack', {
    what: 'restore: an empty backlog proves a drained cursor, which may be from before the restores of both clusters',
    file: 'runtime/replicator/shared-ownership.ts',
    from: 'if (this.isDoubted(segment.segmentId)) return false;',
    to: 'this.doubts.delete(segment.segmentId);',
  }),
  {
    ...withRestores('readBack', {
      what: 'restore: the status takes an empty backlog for proof while a restore heals',
      file: 'runtime/replicator/status.ts',
      from: 'isProven ? measured',
      to: 'true ? measured',
    }),
    breaks: ['status'],
  },
  ...(['readBack', 'window'] as const).map((remotes) =>
    withRestores(remotes, {
      what: `restore: a pruned segment that a backup brings back has no cursor, with dedup by ${remotes}`,
      file: 'runtime/replicator/deleted-segments.ts',
      from: ' && !restorable?.has(id)',
      to: '',
    }),
  ),
];

/** The simulator does not find these, or only with chunks. */
export const TESTED_RESTORE_MUTANTS: readonly TestedMutant[] = [
  {
    what: 'restore: a source that keeps its acknowledged entries is treated as one that deletes them',
    file: 'runtime/source.ts',
    from: 'return deletedUpTo &&',
    to: 'return undefined &&',
    test: 'runtime/source.test.ts',
  },
  {
    what: 'restore: a segment that has lost no copy keeps a checkpoint that the remote has forgotten',
    file: 'runtime/restores/stale-checkpoints.ts',
    from: 'if (changes.size > 0)',
    to: 'if (false)',
    test: 'runtime/restores/stale-checkpoints.test.ts',
  },
  {
    what: 'restore: a fact that was not fetched speaks for "continues"',
    file: 'core/replication/continuity/decision.ts',
    from: 'isOpen(name) || values',
    to: 'values',
    test: 'core/replication/continuity.test.ts',
  },
  {
    what: 'restore: a source that keeps no entry is not compared with its note',
    file: 'core/replication/continuity/facts.ts',
    from: "? 'same' : 'earlier'",
    to: "? 'same' : 'same'",
    test: 'pulsar/adapter/source/ledgers.slow.test.ts',
  },
  {
    what: 'restore: a subscription that is created again after a rollover counts as a restore',
    file: CHECK,
    from: 'isAfter(record.emptyUpTo, record.settled) &&',
    to: 'false &&',
    test: 'pulsar/adapter/source/ledgers.slow.test.ts',
  },
  {
    what: 'restore: an entry at a position that was deleted is not noticed',
    file: 'core/replication/cursor/evidence.ts',
    from: '{ position, checksum: 0 }',
    to: '{ position }',
    test: 'runtime/subscriptions/deleted-evidence.test.ts',
  },
  {
    what: 'restore: the lost copies of a pruned parent segment are not reported',
    file: REWINDS,
    from: 'hasDeletedParent(facts) ?',
    to: 'false ?',
    test: BACK_IN_TIME,
  },
  {
    what: 'restore: a parent segment that is pruned just after the step back is not reported',
    file: REWINDS,
    from: 'withDeletedParents(facts, record);',
    to: 'undefined;',
    test: BACK_IN_TIME,
  },
  {
    what: 'restore: an earlier layout of the remote is taken for a later one',
    file: 'runtime/replicator/topic-replicator.ts',
    from: 'if (!this.continues(cluster, this.remoteLayout, layout, mayBeRestored(layout, supports))) return;',
    to: '',
    test: BACK_IN_TIME,
  },
  {
    what: 'restore: a layout that brings back a pruned segment is taken for a new topic',
    file: 'core/replication/continuity/facts.ts',
    from: 'oldestMs(layout) > 0 && oldestMs(layout) < oldestMs(before)',
    to: 'false',
    test: BACK_IN_TIME,
  },
  {
    what: 'restore: old copies before the subscription prove that it has passed no new entry',
    file: NEWER,
    from: 'if (hasOriginal) break;',
    to: 'break;',
    test: BACK_IN_TIME,
  },
  {
    what: 'restore: a process does not notice that the cursors of other processes have gone back',
    file: 'runtime/restores/watched-cursors.ts',
    from: ' || [...loaded].some(hasLostSession)',
    to: '',
    test: BACK_IN_TIME,
  },
  {
    what: 'restore: an owner stores its session in a drained cursor before it has asked the source',
    file: 'runtime/replicator/claims.ts',
    from: 'record.drained && !isUnproven',
    to: 'record.drained',
    test: BACK_IN_TIME,
  },
  {
    what: 'restore: the status calls a segment drained before its owner has asked the source',
    file: 'runtime/replicator/status.ts',
    from: '!driver.isUnchecked',
    to: 'true',
    test: BACK_IN_TIME,
  },
  {
    what: 'restore: the cursor of an undone segment explains the subscription of a new one with the same id',
    file: START,
    from: '(stored?.createdAtMs ?? createdAtMs) === createdAtMs',
    to: 'true',
    test: BACK_IN_TIME,
  },
  {
    what: 'restore: a dedup window is not asked about the producer name from before a restore of the source',
    file: 'runtime/recovery/segment-searches.ts',
    from: 'return older;',
    to: 'return { floors: older.floors ?? [] };',
    test: BACK_IN_TIME,
  },
  {
    what: 'restore: floors are not compared with the source',
    file: CHECK,
    from: '[window, last, ...(window.floors ?? [])]',
    to: '[window, last]',
    test: 'runtime/replicator/floors.test.ts',
  },
  {
    what: 'restore: a lane sends past a gap after a copy that the remote had confirmed',
    file: 'runtime/restores/witnessed-producers.ts',
    from: '? LOST : answer',
    to: '? answer : answer',
    test: 'runtime/restores/witnessed-producers.test.ts',
  },
  {
    what: 'restore: a chunk takes the watermark back before a confirmed copy',
    file: 'runtime/restores/witnessed-producers.ts',
    from: 'return lowersWatermark ?',
    to: 'return false ?',
    test: 'runtime/restores/witnessed-producers.test.ts',
  },
  {
    what: 'restore: a gap at the start of the entries that are sent again is no certain loss',
    file: 'runtime/restores/gaps.ts',
    from: 'isResent || isOwed(place)',
    to: 'isOwed(place)',
    test: 'runtime/restores/gaps.test.ts',
  },
  {
    what: 'restore: a new producer name drops the last copies',
    file: 'core/replication/cursor/restores.ts',
    from: '...(copies && { lastCopies: copies }),',
    to: '',
    test: BOTH_RESTORED,
  },
  {
    what: 'restore: a cursor forgets its floors together with its checkpoints',
    file: 'core/replication/cursor/restores.ts',
    from: 'floored.length > 0',
    to: 'false',
    test: BOTH_RESTORED,
  },
  {
    what: 'restore: a check looks for old copies only under the new producer name',
    file: 'runtime/restores/producer-names.ts',
    from: '? present : { ...older, ...last }',
    to: '? present : present',
    test: BOTH_RESTORED,
  },
  {
    what: 'restore: the cursor goes back for lost copies before the producer gets its new name',
    file: REWINDS,
    from: '(keepsCopies ?',
    to: '(false ?',
    test: BOTH_RESTORED,
  },
  {
    what: 'restore: a lane skips entries up to a watermark that is no evidence',
    file: 'runtime/recovery/segment-searches.ts',
    from: 'earliest(openedAt, known.watermark)',
    to: 'openedAt',
    test: AT_START,
  },
  {
    what: 'restore: the watermark of a sealed segment does not become evidence',
    file: 'runtime/recovery/segment-searches.ts',
    from: 'const known = await this.underPresentName(segmentId);',
    to: 'const known = await remote.watermark(this.owner.identity, segmentId);',
    test: AT_START,
  },
  {
    what: 'restore: the cursor passes a duplicate without evidence',
    file: 'runtime/restores/witnessed-producers.ts',
    from: 'return UNEXPLAINED;',
    to: 'return answer;',
    test: AT_START,
  },
  {
    what: 'restore: a check does not look for the floors of a pruned segment',
    file: 'runtime/restores/lost-copies.ts',
    from: 'lostFloors.length > 0',
    to: 'false',
    test: 'runtime/restores/restored-floors.test.ts',
  },
  {
    what: 'restore: a lost chunk does not become evidence',
    file: 'runtime/restores/witnessed-producers.ts',
    from: 'isLost && answers === 1',
    to: 'false',
    test: 'runtime/restores/restored-chunks.test.ts',
  },
  {
    what: 'restore: a send does not name the last hidden copy',
    file: HIDDEN,
    from: 'return this.last.get(segmentId);',
    to: 'return undefined;',
    test: CHUNK_SEEDS,
    title: 'the next send names',
  },
  {
    what: 'restore: an heir is not asked for a hidden copy',
    file: HIDDEN,
    from: 'this.dueInHeirs.set(',
    to: 'void (',
    test: CHUNK_SEEDS,
    title: 'an heir lacks',
  },
  {
    what: 'restore: a cursor keeps no floor for a hidden copy',
    file: HIDDEN,
    from: 'return { range, watermark: position, heldIn };',
    to: 'return undefined;',
    test: GIVEN_UP,
  },
  {
    what: 'restore: a copy stays evidence although a send has replaced its floor',
    file: HIDDEN,
    from: 'if (floors.length > 0)',
    to: 'if (false)',
    test: GIVEN_UP,
  },
  {
    what: 'restore: a watermark between two overlapping chunked messages is no evidence',
    file: 'runtime/restores/evidence.ts',
    from: 'else if (completeTo && ',
    to: 'else if (false && ',
    test: 'runtime/restores/restored-chunks.test.ts',
    title: 'overlapping',
  },
  {
    what: 'restore: the first send after a restart does not name the hidden copy of the cursor',
    file: 'runtime/restores/evidence.ts',
    from: 'later(stored, this.hidden',
    to: 'later(undefined, this.hidden',
    test: GIVEN_UP,
    title: 'at the next copy',
  },
  {
    what: 'restore: the last send of a window is not compared with the source',
    file: CHECK,
    from: '[window, last, ',
    to: '[window, ',
    test: SOURCE_CHUNKS,
  },
  {
    what: 'restore: the last send under a new producer name is dropped',
    file: 'runtime/restores/producer-names.ts',
    from: '{ ...older, ...last }',
    to: 'older',
    test: SOURCE_CHUNKS,
  },
  {
    what: 'restore: a sealed window with only hidden copies counts as empty',
    file: 'runtime/restores/empty-windows.ts',
    from: ' || result.last !== undefined',
    to: '',
    test: 'runtime/restores/empty-windows.test.ts',
  },
  {
    what: 'restore: one early message makes all messages leftovers',
    file: START,
    from: 'last === undefined || last.publishTimeMs < segment.createdAtMs',
    to: 'true',
    test: EARLY,
  },
  {
    what: 'restore: an early last message makes all messages leftovers',
    file: START,
    from: ' || first.publishTimeMs >= segment.createdAtMs',
    to: '',
    test: EARLY,
  },
  {
    what: 'restore: a segment has a recovery point before its start',
    file: 'runtime/segment/driver.ts',
    from: 'this.knowsStart && this.checker',
    to: 'this.checker',
    test: RECOVERY_POINT,
  },
  {
    what: 'restore: a segment has a recovery point before its first check',
    file: CHECKER,
    from: 'this.hasPassed && ',
    to: '',
    test: RECOVERY_POINT,
  },
  {
    what: 'restore: a segment keeps its recovery point after it has found a restore',
    file: 'runtime/replicator/topic-replicator.ts',
    from: 'this.hasFoundRestore = true;',
    to: '',
    test: RECOVERY_POINT,
  },
  {
    what: 'restore: a segment keeps its recovery point while it searches for its last copy',
    file: CHECKER,
    from: ' && !this.check.isSearching',
    to: '',
    test: RECOVERY_POINT,
  },
  {
    what: 'restore: a new segment that waits for its parent has no recovery point',
    file: 'runtime/replicator/status.ts',
    from: 'isUnsent || ',
    to: '',
    test: RECOVERY_POINT,
  },
  {
    what: 'restore: a window forgets its sources in the order of their first entries',
    file: 'adapters/storage/window-size.ts',
    from: '.sort((a, b) => a.by - b.by)',
    to: '',
    test: 'adapters/storage/many-sources.test.ts',
    title: 'replaced first',
  },
];
