/**
 * Acceptance suite for `EntrySource`. Pass `it` or `test` of your test runner, and a `setup` that creates a fresh topic for each
 * test. Each failure message names the broken rule.
 */

import { hasReached, type SourcePosition } from '../modules/entry/index.js';
import type { Evidence } from '../supervisor/core/replication/index.js';
import type { StoredEntry } from '../supervisor/ports/index.js';
import { withCapabilities } from '../supervisor/runtime/index.js';
import {
  CheckedReader,
  checkAcknowledged,
  checkOrder,
  checkSame,
  ENDS_EARLY,
  type EntrySourceSetup,
  evidenceOf,
  isSame,
  PLENTY,
  sourceTestsOf,
} from './checked-reader.js';
import { testSourceExtras } from './source-extras-suite.js';
import { raceEachStep } from './steps.js';
import {
  check,
  checkEqual,
  checkLayouts,
  currentLayout,
  needed,
  type RegisterTest,
  rejects,
  secondSegment,
  skip,
  type WithOptionalSplit,
  watched,
} from './suite/index.js';

export type { EntrySourceSetup };

/**
 * Registers the acceptance tests of an `EntrySource`.
 *
 * @example
 * ```ts
 * testEntrySource(() => {
 *   const topic = newTopic();
 *   const entry = writeEntry([{ payload }], { producerName: 'test', publishTimeMs: Date.now() });
 *   const append = (segmentId: number, count: number) => {
 *     for (let i = 0; i < count; i++) topic.append(segmentId, entry);
 *   };
 *   return { source: topic.source('west'), append };
 * }, it);
 * ```
 */
export function testEntrySource(
  setup: () => Promise<WithOptionalSplit<EntrySourceSetup>> | WithOptionalSplit<EntrySourceSetup>,
  test: RegisterTest,
): void {
  const it = sourceTestsOf(setup, test);

  it('a watch yields the current layout and every change in order, and ends when its signal aborts', async (made) => {
    const { source, split, eventually, segmentId } = made;
    check(source.cluster !== '', 'the cluster has no name');
    const seen = await checkLayouts((signal) => source.layouts(signal), split && (() => split(segmentId)), eventually);
    needed(split, 'split');
    checkEqual(seen.at(-1)?.segments.get(segmentId)?.state, 'sealed', 'a layout lacks the sealed segments');
  });

  it('a read returns all entries after a position in order, and can be repeated', async (made) => {
    const { reader, append, segmentId, otherId } = made;
    await append(segmentId, 5);
    if (otherId !== undefined) await append(otherId, 1);
    const all = await reader.upTo(5, segmentId);
    checkOrder(all);
    checkSame(await reader.upTo(5, segmentId), all, 'a second read from the start returns other entries');
    for (const [i, { position }] of all.slice(0, 4).entries()) {
      const { entries } = await reader.read(segmentId, position);
      checkSame(
        entries.slice(0, 1),
        all.slice(i + 1, i + 2),
        'a read does not start with the first entry after its position',
      );
    }
  });

  it('a read respects maxEntries and maxBytes, but returns at least one entry and skips none', async (made) => {
    const { reader, append, segmentId } = made;
    await append(segmentId, 6);
    const all = await reader.upTo(6, segmentId);
    const bytes = all.reduce((sum, entry) => sum + entry.bytes.length, 0);
    for (const maxEntries of [1, 4]) {
      const limited = await reader.upTo(6, segmentId, { ...PLENTY, maxEntries });
      checkSame(limited, all, 'reads with a limit on entries do not return all entries');
    }
    const rule = 'a read waits if its first entry is larger than maxBytes: return at least one entry';
    await reader.read(segmentId, undefined, { ...PLENTY, maxBytes: 1 }, rule);
    for (const maxBytes of [1, Math.ceil(bytes / 2)]) {
      const limited = await reader.upTo(6, segmentId, { ...PLENTY, maxBytes });
      checkSame(limited, all, 'reads with a limit on bytes do not return all entries');
    }
  });

  it('a read at the end of an active segment waits for an entry, and rejects when its signal aborts', async (made) => {
    const { reader, append, eventually, segmentId } = made;
    const first = await reader.waiting(segmentId, undefined);
    await append(segmentId, 1);
    await eventually(first.isSettled, 'a waiting read does not return the first entry of a segment');
    const last = (await reader.upTo(1, segmentId)).at(-1)?.position;
    const waiting = await reader.waiting(segmentId, last);
    await append(segmentId, 1);
    await eventually(waiting.isSettled, 'a waiting read does not return a new entry');
    const { entries, ended } = await waiting.promise;
    check(entries.length === 1 && !ended, 'a waiting read does not return exactly the new entry');
    const abort = new AbortController();
    const aborted = await reader.waiting(segmentId, entries[0]?.position, abort.signal);
    abort.abort();
    await eventually(aborted.isSettled, 'a waiting read does not end when its signal aborts');
    check(await rejects(aborted.promise), 'a read does not reject when its signal aborts');
  });

  it('a sealed segment is read to its end, and a waiting read ends when the segment is sealed', async (made) => {
    const { reader, append, eventually, segmentId, otherId } = made;
    const split = needed(made.split, 'split');
    await append(segmentId, 3);
    const all = await reader.upTo(3, segmentId);
    const waiting = await reader.waiting(segmentId, all.at(-1)?.position);
    await split(segmentId);
    await eventually(waiting.isSettled, 'a waiting read does not end when the segment is sealed');
    const { entries, ended } = await waiting.promise;
    check(entries.length === 0 && ended, 'a read that waited until the seal does not report the end of the segment');
    for (const maxEntries of [1, 100]) {
      const again = await reader.toEnd(segmentId, { ...PLENTY, maxEntries });
      check(again.length >= all.length, ENDS_EARLY);
      checkSame(again, all, 'a sealed segment does not return the same entries as before');
    }
    const emptyId = secondSegment(otherId);
    await split(emptyId);
    const none = await reader.toEnd(emptyId);
    checkEqual(none.length, 0, 'an empty sealed segment has entries');
  });

  it('the source reports the position of the last written entry as the last position of a segment', async (made) => {
    const { source, reader, append, split, segmentId } = made;
    const none = await source.lastPosition(segmentId);
    checkEqual(none, undefined, 'an empty segment has a last position');
    await append(segmentId, 3);
    const last = (await reader.upTo(3, segmentId)).at(-1)?.position;
    const isLast = async () => isSame(await source.lastPosition(segmentId), last);
    check(await isLast(), 'the last position is not that of the last entry');
    if (last !== undefined) await source.acknowledge(segmentId, last);
    check(await isLast(), 'the last position changes when the entry is acknowledged');
    await needed(split, 'split')(segmentId);
    check(await isLast(), 'the last position changes when the segment is sealed');
  });

  it('an acknowledgement covers all entries up to its position, but only in its segment', async (made) => {
    const { source, reader, append, eventually, segmentId, otherId } = made;
    await append(segmentId, 4);
    if (otherId !== undefined) await append(otherId, 1);
    const all = await reader.upTo(4, segmentId);
    const none = await source.acknowledged(segmentId);
    checkEqual(none, undefined, 'a segment has an acknowledged position before the first acknowledgement');
    for (const { position } of all.slice(0, 2)) {
      await source.acknowledge(segmentId, position);
      await checkAcknowledged(source, segmentId, position, eventually);
    }
    const { entries } = await reader.read(segmentId, all[1]?.position);
    checkSame(entries.slice(0, 1), all.slice(2, 3), 'entries after the acknowledged position cannot be read');
    const other = await source.acknowledged(secondSegment(otherId));
    checkEqual(other, undefined, 'an acknowledgement on one segment counts on another');
  });

  it('after release() has removed the source subscription, no segment reports an acknowledged position', async (made) => {
    const { source, reader, append } = made;
    const segments = [made.segmentId, made.otherId].filter((id) => id !== undefined);
    for (const segmentId of segments) {
      await append(segmentId, 1);
      const [entry] = await reader.upTo(1, segmentId);
      if (entry !== undefined) await source.acknowledge(segmentId, entry.position);
    }
    await source.release();
    for (const segmentId of segments) {
      const left = await source.acknowledged(segmentId).catch(() => undefined);
      checkEqual(left, undefined, 'a released subscription still has an acknowledged position');
    }
  });

  it('positions are ordered as numbers, also beyond ten entries', async (made) => {
    const { source, reader, append, eventually, segmentId } = made;
    await append(segmentId, 23);
    const all = await reader.upTo(23, segmentId);
    checkOrder(all);
    const paged = await reader.upTo(23, segmentId, { ...PLENTY, maxEntries: 3 });
    checkSame(paged, all, 'reads of three entries each do not return all entries');
    check(isSame(await source.lastPosition(segmentId), all.at(-1)?.position), 'the last position is not the highest');
    for (const { position } of all.slice(8, 12)) {
      await source.acknowledge(segmentId, position);
      await checkAcknowledged(source, segmentId, position, eventually);
    }
  });

  it(
    'a read does not report the end before an entry that was added just before the seal',
    raceEachStep(async ({ reader, append, split, segmentId }, racing) => {
      await append(segmentId, 1);
      const addAndSeal = async () => {
        await append(segmentId, 1);
        await needed(split, 'split')(segmentId);
      };
      const [{ entries, ended }] = await racing(() => reader.read(segmentId, undefined), addAndSeal);
      check(!ended || entries.length === 2, 'a read reports the end of a segment before its last entry');
    }),
  );

  it('another process reads the same entries at the same positions, and sees the seal', async (made) => {
    const { reader, append, split, eventually, segmentId } = made;
    const reopen = needed(made.reopen, 'reopen');
    await append(segmentId, 3);
    const all = await reader.upTo(3, segmentId);
    await split?.(segmentId);
    const other = new CheckedReader(await reopen(), eventually);
    const again = await (split === undefined ? other.upTo(3, segmentId) : other.toEnd(segmentId));
    checkSame(again, all, 'another process reads other entries');
    needed(split, 'split');
  });

  it('the subscriptions of two remote clusters are independent', async (made) => {
    const { source, reader, append, eventually, segmentId } = made;
    const other = await needed(made.otherRemote, 'otherRemote')();
    await currentLayout((signal) => other.layouts(signal));
    await append(segmentId, 2);
    const all = await reader.upTo(2, segmentId);
    const [first, last] = all.map(({ position }) => position) as [SourcePosition, SourcePosition];
    await source.acknowledge(segmentId, last);
    await checkAcknowledged(source, segmentId, last, eventually);
    checkEqual(await other.acknowledged(segmentId), undefined, 'the acknowledgement of one remote counts for another');
    const found = await new CheckedReader(other, eventually).upTo(2, segmentId);
    checkSame(found, all, 'a remote cannot read the entries that another one has acknowledged');
    await other.acknowledge(segmentId, first);
    await checkAcknowledged(other, segmentId, first, eventually);
    await source.release();
    check(
      isSame(await other.acknowledged(segmentId), first),
      'the release of one remote removes the subscription of another',
    );
  });

  it('`holds` confirms an entry, also an acknowledged one, and denies another entry or a later position', async (made) => {
    const { source, reader, append, segmentId } = made;
    const { holds } = withCapabilities(source).history;
    await append(segmentId, 3);
    const [first, , last] = (await reader.upTo(3, segmentId)).map(evidenceOf) as [Evidence, Evidence, Evidence];
    const { ledgerId, entryId } = last.position;
    check(await holds(segmentId, last), 'an entry that the source has is denied');
    check(await holds(segmentId, { position: last.position }), 'a position that the source has reached is denied');
    check(
      !(await holds(segmentId, { ...last, checksum: ((last.checksum ?? 0) ^ 1) >>> 0 })),
      'another entry at a position is confirmed',
    );
    const later = { position: { ledgerId, entryId: entryId + 1n } };
    check(!(await holds(segmentId, later)), 'a position after the end of the segment is confirmed');
    await source.acknowledge(segmentId, last.position);
    check(await holds(segmentId, first), 'an acknowledged entry is denied');
  });

  it('a source without `holds` returns an entry again while another read waits', async (made) => {
    const { source, reader, append, segmentId } = made;
    if (source.holds !== undefined) return;
    await append(segmentId, 1);
    const all = await reader.upTo(1, segmentId);
    const ending = new AbortController();
    const { signal } = ending;
    try {
      const waiting = watched(source.read(segmentId, all[0]?.position, { ...PLENTY, signal }));
      const rule = 'the source cannot serve two reads at once, so it needs `holds`';
      checkSame((await reader.read(segmentId, undefined, PLENTY, rule)).entries, all, rule);
      check(!waiting.isSettled(), rule);
    } finally {
      ending.abort();
    }
  });

  it('acknowledged entries after `deletedUpTo` can be read again', async (made) => {
    const { source, reader, append, segmentId, eventually } = made;
    const deletedUpTo = source.deletedUpTo?.bind(source) ?? skip('the source has no `deletedUpTo`');
    await append(segmentId, 3);
    const all = await reader.upTo(3, segmentId);
    const { position } = all[1] as StoredEntry;
    await source.acknowledge(segmentId, position);
    await checkAcknowledged(source, segmentId, position, eventually);
    const deleted = await deletedUpTo(segmentId);
    check(hasReached(position, deleted), 'an entry that is not acknowledged counts as deleted');
    const kept = all.filter((entry) => !hasReached(deleted, entry.position));
    const { entries } = await reader.read(segmentId, deleted);
    checkSame(entries.slice(0, 1), kept.slice(0, 1), 'a read leaves out an entry after `deletedUpTo`');
  });

  it('a source with `deletedUpTo` reports a gap to a read that begins before it', async (made) => {
    const { source, reader, append, segmentId, eventually } = made;
    if (source.deletedUpTo === undefined) skip('the source has no `deletedUpTo`');
    const trim = needed(made.trim, 'trim');
    await append(segmentId, 3);
    const [first, ...later] = (await reader.upTo(3, segmentId)).map(({ position }) => position);
    for (const position of later) {
      await source.acknowledge(segmentId, position);
      await checkAcknowledged(source, segmentId, position, eventually);
      await trim(segmentId, position);
      const read = source.read(segmentId, first, {
        ...PLENTY,
        signal: new AbortController().signal,
        reportsGaps: true,
      });
      await eventually(watched(read).isSettled, 'a read of deleted entries waits for new ones');
      const { gap } = await read;
      check(gap?.held !== 'nothing' && hasReached(gap?.upTo, position), 'a read passes deleted entries without a gap');
    }
  });

  it('after a restore, a lost entry is denied even if the segment has grown past it, and the subscription has gone back', async (made) => {
    const { source, reader, append, segmentId, eventually } = made;
    const { holds } = withCapabilities(source).history;
    await append(segmentId, 1);
    const restore = await needed(made.backUp, 'backUp')();
    await append(segmentId, 2);
    const [kept, , lost] = (await reader.upTo(3, segmentId)).map(evidenceOf) as [Evidence, Evidence, Evidence];
    await source.acknowledge(segmentId, lost.position);
    await restore();
    const isDenied = async () => (await holds(segmentId, lost).catch(() => true)) === false;
    await eventually(isDenied, 'a lost entry after the end of the segment is confirmed');
    await append(segmentId, 4);
    check(await isDenied(), 'a lost entry is confirmed after its position was used again');
    check(await holds(segmentId, kept), 'an entry of the backup is denied');
    check(!hasReached(await source.acknowledged(segmentId), lost.position), 'the subscription has not gone back');
  });

  testSourceExtras(it);
}
