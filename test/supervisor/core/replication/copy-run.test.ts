import { expect, it } from 'vitest';
import { CopyRuns, copyRunOf } from '../../../../src/supervisor/core/replication/cursor/copy-run.js';
import { type CursorRecord, formatCursor, parseCursor } from '../../../../src/supervisor/core/replication/index.js';
import { haveAllArrived, type Omission } from '../../../../src/supervisor/core/subscriptions/index.js';

const at = (entryId: number) => ({ ledgerId: 1n, entryId: BigInt(entryId) });
const original = (entryId: number, earliestMs: number) => ({ lowest: at(entryId), earliestMs });
const RUN = { after: at(2), upTo: at(5), ...original(40, 1_000) };
const RECORD: CursorRecord = {
  session: 1,
  drained: false,
  skipped: [],
  checkpoints: new Map(),
  settled: at(5),
  copyRun: RUN,
};

it('a run begins after the last other entry, and has the lowest position and time of its originals', () => {
  const runs = new CopyRuns();
  runs.addCopy(at(1), original(1, 1), 0);
  runs.interrupt(at(2));
  runs.addCopy(at(3), original(41, 3_000), 0);
  runs.addCopy(at(4), original(40, 2_000), 0);
  runs.addCopy(at(5), original(42, 1_000), 0);
  expect(runs.latest).toEqual(RUN);
});

it('an old copy leaves the run within twenty minutes, and the last ten stay', () => {
  const runs = new CopyRuns();
  for (let minute = 0; minute <= 20; minute++) runs.addCopy(at(minute), original(minute, minute), minute * 60_000);
  expect(runs.latest).toEqual({ after: at(9), upTo: at(20), ...original(10, 10) });
});

it('a successor continues a stored run, but not after the cursor was moved', () => {
  const afterOf = (record: CursorRecord) => {
    const runs = new CopyRuns(parseCursor(JSON.parse(JSON.stringify(formatCursor(record)))));
    runs.addCopy(at(9), original(50, 5_000), 0);
    return runs.latest?.after;
  };
  expect([5, 3, 7].map((entryId) => afterOf({ ...RECORD, settled: at(entryId) }))).toEqual([at(2), at(3), at(7)]);
  expect(copyRunOf({ ...RECORD, settled: at(3) })).toBeUndefined();
});

it.each<[string, Omission, boolean]>([
  ['was created before them', { ...at(0), forgotten: { beforeMs: 1_000, isByTimeOnly: true } }, true],
  ['was created after one of them', { ...at(0), forgotten: { beforeMs: 1_001, isByTimeOnly: true } }, false],
  ['has forgotten earlier positions', { ...at(39), forgotten: { beforeMs: 0 } }, true],
  ['has forgotten the position of one', { ...at(40), forgotten: { beforeMs: 0 } }, false],
])('the copies of a run are judged together if their source %s', (_, omission, isProven) => {
  expect(haveAllArrived('east', new Map([['east', [omission]]]), RUN)).toBe(isProven);
});
