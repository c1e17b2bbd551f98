/** The destination gets more partitions while a process with the old number still runs. */
import type { SpanAnswer, SpanOffer } from 'isthmus/forwarding';
import { expect, it, vi } from 'vitest';
import { repairOf } from '../../../src/forwarding/core/starting/mixed-counts.js';
import { runGrowingWorld } from './growing-world.js';
import { EXACT, type Row, shardOf, stageOf } from './stage.js';

/** Two partitions. `delayOf` gives the time that an offer needs to reach its partition. */
function growingStage(shards: number, delayOf: (offer: SpanOffer<Row>) => number = () => 0) {
  const stage = stageOf(shards, 2);
  const { topic, store, time, reports, start, pass } = stage;
  const storeSpans = vi.spyOn(store, 'storeSpans').mockImplementation(async (...given) => {
    await time.wait(Math.max(...given[1].map(delayOf)));
    return store.write(...given);
  });
  topic.produce(100);
  async function continueAsReported() {
    const startOf = (source: string) =>
      reports.findLast((one) => one.source === source && one.code === 'repartitioned')?.after ?? -1;
    topic.produce(100);
    start(() => topic.logs.map((log) => shardOf(log, { cursor: { startAfter: startOf(log.source) } })));
    await pass(5_000);
  }
  /** Lets each opening so far arrive once more, and returns those that change a window. */
  function repeatOpenings() {
    const openings = storeSpans.mock.calls.filter(([, offers]) => offers.some(({ isFirst }) => isFirst));
    return openings.filter((opening) => {
      const { writtenWindows } = store;
      store.write(...opening);
      return store.writtenWindows > writtenWindows;
    });
  }
  return { ...stage, continueAsReported, repeatOpenings };
}

it('a late opening with the old number does not replace windows that have records', async () => {
  const { start, pass, store, faults, reports } = growingStage(1, (offer) =>
    offer.partitions === 2 && offer.isFirst ? 1_000 : 0,
  );
  start();
  await pass(500);
  store.partitions = 3;
  start();
  await pass(15_000);
  expect([faults(), reports]).toEqual([EXACT, []]);
});

it('a process whose windows open after the growth sends nothing with the old number', async () => {
  const { start, pass, store, faults } = growingStage(1, ({ partitions, isFirst, segmentId, records }) => {
    if (partitions === 2) return isFirst ? 1_000 : 0;
    return segmentId < 2 && records.length > 0 ? 1_000 : 0;
  });
  start();
  await pass(500);
  store.partitions = 3;
  start();
  await pass(15_000);
  expect(faults()).toEqual(EXACT);
});

it.each([
  [[0, 1], 1],
  [[1], 1],
  [[0], 2],
])(
  'if records reach the old partitions %j before the new opening, and the source then has %i, the named start is exact and late openings change no window',
  async (overtaken, sourcePartitions) => {
    const stage = growingStage(1, ({ partitions, isFirst, segmentId, records }) => {
      if (partitions === 2) return records.length > 0 ? 1_000 : 0;
      return isFirst && overtaken.includes(segmentId) ? 1_000 : 0;
    });
    const { log, start, pass, store, faults, heard, continueAsReported, repeatOpenings } = stage;
    const first = start();
    await pass(500);
    first.signal.aborted = true;
    // No other shard gets records, because the source itself keeps no order for a key that moves.
    log(0).sourcePartitions = sourcePartitions;
    store.partitions = 3;
    start();
    await pass(5_000);
    expect(heard()).toEqual(['repartitioned s0']);
    await continueAsReported();
    expect(faults()).toEqual(EXACT);
    expect(repeatOpenings()).toEqual([]);
  },
);

it('an opening that has healed a restore changes no window if it arrives again after partitions were added', async () => {
  const { start, pass, store, faults, continueAsReported, repeatOpenings } = growingStage(1);
  const restore = store.backUp();
  const first = start();
  await pass(1_000);
  first.signal.aborted = true;
  restore(0);
  start(undefined, { checkEveryMs: 1_000 });
  await pass(1_000);
  store.partitions = 3;
  await pass(2_000);
  await continueAsReported();
  expect([faults(), repeatOpenings()]).toEqual([EXACT, []]);
});

it('no shard starts again in an added partition when the destination grows to the number of the source', async () => {
  const { start, pass, store, faults, heard, continueAsReported } = growingStage(4);
  start();
  await pass(1_000);
  store.partitions = 4;
  await pass(11_000);
  expect(heard().sort()).toEqual([0, 1, 2, 3].map((index) => `repartitioned s${index}`));
  await continueAsReported();
  expect(faults()).toEqual(EXACT);
});

it('no record is lost or stored twice in 20 random first starts during which partitions are added', async () => {
  for (let seed = 1; seed <= 20; seed++)
    expect(await runGrowingWorld(seed), `seed ${seed}`).toEqual({ lost: 0, doubled: 0 });
});

it('new shards with large batches do not wait for a slow layout one group after another', async () => {
  const { start, pass, store, time, topic } = stageOf(100, 1);
  const layout = vi.spyOn(store, 'layout').mockImplementation(() => time.wait(2_000).then(() => ({ partitions: 1 })));
  for (const log of topic.logs) topic.produce(1, log);
  const shards = topic.logs.map((log) =>
    shardOf(log, {
      read: async (after) => (after < 0n ? { records: log.rows, bytes: 2 ** 22 } : { records: [], bytes: 0 }),
    }),
  );
  start(() => shards);
  await pass(9_000);
  expect(store.data.rows).toHaveLength(100);
  expect(layout.mock.calls.length).toBeLessThanOrEqual(4);
});

it('a call of layout that began before an opening does not confirm it', async () => {
  const { start, pass, store, time } = growingStage(1, ({ isFirst }) => (isFirst ? 1_500 : 0));
  start(undefined, { checkEveryMs: 1_000 });
  await pass(500);
  vi.spyOn(store, 'layout').mockImplementationOnce(() => time.wait(1_000).then(() => ({ partitions: 2 })));
  await pass(700);
  store.partitions = 3;
  await pass(8_000);
  expect(new Set(store.data.rows.map(({ segmentId }) => segmentId))).toEqual(new Set([0, 1, 2]));
});

it('a repair gives the old number back only to windows without records', () => {
  const old = { has: '9', lacks: 'partitions', partitions: 2 } as const;
  expect(repairOf([old, { has: '-1' }, { has: '-1' }], -1n)).toEqual({ type: 'revert', partitions: 2, after: -1n });
  expect(repairOf([old, { has: '4' }, { has: '-1' }], -1n)).toBeUndefined();
});

const ofCount = (partitions: number) => ({ has: '9', lacks: 'partitions', partitions }) as const;

it.each<[string, SpanAnswer[]]>([
  ['a window has a larger number than the present one', [ofCount(3), { has: '-1' }]],
  ['the windows have two other numbers', [ofCount(2), ofCount(1), { has: '-1' }]],
  ['one of two replaced windows has records', [ofCount(3), { has: '-1' }, { has: '4' }, { has: '-1' }]],
  ['no window of the present number is open', [ofCount(2), { ...ofCount(2), has: '5' }, 'unknownSource']],
])('there is no repair if %s', (_, answers) => {
  expect(repairOf(answers, -1n)).toBeUndefined();
});
