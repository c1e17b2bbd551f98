/** Tests which facts the first search of a segment collects, on two topics in memory. Segment 1 is a child of segment 0. */
import { createLayout, type StoredEntry } from 'isthmus';
import { MemoryTopic } from 'isthmus/adapters/memory';
import { parseEntry, restamp, type Segment, splitSegment } from 'isthmus/core';
import { expect, it, vi } from 'vitest';
import { encodeMessage } from '../../../../src/modules/entry/index.js';
import { type CursorRecord, sessionRecord } from '../../../../src/supervisor/core/replication/index.js';
import { CopyFreeParts } from '../../../../src/supervisor/runtime/recovery/copy-free-parts.js';
import { FirstSearch } from '../../../../src/supervisor/runtime/recovery/first-search.js';
import { withCapabilities } from '../../../../src/supervisor/runtime/source.js';

const READER = { signal: new AbortController().signal, onProgress: () => undefined };
const PROOF = new Map<number, CursorRecord>([[0, { ...sessionRecord(1), createdAtMs: 1, firstStart: 'wentFurther' }]]);
const OUTER = { producerName: 'p', sequenceId: 0n, publishTimeMs: 3 };

interface Setup {
  /** The cursors in the memory of the process. */
  readonly known?: typeof PROOF;
  readonly stored?: typeof PROOF;
  readonly hasCopy?: boolean;
  readonly record?: Partial<CursorRecord>;
}

function searchOf({ known = new Map(), stored = known, hasCopy = false, record }: Setup) {
  const layout = createLayout({ segments: 1, nowMs: 1 });
  const a = new MemoryTopic({ cluster: 'a', layout: splitSegment(layout, 0, { nowMs: 2 }) });
  const b = new MemoryTopic({ cluster: 'b', layout });
  a.append(1, encodeMessage(Buffer.from('x'), { outer: OUTER }));
  const copyOf = ({ bytes, position }: StoredEntry) =>
    restamp(parseEntry(bytes), { replicatedFrom: 'a', sourcePosition: position });
  if (hasCopy) for (const entry of a.entries(1)) b.append(0, copyOf(entry));
  b.change((before) => splitSegment(before, 0, { nowMs: 4 }));
  const remote = b.remote('a', { dedup: 'readBack' });
  const copyFree = new CopyFreeParts(remote, 'a');
  const load = vi.fn(async () => stored);
  const context = {
    source: withCapabilities({ ...a.source('b'), claim: () => Promise.reject(new Error('no claim is expected')) }),
    remote,
    cursors: { ...a.cursors('b'), load },
    records: known,
    copyFree,
    withoutCursor: new Map([[1, 'beforeStart' as const]]),
    sourceLayout: () => a.layout,
  };
  const search = new FirstSearch(context, 1, { ...sessionRecord(2), ...record });
  const target = b.layout.segments.get(0) as Segment;
  return {
    search,
    load,
    surveys: vi.spyOn(copyFree, 'isWholeRemote'),
    proof: () => search.addTo(sessionRecord(2)).firstStart,
    skips: async () => [search.isKnownCopyFree(target), (await search.copiesIn(target, 'end', READER)) === 'nowhere'],
  };
}

it.each<[string, Setup, boolean, boolean]>([
  ['skips its search if its parent has the proof', { known: PROOF }, false, true],
  ['searches if its subscription has passed entries', { known: PROOF }, true, false],
  ['searches if the store has lost the proof that is in memory', { known: PROOF, stored: new Map() }, false, false],
])('a segment %s', async (_, setup, isResent, isSkipped) => {
  const { search, skips } = searchOf({ ...setup, hasCopy: true });
  await search.begin(isResent);
  expect(await skips()).toEqual([isSkipped, isSkipped]);
});

it('a start loads no cursors if those in memory prove nothing', async () => {
  const { search, load } = searchOf({});
  await search.begin(false);
  expect(load).not.toHaveBeenCalled();
});

it.each<[string, Setup, CursorRecord['firstStart']]>([
  ['proves that an empty remote has no copy', {}, 'foundNoCopy'],
  ['proves nothing if the remote has a copy', { hasCopy: true }, undefined],
  [
    'takes the result of an earlier survey, whose segment has sent since',
    { hasCopy: true, stored: PROOF },
    'foundNoCopy',
  ],
  ['reads nothing at the end of the source', { record: { settled: { ledgerId: 9n, entryId: 0n } } }, undefined],
])('a survey %s', async (_, setup, expected) => {
  const { search, proof } = searchOf(setup);
  await search.survey(READER);
  expect([proof(), search.survey(READER)]).toEqual([expected, undefined]);
});

it('lanes that open together wait for one survey, which proves nothing until it ends', async () => {
  const { search, surveys, proof } = searchOf({});
  void search.survey(READER);
  const second = search.survey(READER);
  expect(proof()).toBeUndefined();
  await second;
  expect([proof(), surveys.mock.calls.length]).toEqual(['foundNoCopy', 1]);
});

it('a failed survey is retried', async () => {
  const { search, surveys, proof } = searchOf({});
  surveys.mockRejectedValueOnce(new Error('down'));
  await expect(search.survey(READER)).rejects.toThrow('down');
  await search.survey(READER);
  expect(proof()).toBe('foundNoCopy');
});
