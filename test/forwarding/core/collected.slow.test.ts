/** A sum of budgeted bytes cannot see a record that the loop keeps by mistake. The garbage collector can. */
import { forwardLog } from 'isthmus/forwarding';
import { expect, it } from 'vitest';
import { survivors } from '../../support/survivors.js';
import { type Row, stageOf } from './stage.js';

/** An endless log, whose records only the loop refers to. */
function endlessLog(source: string, references: WeakRef<Row>[]) {
  const read = async (after: bigint) => {
    const row = { key: 0, id: 0, position: Number(after) + 1 };
    references.push(new WeakRef(row));
    return { records: [row], bytes: 2_000 };
  };
  return { source, cursor: { startAfter: -1 }, read, saveCursor: () => undefined };
}

it.each(['forwardTopic', 'forwardLog'])(
  '%s keeps no stored record while offers wait for a slow store',
  async (loop) => {
    const { start, pass, store, time, onError } = stageOf(1, 1);
    const references: WeakRef<Row>[] = [];
    const storeSpan = store.storeSpan.bind(store);
    store.storeSpan = (offer) => time.wait(100).then(() => storeSpan(offer));
    store.storeSpans = (...given) => time.wait(100).then(() => store.write(...given));
    const limits = { maxBytesInFlight: 60_000, maxJoinedBytes: 2_500 };
    if (loop === 'forwardTopic') start(() => ['a', 'b', 'c'].map((name) => endlessLog(name, references)), limits);
    else void forwardLog<Row>(endlessLog('a', references), store, { wait: time.wait, onError, ...limits });
    await pass(10_000);
    expect(references.length).toBeGreaterThan(200);
    expect(await survivors(references.slice(0, -60))).toBe(0);
    await pass(100);
  },
);

it.each(['leaves the list', 'stops'])('a shard that %s keeps no record that waits for a hung segment', async (kind) => {
  const { start, pass, store, time } = stageOf(1, 1);
  const references: WeakRef<Row>[] = [];
  store.storeSpans = async (...given) =>
    given[1][0]?.records.length ? new Promise(() => undefined) : store.write(...given);
  const shard = { ...endlessLog('a', references), lastPosition: async () => (time.nowMs === 0 ? 999 : -5) };
  start(() => (kind === 'stops' || time.nowMs === 0 ? [shard] : []), {
    maxBytesInFlight: 60_000,
    maxJoinedBytes: 2_500,
  });
  await pass(12_000);
  expect(references).toHaveLength(30);
  // Eight transactions are under way.
  expect(await survivors(references.slice(8))).toBe(0);
  await pass(100);
});
