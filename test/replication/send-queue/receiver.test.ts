import { createLayout } from 'isthmus';
import { mergeSegments, splitSegment } from 'isthmus/core';
import { admitCopies, type CopyRequest, copiesBySegment, describeSegments, inheritedWindows } from 'isthmus/send-queue';
import { describe, expect, it, vi } from 'vitest';

const ALL = { start: 0, end: 0xffff };
const OPEN = { createdAtMs: 7, isSealed: false };

function copy(index: number, segmentId = 0) {
  const offer = { position: `0:${index}`, previous: index === 0 ? null : `0:${index - 1}`, sourceRange: ALL };
  return { segmentId, createdAtMs: 7, offer, data: `batch ${index}` };
}

function copiesOf(...indexes: number[]) {
  const [copies] = copiesBySegment({ producer: 'east', copies: indexes.map((index) => copy(index)) });
  if (copies === undefined) throw new Error('there are no copies');
  return copies;
}

const snapshotAt = (position: string) => ({ producers: { east: position }, sourceRanges: { east: ALL } });

describe('copiesBySegment', () => {
  it('groups the copies in the order of the ids, and keeps their order within a segment', () => {
    const groups = copiesBySegment({ producer: 'east', copies: [copy(0, 10), copy(0, 9), copy(1, 10)] });
    expect(groups.map(({ segmentId, copies }) => [segmentId, copies.map(({ data }) => data)])).toEqual([
      [9, ['batch 0']],
      [10, ['batch 0', 'batch 1']],
    ]);
  });

  const withLast = (change: object) => ({ producer: 'east', copies: [copy(0), { ...copy(0, 1), ...change }] });
  it.each<[unknown, string]>([
    [null, 'the request is null: must be an object'],
    [[copy(0)], 'must be an object'],
    [{ copies: [] }, 'the producer of the request is undefined: must be a producer key'],
    [{ producer: 'a\0b', copies: [] }, 'without NUL'],
    [{ producer: 'east' }, 'the copies of the request is undefined: must be an array'],
    [{ producer: 'east', copies: [null] }, 'copies[0] is null'],
    [withLast({ segmentId: '1' }), 'copies[1].segmentId is "1"'],
    [withLast({ createdAtMs: '7' }), 'copies[1].createdAtMs is "7"'],
    [withLast({ data: undefined }), 'copies[1].data is undefined: must be a batch'],
    [withLast({ offer: { position: '0:0' } }), 'copies[1]: the offer is {"position":"0:0"}: must have `previous`'],
    [withLast({ offer: { position: 'x', previous: null } }), 'copies[1]: `position` of the offer'],
  ])('refuses the whole request %j', (request, message) => {
    expect(() => copiesBySegment(request as CopyRequest<string>)).toThrow(message);
  });
});

describe('admitCopies', () => {
  it('returns the new batches with the window that includes them, and changes no argument', () => {
    const stored = Object.freeze(snapshotAt('0:0'));
    const copies = copiesOf(0, 1, 2, 4);
    const admission = admitCopies(copies, OPEN, stored);
    expect(admission).toEqual({
      batches: ['batch 1', 'batch 2'],
      snapshot: snapshotAt('0:2'),
      response: { segmentId: 0, answers: ['duplicate', 'stored', 'stored', 'gap'] },
    });
    expect(admitCopies(copies, OPEN, stored), 'the same decision after a lost compare-and-set').toEqual(admission);
  });

  it('has nothing to write for duplicates, and takes null for a missing window', () => {
    expect(admitCopies(copiesOf(0), OPEN, snapshotAt('0:0'))).toMatchObject({ batches: [], snapshot: undefined });
    expect(admitCopies(copiesOf(0), OPEN, null).batches).toEqual(['batch 0']);
  });

  it('keeps the other producer keys of a window that a host stores for a whole segment', () => {
    const { snapshot } = admitCopies(copiesOf(0), OPEN, { producers: { north: '1:1' } });
    expect(snapshot?.producers).toEqual({ north: '1:1', east: '0:0' });
  });

  it.each([
    ['is missing', undefined],
    ['is sealed', { ...OPEN, isSealed: true }],
    ['has another creation time', { ...OPEN, createdAtMs: 8 }],
  ])('stores nothing in a segment that %s', (_, segment) => {
    const response = { segmentId: 0, answers: ['sealed'] };
    expect(admitCopies(copiesOf(0), segment, undefined)).toEqual({ batches: [], snapshot: undefined, response });
  });

  it.each<[string, unknown[], string]>([
    ['a whole request', [{ producer: 'east', copies: [copy(0)] }, OPEN, undefined], 'the result of copiesBySegment'],
    ['a segment of the layout', [copiesOf(0), { createdAtMs: 7, state: 'sealed' }, undefined], 'segment.isSealed'],
    ['a window as text', [copiesOf(0), OPEN, '{"producers":{}}'], 'expected an object with `producers`'],
    ['a window that is still a promise', [copiesOf(0), OPEN, Promise.resolve()], 'expected an object with `producers`'],
  ])('refuses %s', (_, args, message) => {
    expect(() => Reflect.apply(admitCopies, undefined, args)).toThrow(message);
  });
});

describe('describeSegments', () => {
  const layout = createLayout({ boundaries: [0x8000], buckets: 2, nowMs: 7 });

  it('reads only the windows whose keys overlap a source, and returns only that source of each', async () => {
    const asked: number[] = [];
    const request = { cluster: 'west', sources: [{ producer: 'east', range: { start: 0, end: 9 } }] };
    const segments = await describeSegments(request, 'west', layout, async (segmentId) => {
      asked.push(segmentId);
      return { producers: { east: '0:1', north: '0:2' } };
    });
    const window = { segmentId: 0, producer: 'east', snapshot: { producers: { east: '0:1' } } };
    expect(segments).toEqual([
      {
        segmentId: 0,
        createdAtMs: 7,
        range: { start: 0, end: 0x7fff },
        entryBucketSplits: [0x8000],
        windows: [window],
      },
      { segmentId: 1, createdAtMs: 7, range: { start: 0x8000, end: 0xffff }, entryBucketSplits: [0x8000], windows: [] },
    ]);
    expect(asked).toEqual([0]);
  });

  it.each<[unknown, string]>([
    [{ producer: 'east' }, 'the sources of the request is undefined'],
    [{ cluster: 'north', sources: [] }, 'the request is for the cluster "north", and has reached "west"'],
    [{ sources: [null] }, 'sources[0].producer is undefined'],
    [{ sources: [{ producer: 'east', range: { end: 9 } }] }, 'sources[0].range is {"end":9}'],
  ])('rejects the request %j', async (request, message) => {
    await expect(
      describeSegments({ cluster: 'west', ...(request as object) } as never, 'west', layout, () => undefined),
    ).rejects.toThrow(message);
  });
});

describe('inheritedWindows', () => {
  const before = createLayout({ boundaries: [0x8000], buckets: 1, nowMs: 1 });
  const merged = mergeSegments(before, 0, 1, { nowMs: 2 });
  const windows = ['0:5', '0:3'].map((at, segmentId) => ({ segmentId, producer: 'east', snapshot: snapshotAt(at) }));
  const floors = { east: [{ range: { start: 0, end: 0x7fff }, watermark: '0:5' }] };

  it('gives a merged segment the lower watermark, and the rest as a floor', () => {
    expect(inheritedWindows(before, merged, windows)).toEqual([
      { segmentId: 2, producer: 'east', snapshot: { ...snapshotAt('0:3'), floors } },
    ]);
  });

  it('passes the windows through a segment that is created and replaced in one commit', () => {
    const inherited = inheritedWindows(before, splitSegment(merged, 2, { nowMs: 3 }), windows);
    expect(inherited.map(({ segmentId, snapshot }) => `${segmentId} ${snapshot.producers.east}`)).toEqual([
      '2 0:3',
      '3 0:3',
      '4 0:3',
    ]);
  });

  it('refuses a row whose id a database has returned as text', () => {
    const rows = [{ ...windows[0], segmentId: '0' }];
    expect(() => inheritedWindows(before, merged, rows as never)).toThrow('windows[0].segmentId is "0"');
  });
});

describe('the size of a request', () => {
  const layout = createLayout({ segments: 64, nowMs: 7 });
  const sourcesOf = (count: number) => Array(count).fill({ producer: 'east', range: ALL });

  it('a source that is repeated 131,072 times costs one read and one window for each segment', async () => {
    const readWindow = vi.fn(() => snapshotAt('0:0'));
    const response = await describeSegments(
      { cluster: 'west', sources: sourcesOf(2 ** 17) },
      'west',
      layout,
      readWindow,
    );
    expect(readWindow).toHaveBeenCalledTimes(64);
    expect(response.map(({ windows }) => windows.length)).toEqual(Array(64).fill(1));
  });

  it('a source that is named with two ranges gets its windows in both', async () => {
    const sources = [0, 0xffff].map((hash) => ({ producer: 'east', range: { start: hash, end: hash } }));
    const response = await describeSegments({ cluster: 'west', sources }, 'west', layout, () => snapshotAt('0:0'));
    expect(response.flatMap(({ windows }) => windows.map(({ segmentId }) => segmentId))).toEqual([0, 63]);
  });

  it('too many copies are refused before any of them is checked', () => {
    const request = { producer: 'east', copies: Array(2 ** 20 + 1).fill(null) };
    const message = 'the request has 1048577 copies: must have at most 1048576';
    expect(() => copiesBySegment(request)).toThrow(expect.objectContaining({ code: 'tooLarge', message }));
  });

  it('copies for as many segments as a layout can have are accepted, and for one more refused', () => {
    const copies = Array.from({ length: 2 ** 16 + 1 }, (_, segmentId) => copy(0, segmentId));
    expect(copiesBySegment({ producer: 'east', copies: copies.slice(1) })).toHaveLength(2 ** 16);
    expect(() => copiesBySegment({ producer: 'east', copies })).toThrow('the request has 65537 segments');
  });

  it('more sources are refused before any read', async () => {
    const readWindow = vi.fn();
    const response = describeSegments({ cluster: 'west', sources: sourcesOf(2 ** 17 + 1) }, 'west', layout, readWindow);
    const message = 'the request has 131073 sources: must have at most 131072';
    await expect(response).rejects.toMatchObject({ code: 'tooLarge', message });
    expect(readWindow).not.toHaveBeenCalled();
  });
});

describe('the first copy of a segment with ancestors', () => {
  const parent = { producer: 'parent', range: ALL, upTo: '0:5' };
  const requestWith = (ancestors: unknown) => {
    const first = copy(0);
    return { producer: 'east', copies: [{ ...first, offer: { ...first.offer, ancestors } }, copy(1)] };
  };

  it.each([
    ['stored if the window of the ancestor has reached the named copy', { producers: { parent: '0:5' } }, 'stored'],
    ['refused if that window is older', { producers: { parent: '0:4' } }, 'gap'],
    ['refused if that window is missing', undefined, 'gap'],
  ])('is %s', (_, ofParent, answer) => {
    const admissions = copiesBySegment(requestWith([parent])).map((copies) => {
      return admitCopies(copies, OPEN, copies.producer === 'parent' ? ofParent : undefined);
    });
    expect(admissions[0]).toEqual({ batches: [], snapshot: undefined, response: { segmentId: 0, answers: [] } });
    expect(admissions[1]?.response.answers).toEqual([answer, answer]);
  });

  it('is stored by a host that clones the elements, or decides on them in another order', () => {
    const elements = copiesBySegment(requestWith([parent]));
    for (const some of [elements.map((one) => structuredClone(one)), elements.toReversed()]) {
      expect(some.flatMap((copies) => admitCopies(copies, OPEN, undefined).batches)).toEqual(['batch 0', 'batch 1']);
    }
  });

  it.each<[string, unknown]>([
    ['the ancestors of the offer is 7', 7],
    ['the producer of an ancestor is ""', [{ ...parent, producer: '' }]],
    ['the range of an ancestor', [{ ...parent, range: { start: 1, end: 0 } }]],
    ['source position "x"', [{ ...parent, upTo: 'x' }]],
    ['at most 65536 ancestors', Array(65_537).fill(parent)],
  ])('is refused with the whole request: %s', (message, ancestors) => {
    expect(() => copiesBySegment(requestWith(ancestors))).toThrow(message);
  });
});
