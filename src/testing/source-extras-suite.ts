/** Tests what a replicator asks of a source beside reads in order: positions between entries, the backlog, markers and claims. */
import { hasReached, positionBefore, type SourcePosition } from '../modules/entry/index.js';
import type { StoredEntry } from '../supervisor/ports/index.js';
import {
  A_WHILE,
  checkAcknowledged,
  checkSame,
  evidenceOf,
  isSame,
  PLENTY,
  type SourceTest,
  type SourceTests,
} from './checked-reader.js';
import { check, checkEqual, needed, pause, rejects, skip, watched } from './suite/index.js';

export function testSourceExtras(it: SourceTests): void {
  it('a read after a position that is no entry, also in an earlier ledger, begins with the next whole entry', async (made) => {
    for (const [segmentId, all] of await filledSegments(made)) {
      for (const [after, next] of placesBefore(all)) {
        const { entries } = await made.reader.read(
          segmentId,
          after,
          PLENTY,
          'a read after a position that is no entry waits',
        );
        checkSame(
          entries.slice(0, 1),
          [next],
          'a read after a position that is no entry does not begin with the next whole entry',
        );
      }
    }
  });

  it('an acknowledgement of a position that is no entry does not cover the next entry', async (made) => {
    const { source, reader } = made;
    for (const [segmentId, all] of await filledSegments(made)) {
      for (const [position, next] of placesBefore(all)) {
        check((await source.holds?.(segmentId, { position })) !== false, 'a position before an entry is denied');
        await source.acknowledge(segmentId, position);
        const acknowledged = await source.acknowledged(segmentId, { isStart: true });
        check(
          !hasReached(acknowledged, next.position),
          'an acknowledgement of a position before an entry covers that entry',
        );
        checkSame(
          (await reader.read(segmentId, position)).entries.slice(0, 1),
          [next],
          'an unacknowledged entry is gone',
        );
      }
    }
  });

  it('the backlog is 0 exactly when all entries are acknowledged', async (made) => {
    const { source, reader, append, eventually, segmentId } = made;
    const hasBacklog = async () => (await source.backlog(segmentId)) > 0;
    check(!(await hasBacklog()), 'an empty segment has a backlog');
    await append(segmentId, 2);
    for (const entry of await reader.upTo(2, segmentId)) {
      await eventually(hasBacklog, 'a segment with an unacknowledged entry has no backlog');
      await source.acknowledge(segmentId, entry.position, source.holds && evidenceOf(entry));
      await checkAcknowledged(source, segmentId, entry.position, eventually);
      const exact = await source.acknowledged(segmentId, { isStart: true });
      check(isSame(exact, entry.position), 'with `isStart`, the acknowledged position is not exact');
    }
    await eventually(
      async () => !(await hasBacklog()),
      'a segment has a backlog although all its entries are acknowledged',
    );
  });

  it('a marker at the end of a segment does not stay in the backlog', async (made) => {
    const { source, reader, append, eventually, segmentId } = made;
    const appendMarker = needed(made.appendMarker, 'appendMarker');
    await append(segmentId, 1);
    await appendMarker(segmentId);
    const [entry] = (await reader.upTo(1, segmentId)) as [StoredEntry];
    await source.acknowledge(segmentId, entry.position);
    const stop = new AbortController();
    const reading = watched(
      source.read(segmentId, entry.position, { ...PLENTY, signal: stop.signal, reportsGaps: true }),
    );
    const isEmpty = async () => (await source.backlog(segmentId)) === 0;
    const rule = "a marker stays in the backlog: let `read` return a gap up to it, with `held: 'nothing'`";
    await eventually(async () => reading.isSettled() || (await isEmpty()), rule).finally(() => stop.abort());
    const result = await reading.promise.catch(() => undefined);
    if (result === undefined) return eventually(isEmpty, rule);
    const last = await source.lastPosition(segmentId);
    const isGap = result.entries.length === 0 && result.gap?.held === 'nothing' && hasReached(result.gap.upTo, last);
    check(
      isGap && last !== undefined,
      "a read of a marker does not return a gap up to `lastPosition`, with `held: 'nothing'`",
    );
    check((await source.holds?.(segmentId, evidenceOf(entry), last)) !== false, '`holds` denies a range of markers');
    await source.acknowledge(segmentId, last);
    await eventually(isEmpty, 'an acknowledged marker stays in the backlog');
    await append(segmentId, 1);
    const [next] = (await reader.read(segmentId, result.gap?.upTo)).entries as [StoredEntry];
    const isEmptyRange = await source.holds?.(segmentId, evidenceOf(entry), next.position);
    check(isEmptyRange !== true, '`holds` takes a range with an unacknowledged entry for empty');
  });

  it('the optional answers about an idle segment agree with its entries', async (made) => {
    const { source, reader, append, eventually, segmentId } = made;
    if (!source.hasOnlyMarkers && !source.waitsAfter && !source.discardRules)
      skip('the source has none of `hasOnlyMarkers`, `waitsAfter` and `discardRules`');
    await append(segmentId, 2);
    const [first, last] = (await reader.upTo(2, segmentId)) as [StoredEntry, StoredEntry];
    const stop = new AbortController();
    try {
      const isEmpty = await source.hasOnlyMarkers?.(segmentId, first.position, last.position, stop.signal);
      check(isEmpty !== true, '`hasOnlyMarkers` is true for a range with an entry');
      await reader.waiting(segmentId, last.position, stop.signal);
      const waits = async () => (await source.waitsAfter?.(segmentId, last.position)) !== false;
      await eventually(waits, '`waitsAfter` stays false while a read waits after that position');
    } finally {
      stop.abort();
    }
    for (const { cause, beforeMs } of (await source.discardRules?.(segmentId)) ?? [])
      check(typeof cause === 'string' && beforeMs >= 0, 'a rule of `discardRules` lacks its `cause` or its `beforeMs`');
  });

  it('the identity of the topic is the same in each process', async ({ source, reopen }) => {
    const identity = source.identity?.bind(source) ?? skip('the source has no `identity`');
    const first = await identity();
    checkEqual(await (await needed(reopen, 'reopen')()).identity?.(), first, 'another process finds another identity');
  });

  it('only one process has the claim on a segment, until it releases the claim', async (made) => {
    const { source, eventually, segmentId } = made;
    const claim =
      source.claim?.bind(source) ?? skip('the source has no `claim`, so one process replicates all segments');
    const other = await needed(made.reopen, 'reopen')();
    const [stop, never] = [new AbortController(), new AbortController().signal];
    const claimElsewhere = (signal: AbortSignal) =>
      watched(other.claim?.(segmentId, signal) ?? Promise.reject(new Error('another process has no `claim`')));
    const first = await claim(segmentId, never);
    const aborted = claimElsewhere(stop.signal);
    await pause(A_WHILE);
    check(!aborted.isSettled(), 'a claim on a segment that another process has does not wait');
    stop.abort();
    await eventually(aborted.isSettled, 'a waiting claim does not end when its signal aborts');
    check(await rejects(aborted.promise), 'a claim does not reject when its signal aborts');
    const second = claimElsewhere(never);
    await first.release();
    await eventually(second.isSettled, 'a segment cannot be claimed after its claim was released');
    await (await second.promise).release();
  });
}

/** Gives each of the first two segments three entries. The second one matters because its ledger id is not the lowest. */
async function filledSegments({ reader, append, segmentId, otherId }: SourceTest) {
  const filled: (readonly [number, readonly StoredEntry[]])[] = [];
  for (const id of otherId === undefined ? [segmentId] : [segmentId, otherId]) {
    await append(id, 3);
    filled.push([id, await reader.upTo(3, id)]);
  }
  return filled;
}

/** The positions that a replicator computes, in ascending order, each with the entry after it: before the ledger, and before each entry. */
function placesBefore(entries: readonly StoredEntry[]): (readonly [SourcePosition, StoredEntry])[] {
  return entries.flatMap((entry, i) => {
    const starts = i === 0 ? [{ ...entry.position, entryId: 0n }, entry.position] : [entry.position];
    return starts.flatMap((start) => positionBefore(start) ?? []).map((position) => [position, entry] as const);
  });
}
