/** The laws of forwarding, and what they leave open: refusals, limits and the stored form of a window. */
import * as forwarding from 'isthmus/forwarding';
import { testForwarding } from 'isthmus/testing';
import { describe, expect, it, vi } from 'vitest';
import { type Order, OrderStore } from '../../support/forwarding-store.js';

const { admitOffer, createForwarder, inheritWindows } = forwarding;
const [ALL, LOWER, UPPER] = [
  { start: 0, end: 0xffff },
  { start: 0, end: 0x7fff },
  { start: 0x8000, end: 0xffff },
];
const ordersFrom = (first: number, count = 20) =>
  Array.from({ length: count }, (_, i) => ({ key: `k${i}`, id: first + i }));
const idsOf = ({ shards }: OrderStore) =>
  shards.flatMap(({ batches }) => batches.flat().map(({ id }) => id)).sort((a, b) => a - b);
const batch = { source: 'a', position: 0, records: ordersFrom(0) };
const IDS = batch.records.map(({ id }) => id);

describe('the laws', () => testForwarding(forwarding, it));

describe('a forwarder', () => {
  it('stores the list as it was at the call', async () => {
    const [store, records] = [new OrderStore([0x8000]), ordersFrom(0)];
    const result = createForwarder(store)({ ...batch, records });
    records.length = 0;
    expect([await result, idsOf(store)]).toEqual([{ type: 'stored' }, IDS]);
  });

  it('passes on an encoded batch that fits, and decodes one that does not', async () => {
    let decoded = 0;
    const encoded = {
      *[Symbol.iterator]() {
        decoded++;
        yield* [1, 0xffff];
      },
    };
    const stored: unknown[] = [];
    const hashOf = (hash: number) => hash;
    const to = (...ranges: forwarding.HashRange[]) =>
      createForwarder<number, typeof encoded>({
        hashOf,
        layout: async () => ranges.map((range, segmentId) => ({ segmentId, range })),
        store: async (offer) => {
          stored.push(admitOffer(offer, undefined, { hashOf, nowMs: 0 }).records);
          return 'stored';
        },
      });
    await to(ALL)({ ...batch, records: encoded });
    expect([stored.pop() === encoded, decoded]).toEqual([true, 0]);
    await to(LOWER, UPPER)({ ...batch, records: encoded });
    expect([stored, decoded]).toEqual([[[1], [0xffff]], 1]);
  });

  it('reads the layout once, and repeats only the offer that has failed, three times in all', async () => {
    const [store, calls, cause] = [new OrderStore([0x8000]), [] as unknown[], new Error('down')];
    const forward = createForwarder<Order>({
      hashOf: store.hashOf,
      layout: () => store.layout().finally(() => calls.push('layout')),
      store: (offer) => {
        calls.push(offer.segmentId);
        if (offer.segmentId === 1 && offer.position === 2) throw cause;
        return store.store(offer);
      },
    });
    for (const position of [0, 1]) await forward({ ...batch, position });
    expect(calls.splice(0).sort()).toEqual([0, 0, 1, 1, 'layout']);
    expect(await forward({ ...batch, position: 2 })).toEqual({ type: 'interrupted', cause });
    expect(calls.sort()).toEqual([0, 1, 1, 1, 'layout', 'layout']);
  });

  it.each([
    ['a layout that cannot be read', { layout: () => Promise.reject(new Error('down')) }, 'down'],
    ['a seal without a new layout', { store: async () => 'sealed' as const }, 'segment 0 is sealed'],
  ])('reports %s as interrupted', async (_, broken, message) => {
    const to = { hashOf: () => 0, layout: async () => ({ partitions: 1 }), store: async () => 'stored' as const };
    expect(await createForwarder<Order>({ ...to, ...broken })(batch)).toEqual({
      type: 'interrupted',
      cause: new Error(message),
    });
  });

  it('does not let a batch overtake one of its source that is under way', async () => {
    const store = new OrderStore([0x8000]);
    const forward = createForwarder(store);
    const next = { ...batch, position: 1, records: ordersFrom(20) };
    const results = await Promise.all([batch, batch, next, { ...next, source: 'b', records: [] }].map(forward));
    expect(results.map(({ type }) => type)).toEqual(['stored', 'stored', 'interrupted', 'stored']);
    expect([idsOf(store), await forward(next)]).toEqual([IDS, { type: 'stored' }]);
  });

  it.each<[object, RegExp]>([
    [{ source: '' }, /source is "": must be a text of 1..256/],
    [{ source: 'x'.repeat(257) }, /1..256 characters/],
    [{ source: '\ud800' }, /lone surrogate/],
    [{ position: 1n }, /position is "1n": must be a safe integer/],
    [{ position: -1 }, /position is -1/],
    [{ records: 'text' }, /records is of the type string: must be a list/],
    [{ records: ordersFrom(0).values() }, /iterated more than once/],
    [{ sourceRange: { start: 2, end: 1 } }, /sourceRange/],
    [{ sourceRange: { start: 0x7fff, end: 0x8000 } }, /has a record at \d+: must be in its sourceRange 32767..32768/],
  ])('refuses a batch with %o before it stores anything', async (wrong, message) => {
    const store = new OrderStore([0x8000]);
    await expect(createForwarder(store)({ ...batch, ...wrong })).rejects.toThrow(message);
    expect(idsOf(store)).toEqual([]);
  });

  const segments = (...ranges: forwarding.HashRange[]) => ranges.map((range, segmentId) => ({ segmentId, range }));
  it.each<[string, object, RegExp]>([
    ['no store', { store: undefined }, /destination.store is undefined: must be a function/],
    ['a gap', { layout: async () => segments(LOWER) }, /cover 0..65535 exactly once/],
    ['an overlap', { layout: async () => segments(ALL, UPPER) }, /cover 0..65535 exactly once/],
    ['one id twice', { layout: async () => [...segments(LOWER), ...segments(UPPER)] }, /an id of its own/],
    ['no partition', { layout: async () => ({ partitions: 0 }) }, /partitions is 0/],
    ['no layout', { layout: async () => 3 }, /the layout is 3/],
    ['a hash of 32 bits', { hashOf: () => 0x10000 }, /result of hashOf is 65536/],
    ['a negative hash', { hashOf: () => -1, layout: async () => ({ partitions: 2 }) }, /result of hashOf is -1/],
    ['a store without an answer', { store: async () => undefined }, /result of destination.store is undefined/],
  ])('refuses a destination with %s', async (_, wrong, message) => {
    const to = { hashOf: () => 0, layout: async () => segments(LOWER, UPPER), store: async () => 'stored' as const };
    await expect(async () => createForwarder<Order>({ ...to, ...wrong })(batch)).rejects.toThrow(message);
  });

  it('copies a partition verbatim among equally many, and refuses one that does not exist', async () => {
    const store = new OrderStore(3);
    const equal = { ...batch, sourcePartitions: 3 };
    await createForwarder(store)({ ...equal, sourceRange: { start: 2, end: 2 } });
    expect(store.shards.map(({ batches }) => batches.length)).toEqual([0, 0, 1]);
    await expect(createForwarder(store)({ ...equal, sourceRange: ALL })).rejects.toThrow(/sourcePartitions is 3/);
  });

  it.each([
    { from: 3, to: 5, isGiven: false },
    { from: 3, to: 5, isGiven: true },
    { from: 5, to: 3, isGiven: false },
    { from: 3, to: [0x8000], isGiven: true },
  ])('places each record by its key, from $from partitions to $to', async ({ from, to, isGiven }) => {
    const store = new OrderStore(to);
    const all = ordersFrom(0, 300);
    for (let turn = 0; turn < 2 * from; turn++) {
      const at = turn % from;
      const records = all.filter((order) => store.hashOf(order) % from === at);
      const origin = {
        source: `p${at}`,
        sourceRange: { start: at, end: at },
        sourcePartitions: isGiven ? from : undefined,
      };
      await createForwarder(store)({ ...origin, position: 0, records });
    }
    expect(idsOf(store)).toEqual(all.map(({ id }) => id));
    for (const { range, batches } of store.shards) {
      const places = batches.flat().map((order) => store.hashOf(order) % (typeof to === 'number' ? to : Infinity));
      expect(places.filter((place) => place < range.start || place > range.end)).toEqual([]);
    }
  });

  it('passes on an encoded partition whose keys all stay in it, also without sourcePartitions', async () => {
    const records = new Set([2, 5, undefined]);
    const store = vi.fn(async (_: { records: unknown }) => 'stored' as const);
    const forward = createForwarder<number | undefined, typeof records>({
      hashOf: (hash) => hash,
      layout: async () => ({ partitions: 3 }),
      store,
    });
    await forward({ ...batch, records, sourceRange: { start: 2, end: 2 } });
    expect(store.mock.calls.map(([offer]) => offer.records === records)).toEqual([true]);
  });

  it('reads the layout once for all clients, and serves healthy segments while it cannot be read', async () => {
    const store = new OrderStore([0x8000]);
    const layout = vi.spyOn(store, 'layout');
    const forward = createForwarder(store);
    const pushAll = async (position: number) => {
      const results = await Promise.all(
        Array.from({ length: 100 }, (_, i) => forward({ ...batch, source: `c${i}`, position })),
      );
      expect(results.filter(({ type }) => type !== 'stored')).toEqual([]);
    };
    await pushAll(0);
    store.change([0x4000, 0x8000]);
    await pushAll(1);
    expect(layout).toHaveBeenCalledTimes(2);
    layout.mockRejectedValue(new Error('throttled'));
    vi.spyOn(store, 'store').mockRejectedValueOnce(new Error('timeout'));
    for (const position of [2, 3]) await pushAll(position);
    expect(layout).toHaveBeenCalledTimes(3);
  });
});

it.each([null, undefined, 7])('hashKey refuses %s with the IsthmusError of the entry point', (key) => {
  expect(() => forwarding.hashKey(key as never)).toThrow(forwarding.IsthmusError);
});

describe('a window', () => {
  const host = { hashOf: (hash: number) => hash, nowMs: 5 };
  const offer = { source: 'a', position: 7, segmentId: 0, range: ALL, records: [1, 0x8000] };
  const windowOf = (floors: string) => ({ source: 'a', floors, seenAtMs: 9 });

  it('keeps its stored form, and its time when a clock goes back', () => {
    expect(admitOffer(offer, windowOf('[1,[0,32767,8],[32768,65535,6]]'), host)).toEqual({
      records: [0x8000],
      window: windowOf('[1,[0,32767,8],[0,65535,7]]'),
      answer: 'overtaken',
    });
  });

  it('that is null counts as missing', () => {
    expect(admitOffer(offer, null, host)).toEqual(admitOffer(offer, undefined, host));
  });

  it('does not grow when the segments of an idle source are split and merged', () => {
    let windows = [admitOffer(offer, undefined, host).window];
    for (let at = 1; at < 200; at++) {
      const halves = [
        { start: 0, end: at - 1 },
        { start: at, end: 0xffff },
      ];
      windows = inheritWindows(
        halves.flatMap((range) => inheritWindows(windows, range)),
        ALL,
      );
    }
    expect(windows).toEqual([{ source: 'a', floors: '[1,[0,65535,7]]', seenAtMs: 5 }]);
  });

  it('hides no new record after partitions were added', () => {
    const first = { ...offer, range: { start: 0, end: 0 } };
    const { window } = admitOffer({ ...first, partitions: 2, records: [0, 6] }, undefined, host);
    expect(admitOffer({ ...first, partitions: 3, records: [0, 3, 6] }, window, host).records).toEqual([3]);
    expect(() => inheritWindows([window], ALL)).toThrow(/fixed partition/);
  });

  it.each<[object, RegExp]>([
    [{ source: 'b' }, /must be that of the source "a"/],
    [{ floors: '[4]' }, /A later version of isthmus wrote it/],
    [{ seenAtMs: '9' }, /seenAtMs of a window is "9"/],
    ...[
      '',
      '{}',
      '[1]',
      '[1,[0,1]]',
      '[1,[5,4,0]]',
      '[1,[0,1,"2"]]',
      '[1,[0,0,1,0]]',
      '[2,[0,1,2]]',
      '[2,[0,1,"02"]]',
    ].map((floors): [object, RegExp] => [{ floors }, /as admitOffer has returned it/]),
  ])('with %o is refused', (wrong, message) => {
    expect(() => admitOffer(offer, { ...windowOf('[1,[0,1,2]]'), ...wrong }, host)).toThrow(message);
  });

  it('is kept for each of 10,000 sources through a split', async () => {
    const store = new OrderStore([]);
    const forward = createForwarder(store);
    for (const boundaries of [[], [0x8000]]) {
      store.change(boundaries);
      for (let id = 0; id < 10_000; id++)
        await forward({ source: `c${id}`, position: 0, records: [{ key: `${id}`, id }] });
    }
    expect(idsOf(store)).toHaveLength(10_000);
  });
});
