/** A forwarder confirms no batch whose records it drops, and tells of a store that has lost confirmed batches. */
import { admitOffer, createForwarder, type Destination, type SourceWindow } from 'isthmus/forwarding';
import { describe, expect, it } from 'vitest';
import { type Order, OrderStore } from '../../support/forwarding-store.js';

const ordersOf = (count: number, prefix = 'sale', firstId = 0): Order[] =>
  Array.from({ length: count }, (_, i) => ({ key: `${prefix} ${i}`, id: firstId + i }));
const countIn = ({ shards }: OrderStore): number => shards.flatMap(({ batches }) => batches.flat()).length;

/** Each call has a new forwarder, as after a restart. */
async function send(store: Destination<Order>, records: readonly Order[], position = 7, source = 'till') {
  return (await createForwarder(store)({ source, position, records })).type;
}

describe.each([
  ['one segment', []],
  ['two segments', [0x8000]],
  ['three partitions', 3],
])('a store with %s', (_, cut) => {
  it('refuses a batch that has grown after a lost response, and takes its new records as the next batch', async () => {
    const [store, queue] = [new OrderStore(cut), ordersOf(150)];
    expect([await send(store, queue.slice(0, 100)), await send(store, queue)]).toEqual(['stored', 'conflict']);
    expect([await send(store, queue), countIn(store)]).toEqual(['conflict', 100]);
    expect([await send(store, queue.slice(0, 100)), await send(store, queue.slice(100), 8)]).toEqual([
      'stored',
      'stored',
    ]);
    expect(countIn(store)).toBe(150);
  });

  it('refuses a job that sends position 0 in each run, until each run has its own source', async () => {
    const store = new OrderStore(cut);
    const results: string[] = [];
    for (const day of [0, 1, 2, 3, 4]) results.push(await send(store, ordersOf(100, `day ${day}`), 0));
    expect(results).toEqual(['stored', 'conflict', 'conflict', 'conflict', 'conflict']);
    for (const day of [1, 2, 3, 4]) await send(store, ordersOf(100, `day ${day}`), 0, `run ${day}`);
    expect(countIn(store)).toBe(500);
  });

  it('takes a retry with other values, or in another order', async () => {
    const store = new OrderStore(cut);
    for (const records of [ordersOf(100), ordersOf(100, 'sale', 500), ordersOf(100).reverse()])
      expect(await send(store, records)).toBe('stored');
    expect(countIn(store)).toBe(100);
  });
});

it('a merged segment remembers both batches that its parents have stored under one position', async () => {
  const store = new OrderStore([0x8000]);
  const halves = [0, 1].map((half) => ordersOf(100).filter((order) => store.hashOf(order) >> 15 === half));
  for (const records of halves) expect(await send(store, records)).toBe('stored');
  store.change([]);
  for (const records of halves) expect(await send(store, records)).toBe('conflict');
});

it('a batch whose keys stay unopened is compared by its number of records, also after a split', async () => {
  const store = new OrderStore([]);
  const batch = { source: 'till', position: 0, sourceRange: { start: 0, end: 0xffff } };
  const push = async (count: number) => (await createForwarder(store)({ ...batch, records: ordersOf(count) })).type;
  expect([await push(20), await push(21)]).toEqual(['stored', 'conflict']);
  store.change([0x8000]);
  expect([await push(20), await push(21), countIn(store)]).toEqual(['stored', 'conflict', 20]);
});

it('a single segment takes records for which hashOf throws', async () => {
  const store = new OrderStore([]);
  const destination: Destination<Order> = {
    hashOf: () => expect.unreachable(),
    layout: () => store.layout(),
    store: (offer) => store.store(offer),
  };
  expect([await send(destination, ordersOf(2)), await send(destination, ordersOf(3))]).toEqual(['stored', 'conflict']);
});

describe('a forwarder that outlives a restore of its store', () => {
  function stageOf() {
    const tables: { records: number[]; window: SourceWindow | undefined } = { records: [], window: undefined };
    const host = { hashOf: () => 0, nowMs: 0 };
    const forward = createForwarder<number>({
      ...host,
      layout: async () => ({ partitions: 1 }),
      async store(offer) {
        const { records = [], window, answer } = admitOffer(offer, tables.window, host);
        Object.assign(tables, { records: [...tables.records, ...records], window });
        return answer;
      },
    });
    return { tables, push: (position: number) => forward({ source: 'till', position, records: [position] }) };
  }

  it.each([
    ['sends its lost batches again', [1, 2, 3]],
    ['only retries', [3]],
  ])('reports the loss once, and goes on with a client that %s', async (_, positions) => {
    const { tables, push } = stageOf();
    await push(0);
    const backup = { ...tables };
    for (const position of [1, 2]) await push(position);
    Object.assign(tables, backup);
    expect(await push(3)).toMatchObject({
      type: 'interrupted',
      cause: { code: 'invalidState', message: expect.stringContaining('lost the confirmed batch 2 of "till"') },
    });
    for (const position of positions) expect(await push(position)).toEqual({ type: 'stored' });
    expect(tables.records).toEqual([0, ...positions]);
  });

  /** Even records go to segment 0, and odd records to segment 1. */
  function twoSegments() {
    const host = { hashOf: (record: number) => record % 2, nowMs: 0 };
    const tables = { records: [] as number[], windows: new Map<string, SourceWindow>() };
    const forward = createForwarder<number>({
      ...host,
      layout: async () => ({ partitions: 2 }),
      async store(offer) {
        const key = `${offer.segmentId} ${offer.source}`;
        const { records = [], window, answer } = admitOffer(offer, tables.windows.get(key), host);
        tables.records.push(...records);
        tables.windows.set(key, window);
        return answer;
      },
    });
    const push = (position: number, records: number[], source = 'till') => forward({ source, position, records });
    return { tables, push };
  }

  it('reports the loss, although a later segment answers with a conflict', async () => {
    const { tables, push } = twoSegments();
    await push(0, [0]);
    const backup = [...tables.windows];
    await push(1, [2]);
    await push(2, [1]);
    for (const [key, window] of backup) tables.windows.set(key, window);
    expect([(await push(2, [4, 5])).type, (await push(2, [4, 5])).type]).toEqual(['interrupted', 'conflict']);
  });

  it('remembers a client while 24,999 other clients send', async () => {
    const { tables, push } = twoSegments();
    await push(0, [0]);
    const backup = structuredClone(tables);
    await push(1, [2]);
    for (let client = 1; client < 25_000; client++) await push(0, [0], `client ${client}`);
    Object.assign(tables, backup);
    expect(await push(2, [4])).toMatchObject({ type: 'interrupted' });
  });

  it('names the way to the records that another segment drops in the replay', async () => {
    const { tables, push } = twoSegments();
    await push(0, [0]);
    const backup = structuredClone(tables);
    await push(1, [2, 3]);
    Object.assign(tables, backup);
    const message = expect.stringMatching(/`overtaken`.* under a new source/);
    expect(await push(2, [4, 5])).toMatchObject({ type: 'interrupted', cause: { message } });
    expect([await push(1, [2, 3]), await push(2, [4, 5])]).toEqual([{ type: 'overtaken' }, { type: 'stored' }]);
    const missing = [2, 3].filter((record) => !tables.records.includes(record));
    await push(0, missing, 'repair');
    expect([missing, tables.records.toSorted()]).toEqual([[3], [0, 2, 3, 4, 5]]);
  });

  it('takes a forgotten source for no loss', async () => {
    const { tables, push } = stageOf();
    await push(0);
    tables.window = undefined;
    expect(await push(1)).toEqual({ type: 'stored' });
  });
});
