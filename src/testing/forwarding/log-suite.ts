/** The acceptance suite for the reader of a log. */
import { failEachStep, raceEachStep } from '../steps.js';
import { check, checkEqual, needed, type RegisterTest, skip } from '../suite/index.js';
import { lossTests } from './log-loss-tests.js';
import { checkedPosition, type Log, type LogReading } from './log-reading.js';
import { BEYOND_A_PAGE, FIRST, idsFrom, logTestsOf, NEXT, type SourceLogSetup } from './log-setup.js';

const END = 'the end of a sealed log';

/**
 * Registers the tests of a reader: the `read`, `firstPosition` and `lastPosition` of a `SourceLog` or a `TopicShard`. Each test needs
 * a new, empty log. One test waits for a read that finds no records; a read may take five times `patienceMs`.
 *
 * @example
 * ```ts
 * testSourceLog(async () => {
 *   const stored: number[] = [];
 *   async function read(after: bigint, maxBytes: number) {
 *     const records = stored.filter((id) => id > after).slice(0, Math.ceil(maxBytes / 8));
 *     return { records, bytes: 8 * records.length };
 *   }
 *   const log = { source: 'numbers', cursor: { startAfter: -1 }, read };
 *   return { log, positionOf: (id: number) => id, idOf: (id) => id, append: (ids) => stored.push(...ids) };
 * }, it);
 * ```
 */
export function testSourceLog<Item>(setup: () => Promise<SourceLogSetup<Item>>, test: RegisterTest): void {
  const it = logTestsOf(setup, test);

  it('records are read once and in order, and do not change afterwards', async ({ fill, append, idOf }) => {
    const reading = await fill();
    await append(NEXT);
    await reading.expect([...FIRST, ...NEXT], 'later records are not read');
    const again = reading.reads.flatMap(({ records }) => Array.from(records, (record) => idOf(record)));
    const isSame = again.length === reading.ids.length && again.every((id, i) => id === reading.ids[i]);
    check(isSame, 'the records of a read change, or can be iterated only once');
  });

  it('a read can name an earlier or a later position, also within a batch', async ({ fill, from }) => {
    const all = await fill();
    await from(all.at(119)).expect(FIRST.slice(120), 'the reader follows a position of its own');
    const rule = 'a read after a position within a batch does not begin with the next record of that batch';
    for (const id of [130, 7, 248]) {
      const rest = await from(all.at(id)).expect(FIRST.slice(id + 1), rule);
      checkEqual(rest.at(249), all.at(249), 'the position of a record changes');
    }
    await from(-1n).expect(FIRST, 'the reader does not return to the start');
  });

  it('a read whose result was discarded can be repeated', async ({ fill, from, append }) => {
    const { position } = await fill();
    // The first read may be waiting when the records arrive.
    await Promise.all([from(position).next(), append(NEXT)]);
    for (const _ of [1, 2]) await from(position).expect(NEXT, 'the records of a discarded read are lost');
  });

  it('a read at the end of an open log is empty, and misses no later record', async ({ fill, append }) => {
    const reading = await fill();
    const { length } = reading.reads;
    await reading.until(() => reading.reads.length > length, 'a read at the end fails');
    await reading.expect(FIRST, 'an idle log does not return an empty list');
    await append(NEXT);
    await reading.expect([...FIRST, ...NEXT], 'an empty read passes positions that later records get');
  });

  it('another process reads the same positions at the same time', async ({ fill, from, reopen }) => {
    const other = await needed(reopen, 'reopen')();
    const all = await fill();
    const rule = 'two readers of one log disturb each other, or a new one ignores the position';
    const [rest] = await Promise.all([
      from(all.at(130), other).expect(FIRST.slice(131), rule),
      from(-1n).expect(FIRST, rule),
    ]);
    checkEqual(rest.at(249), all.at(249), 'the position of a record differs between processes');
  });

  it('two shards that are read at the same time each get their own records', async ({ fill, from, ...made }) => {
    const sibling = needed(made.sibling, 'sibling', 'reads of two shards at once');
    const rule = 'the reads of two shards disturb each other';
    const others = idsFrom(1_000, 250);
    await sibling.append(others);
    const all = await fill();
    const [, theirs] = await Promise.all([
      from(all.at(7)).expect(FIRST.slice(8), rule),
      from(-1n, sibling.log).expect(others, rule),
    ]);
    const busy = async () => {
      await from(all.at(130)).expect(FIRST.slice(131), rule);
      await sibling.append(NEXT);
    };
    await Promise.all([theirs.next(), busy()]);
    await theirs.expect([...others, ...NEXT], rule);
  });

  it('`upTo` passes skipped entries, in the middle and at the end', async ({ log, from, append, ...made }) => {
    const appendSkipped = needed(made.appendSkipped, 'appendSkipped', 'skipped entries');
    await append(FIRST);
    await appendSkipped(BEYOND_A_PAGE);
    await append(NEXT);
    await appendSkipped(3);
    const rule = 'a read that leaves entries out does not give `upTo`';
    const reading = await from(-1n).expect([...FIRST, ...NEXT], rule);
    const last = reading.positions.at(-1) as bigint;
    await reading.until(() => reading.position > last, rule);
    await checkLast(reading, log, await made.reopen?.());
    await append([300]);
    await reading.expect([...FIRST, ...NEXT, 300], '`upTo` passes a record');
  });

  it('a read says `trimmed` if it would miss a deleted record, and only then', async ({ fill, from, ...made }) => {
    const trim = needed(made.trim, 'trim');
    const all = await fill();
    const checkTrimmed = (after: bigint, ids: readonly number[]): Promise<void> =>
      from(after).expectUnlessTrimmed(ids, 'a read passes deleted records without `trimmed`');
    const rule = 'a log that is trimmed exactly up to the position cannot be read';
    await trim(all.at(149));
    await checkTrimmed(-1n, FIRST);
    await checkTrimmed(all.at(148), FIRST.slice(149));
    await from(all.at(149)).expect(FIRST.slice(150), rule);
    await trim(all.position);
    await checkTrimmed(all.at(248), [249]);
    await checkLast(all, made.log, await made.reopen?.());
    await made.append(NEXT);
    await all.expect([...FIRST, ...NEXT], rule);
  });

  it('a new source that begins at `firstPosition` gets all that the log has', async ({ log, from, ...made }) => {
    const firstPosition = log.firstPosition?.bind(log) ?? skip('the log has no `firstPosition`');
    const begin = async () => {
      const first = checkedPosition('firstPosition', await firstPosition());
      check(first >= 0n, `firstPosition gives ${first}: must be 0 or more, also for an empty log`);
      return from(first - 1n);
    };
    const rule = 'firstPosition is not that of the earliest record, or of the next one in an empty log';
    const early = await begin();
    await made.append(FIRST);
    await early.expect(FIRST, rule);
    await (await begin()).expect(FIRST, rule);
    const trim = needed(made.trim, 'trim');
    await trim(early.at(149));
    await (await begin()).expect(FIRST.slice(150), rule);
    await trim(early.position);
    const late = await begin();
    await made.append(NEXT);
    await late.expect(NEXT, rule);
  });

  it('`lastPosition` is the last position that a read reaches', async ({ log, from, append, reopen }) => {
    if (log.lastPosition === undefined) skip('the log has no `lastPosition`, so a stall goes unnoticed');
    const reading = from(-1n);
    await checkLast(reading, log);
    for (const ids of [FIRST, NEXT]) {
      await append(ids);
      await reading.expect([...reading.ids, ...ids], 'the log is not read whole and in order');
      await checkLast(reading, log, await reopen?.());
    }
    // The loop asks for both ends while a read is under way, and also when it has gone back to an earlier position.
    const again = from(reading.at(7), log, 1);
    const [, last] = await Promise.all([again.next(), log.lastPosition(), log.firstPosition?.()]);
    check(last >= reading.at(259), 'lastPosition follows the reader, and not the log');
    const rule = 'a question for an end of the log moves the reader';
    await from(again.position).expect(reading.ids.slice(8 + again.ids.length), rule);
    await again.compare(idsFrom(8, again.ids.length), rule);
  });

  it('a sealed log says `ended` after its last record, each time', async ({ log, fill, from, ...made }) => {
    const seal = needed(made.seal, 'seal', END);
    const all = await fill();
    await seal();
    const rule = 'a log says `ended` before its last record';
    const { position } = await from(-1n).expectEnd(FIRST, rule);
    await from(all.at(244), log, 1).expectEnd(FIRST.slice(245), rule);
    await checkLast(await from(position, await made.reopen?.()).expectEnd([], rule), log);
  });

  it(
    'a read that races with the last append and the seal misses nothing',
    raceEachStep(async ({ from, append, ...made }, racing) => {
      const seal = needed(made.seal, 'seal', END);
      await append([0]);
      const reading = from(-1n);
      const finish = async () => {
        await append([1]);
        await seal();
      };
      await racing(() => reading.next(), finish);
      await reading.expectEnd([0, 1], 'the reader looks at the seal after it has read the records');
    }),
  );

  it(
    'a failed read loses no record',
    failEachStep(async ({ from, append }, failing) => {
      await append(NEXT);
      const reading = from(-1n);
      await failing(() => reading.next());
      await reading.expect(NEXT, 'a failure is taken for an answer of the log');
    }),
  );

  it('a log that has lost its end says `wentBack`, or never uses a position again', async (made) => {
    const { log, from, append } = made;
    const backUp = needed(made.backUp, 'backUp', 'a log that loses its end');
    await append([0]);
    const restore = await backUp();
    await append(FIRST.slice(1));
    const { position } = await from(-1n).expect(FIRST, 'the log is not read whole and in order');
    await restore();
    // The log grows beyond its old end before the next read, so `lastPosition` shows nothing.
    const later = idsFrom(1_000, 300);
    await append(later);
    const rule = 'new records get positions that were already read, and no read says `wentBack`';
    for (const reader of [log, (await made.reopen?.()) ?? log]) {
      const reading = from(position, reader);
      await reading.reach(later, rule);
      if (reading.stop !== 'wentBack') await reading.expect(later, rule);
    }
  });

  it('a read keeps to about `maxBytes`, but has at least one record', async ({ log, from, append }) => {
    // A reader may return whole batches, so these are small.
    const ids = idsFrom(0, 120);
    for (let start = 0; start < ids.length; start += 15) await append(ids.slice(start, start + 15));
    const { reads } = await from(-1n).expect(ids, 'the log is not read whole and in order');
    await from(-1n, log, 1).expect(ids, 'a record that is larger than maxBytes is not read');
    const maxBytes = Math.ceil(reads.reduce((sum, { bytes }) => sum + bytes, 0) / 8);
    const limited = await from(-1n, log, maxBytes).expect(ids, 'a read that is cut at maxBytes loses records');
    const most = Math.max(...limited.reads.map(({ count }) => count));
    if (most <= ids.length / 2) return;
    if (log.saveCursor !== undefined && log.read.length < 2) skip('the `read` of a SourceLog has no maxBytes');
    throw new Error(`a read has ${most} records, although maxBytes allows about ${ids.length / 8}`);
  });

  lossTests(it);
}

/** Throws unless `lastPosition` is where the reads end. Call it when `reading` has all records. `other` has not read any. */
async function checkLast<Item>(reading: LogReading<Item>, log: Log<Item>, other = log): Promise<void> {
  const lastOf = async (one: Log<Item>) =>
    checkedPosition('lastPosition', await (one.lastPosition?.() ?? reading.position));
  const isReached = async () => reading.position >= (await lastOf(log));
  const rule = 'lastPosition is after the last position that a read can reach, so the log seems stalled';
  await reading.until(isReached, rule);
  check(reading.stop === undefined || (await isReached()), rule);
  for (const one of [log, other]) {
    const last = await lastOf(one);
    check(last >= reading.position, `lastPosition is ${last}, although a read has reached ${reading.position}`);
  }
}
