/** The tests of records that a reader can miss without an error: beyond a page, deleted ahead of it, or committed late. */
import { checkEqual, needed, pause, watched } from '../suite/index.js';
import { checkedPosition } from './log-reading.js';
import { BEYOND_A_PAGE, FIRST, idsFrom, type LogTest, type LogTests, NEXT } from './log-setup.js';
import { allowedRecords } from './sizes.js';

/** So large that the server's page ends a read, and not `maxBytes`. */
const LARGE_READ_BYTES = 16 * 2 ** 20;
/** A client that fetches ahead stops after a few fetches. The pause lets it fetch each batch alone. */
const UNREAD = { batches: 8, records: 10, pauseMs: 25 };

const SKIPS_DELETED = 'a running reader passes deleted records without `trimmed`: check each read, not only a seek';
const COMMITS_LATE =
  'a record that commits late appears before a position that was already read: positions must rise in commit order';

export function lossTests<Item>(it: LogTests<Item>): void {
  it('a log of 1,100 records is read beyond the page of its server', (made) => checkPages(made, BEYOND_A_PAGE));

  it('a log of `maxRecords` records is read beyond the page of its server', (made) =>
    checkPages(made, allowedRecords(made.maxRecords, 'pages of more than 1,000 records')));

  it('a reader in a backlog does not skip records that are deleted ahead of it', async (made) => {
    const trim = needed(made.trim, 'trim');
    const all = await made.fill();
    const reading = made.from(all.at(114), made.log, 1);
    await reading.reach([115], 'the reader follows a position of its own');
    await trim(all.at(244));
    await made.append(NEXT);
    const rest = [...FIRST, ...NEXT].slice(115 + reading.ids.length);
    await made.from(reading.position).expectUnlessTrimmed(rest, SKIPS_DELETED);
  });

  it('a paused reader does not skip records that are appended and deleted meanwhile', async (made) => {
    const trim = needed(made.trim, 'trim');
    const reading = await made.fill();
    const ids = [...FIRST];
    async function appendBatch(): Promise<void> {
      const batch = idsFrom(ids.length, UNREAD.records);
      ids.push(...batch);
      await made.append(batch);
    }
    for (let i = 0; i < UNREAD.batches; i++) {
      await appendBatch();
      await pause(UNREAD.pauseMs);
    }
    await trim(await endOf(made, ids));
    await appendBatch();
    await reading.expectUnlessTrimmed(ids, SKIPS_DELETED);
  });

  it('a record is read although its transaction commits after a later one', async (made) => {
    const { from, append, patienceMs = 2_000 } = made;
    const beginAppend = needed(made.beginAppend, 'beginAppend', 'transactions that commit out of order');
    await append([0]);
    const reading = await from(-1n).expect([0], 'the log is not read whole and in order');
    const commit = await beginAppend([1]);
    let isCommitted = false;
    async function readLaterRecord(): Promise<void> {
      while (!isCommitted && reading.stop === undefined && !reading.ids.includes(2)) {
        await reading.next();
        await pause(10);
      }
    }
    // A correct log may block the later append or its read until the commit, so both waits have a limit.
    const appending = watched(Promise.resolve().then(() => append([2]))).promise;
    const overtaking = watched(readLaterRecord()).promise;
    try {
      for (const call of [appending, overtaking]) await Promise.race([call, pause(patienceMs / 4)]);
    } finally {
      isCommitted = true;
      await commit();
    }
    await Promise.all([appending, overtaking]);
    await append([3]);
    await reading.reach([0, 1, 2, 3], COMMITS_LATE);
    checkEqual(reading.ids.toSorted(), [0, 1, 2, 3], `${COMMITS_LATE}; the ids of the records`);
  });
}

async function checkPages<Item>({ log, from, append, seal }: LogTest<Item>, count: number): Promise<void> {
  const ids = idsFrom(0, count);
  for (let start = 0; start < count; start += FIRST.length) await append(ids.slice(start, start + FIRST.length));
  await from(-1n, log, LARGE_READ_BYTES).expect(ids, 'the records after a page of the server are not read');
  if (seal === undefined) return;
  await seal();
  await from(-1n, log, LARGE_READ_BYTES).expectEnd(ids, 'a sealed log says `ended` before the last page of the server');
}

/** Finds the last position of a log with these records. A read of `log` would move the reader under test. */
async function endOf<Item>({ log, from, reopen }: LogTest<Item>, ids: readonly number[]): Promise<bigint> {
  if (log.lastPosition !== undefined) return checkedPosition('lastPosition', await log.lastPosition());
  const other = await needed(reopen, 'reopen', 'records that are deleted ahead of a paused reader')();
  return (await from(-1n, other).expect(ids, 'another process does not read the whole log')).position;
}
