import { describe, expect, it } from 'vitest';
import type { ChunkInfo, SourcePosition } from '../../../../src/modules/entry/index.js';
import { DEFAULT_SEGMENT_OPTIONS, newCounters } from '../../../../src/supervisor/core/replication/index.js';
import { Chunking } from '../../../../src/supervisor/core/replication/planning/chunking.js';
import type { EntryRecord, LaneSend } from '../../../../src/supervisor/core/replication/segment/entry-record.js';
import { EntryWindow } from '../../../../src/supervisor/core/replication/segment/entry-window.js';
import { partition } from '../../../support/moves.js';

const at = (entryId: number): SourcePosition => ({ ledgerId: 7n, entryId: BigInt(entryId) });

/**
 * A test harness for `Chunking` that records its calls to the rest of the replicator. Entries are written as text: `m 1/2` is the
 * first of two chunks of message `m`, and `-` is an ordinary entry.
 */
const WAITING = { isPlanned: true, awaitsEntries: true };

class Stage {
  readonly window = new EntryWindow();
  readonly told: string[] = [];
  nowMs = 0;
  readonly chunking: Chunking;

  constructor(options = { chunkExpiryMs: 1_000, maxSpanEntries: 100 }) {
    const { window, told } = this;
    const stage = this;
    this.chunking = new Chunking({
      window,
      options: { codecs: {}, ...DEFAULT_SEGMENT_OPTIONS, ...options },
      get nowMs() {
        return stage.nowMs;
      },
      before: ({ index }) => (index === 0 ? undefined : at(index - 1)),
      settle: (record) => {
        window.settle(record);
        told.push(`settled ${record.index}`);
      },
      needPlan: ({ index }) => told.push(`again ${index}`),
      start: { counters: newCounters(), sourceCluster: 'a', source: partition(3) },
      notice: (notice) => {
        if (notice.type === 'chunksGivenUp') told.push(`gave up ${notice.uuid} from ${notice.position.entryId}`);
      },
    });
  }

  add(words: string): EntryRecord {
    const record = this.window.add(at(this.window.end), new Uint8Array(8));
    this.chunking.track(record, chunkOf(words));
    return record;
  }

  get news(): string[] {
    return this.told.splice(0);
  }

  store(...records: readonly EntryRecord[]): void {
    for (const record of records) {
      this.chunking.sending(record, 3);
      if (record.message !== undefined) this.chunking.stored(record, record.message);
    }
  }
}

/** Parses text such as `m 1/2`: the first of two chunks of message `m`. Returns undefined for `-`, an ordinary entry. */
function chunkOf(words: string): ChunkInfo | undefined {
  const [uuid = '', share] = words.split(' ');
  if (share === undefined) return undefined;
  const [number = 0, numChunks = 0] = share.split('/').map(Number);
  return { uuid, chunkId: number - 1, numChunks, totalSize: 9 };
}

describe('chunked messages (R6 chunks)', () => {
  it('the cursor passes the chunks of a large message only when the remote has stored all of them', () => {
    const stage = new Stage();
    const [first, other, second] = [stage.add('m 1/2'), stage.add('-'), stage.add('m 2/2')] as const;
    expect([first, other, second].map(({ message }) => message?.uuid)).toEqual(['m', undefined, 'm']);
    stage.store(first);
    expect([stage.news, first.bytes, stage.window.unsettledEntries]).toEqual([[], undefined, 2]);
    stage.store(second);
    expect([stage.news, stage.chunking.isEmpty, stage.window.unsettledEntries]).toEqual([
      ['settled 0', 'settled 2'],
      true,
      1,
    ]);
  });

  it.each<[string, string[], (string | undefined)[]]>([
    ['the first chunk was not read', ['m 2/2'], [undefined]],
    ['a chunk is missing', ['m 1/3', 'm 3/3'], ['m', undefined]],
    ['the number of chunks changes', ['m 1/2', 'm 2/3'], ['m', undefined]],
    ['not if two messages are interleaved', ['m 1/2', 'n 1/2', 'n 2/2', 'm 2/2'], ['m', 'n', 'n', 'm']],
    ['a chunk comes twice', ['m 1/3', 'm 2/3', 'm 2/3'], ['m', 'm', undefined]],
  ])(
    'a chunk that does not follow the previous one of its message is sent like an ordinary entry: %s',
    (_, words, expected) => {
      const stage = new Stage();
      const records = words.map((one) => stage.add(one));
      expect(records.map(({ message }) => message?.uuid)).toEqual(expected);
      expect(records.map(({ isAlone }) => isAlone)).toEqual(expected.map((uuid) => uuid === undefined));
      // Rerouting an entry registers its chunk a second time. This must not change which message the chunk belongs to.
      for (const [i, record] of records.entries()) stage.chunking.track(record, chunkOf(words[i] ?? '-'));
      expect(records.map(({ message }) => message?.uuid)).toEqual(expected);
    },
  );

  it('if a producer sends a chunked message again from its start, the replicator no longer waits for the rest of the first attempt', () => {
    const stage = new Stage();
    const [first, second] = [stage.add('m 1/3'), stage.add('m 2/3')];
    stage.store(first);
    const anew = stage.add('m 1/2');
    expect(stage.news).toEqual(['gave up m from 0', 'settled 0']);
    expect([first, second, anew].map(({ message, isAlone }) => [message?.first.entryId, isAlone])).toEqual([
      [undefined, true],
      [undefined, true],
      [2n, false],
    ]);
  });

  it('the wait for missing chunks does not end while a chunk waits for the remote', () => {
    const stage = new Stage();
    const first = stage.add('m 1/2');
    first.sends = [{} as LaneSend];
    stage.nowMs += 1_000;
    expect([stage.chunking.due(WAITING), stage.news]).toEqual([undefined, []]);
    first.sends = [];
    stage.nowMs += 1_000;
    expect([stage.chunking.due(WAITING), stage.news]).toEqual([undefined, ['gave up m from 0']]);
  });

  it('when a chunk is skipped, the replicator no longer waits for the other chunks of its message', () => {
    const stage = new Stage();
    const record = stage.add('m 1/2');
    stage.chunking.passed(stage.add('-'));
    expect(stage.news).toEqual([]);
    stage.chunking.passed(record);
    expect([stage.news, stage.chunking.isEmpty]).toEqual([['gave up m from 0'], true]);
  });

  it('at the end of the source segment, the replicator no longer waits for missing chunks', () => {
    const stage = new Stage();
    for (const words of ['m 1/2', 'n 1/2', 'n 2/2']) stage.add(words);
    stage.chunking.ended();
    expect([stage.news, stage.chunking.isEmpty]).toEqual([['gave up m from 0'], false]);
  });

  it('when a remote segment is sealed, all chunks of its incomplete messages are sent again, and no others', () => {
    const stage = new Stage();
    const [first, second, other] = [stage.add('m 1/3'), stage.add('m 2/3'), stage.add('n 1/2')] as const;
    stage.store(first);
    stage.chunking.sending(second, 3);
    stage.chunking.sending(other, 4);
    second.repeated = 'ambiguous';
    stage.chunking.closed(3);
    expect([stage.news, stage.window.unsettledEntries]).toEqual([['again 0', 'again 1'], 3]);
    expect([first, second, other].map(({ repeated }) => repeated)).toEqual(['rewind', 'ambiguous', undefined]);
    stage.chunking.closed(3);
    expect(stage.news).toEqual([]);
  });

  it('if a remote segment is sealed before it has all chunks of a message, the segments that replace it accept all chunks again', () => {
    const stage = new Stage();
    const upTo = (...ids: number[]) => ids.map((id) => stage.chunking.completeTo(3, at(id)));
    stage.add('-');
    const first = stage.add('m 1/2');
    expect(upTo(0, 1)).toEqual([undefined, undefined]);
    stage.chunking.sending(first, 3);
    stage.chunking.sending(stage.add('-'), 3);
    expect(upTo(0, 1, 2)).toEqual([undefined, at(0), at(0)]);
    expect(stage.chunking.completeTo(4, at(2))).toBeUndefined();
    stage.add('m 2/2');
    expect(upTo(0, 1, 2, 3, 4)).toEqual([undefined, at(0), at(0), undefined, undefined]);
    const begun = new Stage();
    begun.chunking.sending(begun.add('m 1/2'), 3);
    expect(begun.chunking.completeTo(3, at(0))).toBeNull();
  });
});

describe('limits for incomplete messages (R6 chunks)', () => {
  it('the replicator waits for missing chunks only for a limited time after the first chunk of a message', () => {
    const stage = new Stage();
    stage.add('m 1/2');
    stage.nowMs = 400;
    stage.add('n 1/2');
    expect(stage.chunking.due(WAITING)).toBe(1_000);
    stage.nowMs = 999;
    expect([stage.chunking.due(WAITING), stage.news]).toEqual([1_000, []]);
    stage.nowMs = 1_000;
    expect([stage.chunking.due(WAITING), stage.news]).toEqual([1_400, ['gave up m from 0']]);
    stage.nowMs = 1_400;
    expect([stage.chunking.due(WAITING), stage.news]).toEqual([undefined, ['gave up n from 1']]);
  });

  it.each(['isPlanned', 'awaitsEntries'])(
    'the time does not count while %s is false, and begins again after a failed read',
    (name) => {
      const stage = new Stage();
      stage.add('m 1/2');
      stage.nowMs = 400;
      expect(stage.chunking.due({ ...WAITING, [name]: false })).toBeUndefined();
      stage.nowMs = 9_000;
      expect([stage.chunking.due(WAITING), stage.news]).toEqual([9_600, []]);
      stage.chunking.waitAgain();
      expect(stage.chunking.due(WAITING)).toBe(10_000);
    },
  );

  it('a message whose next chunks may be lost waits only for a minute, and a later one for the full time', () => {
    const stage = new Stage({ chunkExpiryMs: 3_600_000, maxSpanEntries: 100 });
    stage.add('cut 1/2');
    stage.chunking.lostNext();
    stage.add('later 1/2');
    expect(stage.chunking.due(WAITING)).toBe(60_000);
    stage.nowMs = 60_000;
    expect([stage.chunking.due(WAITING), stage.news]).toEqual([3_600_000, ['gave up cut from 0']]);
  });

  it('a message that was read before a loss, and is planned after it, also waits only for a minute', () => {
    const stage = new Stage({ chunkExpiryMs: 3_600_000, maxSpanEntries: 100 });
    const record = stage.window.add(at(0), new Uint8Array(8));
    stage.chunking.lostNext();
    stage.chunking.track(record, chunkOf('cut 1/2'));
    expect(stage.chunking.due(WAITING)).toBe(60_000);
  });

  it('a complete message is never given up, and a recent one not together with an old one', () => {
    const stage = new Stage({ chunkExpiryMs: 1_000, maxSpanEntries: 3 });
    stage.store(stage.add('dead 1/2'), stage.add('-'), stage.add('m 1/2'));
    stage.chunking.due(WAITING);
    stage.add('m 2/2');
    stage.nowMs = 9_000;
    expect([stage.chunking.due(WAITING), stage.news]).toEqual([undefined, ['gave up dead from 0', 'settled 0']]);
  });

  it('the replicator stops waiting for missing chunks when it reaches its read-ahead limit, so that replication does not stall', () => {
    const stage = new Stage({ chunkExpiryMs: 1_000, maxSpanEntries: 3 });
    const record = stage.add('m 1/2');
    for (let i = 0; i < 2; i++) stage.add('-');
    expect([stage.chunking.due(WAITING), stage.news]).toEqual([1_000, []]);
    stage.store(record);
    expect([stage.chunking.due(WAITING), stage.news]).toEqual([undefined, ['gave up m from 0', 'settled 0']]);
  });
});
