/** The decisions of the PostgreSQL destination that need no server. */
import { binaryArray } from 'isthmus/adapters/postgres';
import type { SpanAnswer, SpanOffer } from 'isthmus/forwarding';
import { describe, expect, it } from 'vitest';
import { DivisionWatch } from '../../../src/forwarding/postgres/division-watch.js';
import {
  Disconnected,
  explained,
  GUARD,
  isOfOneRow,
  isTooSlow,
  keepsConnection,
  rejectionOf,
  Timeout,
} from '../../../src/forwarding/postgres/failures.js';
import { explainMissingTable } from '../../../src/forwarding/postgres/lost-progress.js';
import { OfferParts } from '../../../src/forwarding/postgres/offer-parts.js';
import { areSame, expectedChanges, planOf, sourcesOf } from '../../../src/forwarding/postgres/plan.js';
import { isSwapped, type SwappedRow } from '../../../src/forwarding/postgres/rows.js';
import { ShardLanes } from '../../../src/forwarding/postgres/shard-lanes.js';
import { HOST, ONLY_POOL, rowsAt, serverError, spanOf } from './offers.js';

describe('a swap', () => {
  const changes = [
    { source: 'old', before: 'a', state: 'b', seenAtMs: 0 },
    { source: 'new', before: undefined, state: 'b', seenAtMs: 0 },
  ];
  it.each<[Record<string, SwappedRow['isNew']>, boolean]>([
    [{ old: 'f', new: 't' }, true],
    [{ old: 'f' }, false],
    [{ new: 't' }, false],
    [{ old: 't', new: 't' }, false],
    [{}, false],
  ])('counts only if each window was swapped: %o gives %s', (returned, isWhole) => {
    const rows = Object.entries(returned).map(([source, isNew]) => ({ source, isNew }));
    expect(isSwapped(changes, rows)).toBe(isWhole);
  });

  it.each<[Record<string, number>, boolean]>([
    [{ a: 4, b: 0, idle: 7 }, true],
    [{ a: 5, b: 0, idle: 7 }, false],
    [{ a: 3, b: 0, idle: 7 }, false],
    [{ a: 4, idle: 7 }, false],
  ])('that was sent ahead counts only if the stored windows lead to it: %o gives %s', (positions, isRight) => {
    const offers = [spanOf('a', 4, 6), spanOf('idle', 7, 7), spanOf('b', 0, 2), spanOf('a', 6, 9)];
    const { changes: needed } = planOf(offers, rowsAt(positions), ONLY_POOL, HOST);
    expect(areSame(needed, expectedChanges(offers, HOST))).toBe(isRight);
  });

  it('that was sent ahead does not count if it has moved a window past a gap between two offers', () => {
    const sent = expectedChanges([spanOf('a', 4, 9)], HOST);
    const { changes: needed } = planOf([spanOf('a', 4, 6), spanOf('a', 7, 9)], rowsAt({ a: 4 }), ONLY_POOL, HOST);
    expect(areSame(needed, sent)).toBe(false);
  });
});

describe('the plan of a transaction', () => {
  it('reads the place of the database, and the windows of each shard and of its parents', () => {
    const child = { ...spanOf('b', 0, 1), parents: [{ source: 'parent', range: { start: 0, end: 0 } }] };
    expect(sourcesOf([spanOf('a', 0, 1), child, spanOf('a', 1, 2)])).toEqual(['', 'a', 'b', 'parent']);
  });

  it('is refused if the database was first used at another place among the pools', () => {
    expect(() => planOf([spanOf('a', 0, 1)], rowsAt({ a: 0 }), { index: 1, count: 2 }, HOST)).toThrow(
      'the database of pool 1 of 2 was first used as "pool 0 of 1"',
    );
  });

  it('writes no row, and so no place, for a shard that the database does not know', () => {
    const plan = planOf([spanOf('a', 0, 1)], [], ONLY_POOL, HOST);
    expect(plan).toEqual({ batches: [], changes: [], answers: ['unknownSource'] });
  });
});

describe('a failure', () => {
  const errorOf = (...given: Parameters<typeof binaryArray>): unknown => {
    try {
      return binaryArray(...given);
    } catch (error) {
      return error;
    }
  };
  it.each<[string, unknown, string | undefined]>([
    ['a check constraint', serverError('23514', { constraint: 'picky' }), '23514'],
    ['a check in a trigger', serverError('23514', { routine: 'exec_stmt_raise' }), '23514'],
    ['a missing partition', serverError('23514', { routine: 'ExecFindPartition' }), undefined],
    ['an exhausted sequence', serverError('2200H'), undefined],
    ['a code that only contains the class of a rejection', serverError('42622'), undefined],
    ['a missing table', serverError('42P01'), undefined],
    ['a wrapped foreign key', new Error('query failed', { cause: serverError('23503') }), '23503'],
    ['a fraction', errorOf('int8', [12.5]), '22P02'],
    ['a large integer', errorOf('int4', [2 ** 31]), '22003'],
    ['a number beyond int8', errorOf('int8', [2 ** 63]), '22003'],
    ['a number that fits int8, but needs a bigint', errorOf('int8', [1.7e18]), undefined],
    ['a value of the wrong type', errorOf('int8', ['12']), undefined],
  ])('sets a record aside only for its data: %s', (_, error, code) => {
    expect(rejectionOf(error)?.code).toBe(code);
  });

  it.each<[string, unknown, boolean]>([
    ['invalid text', serverError('22P02'), true],
    ['a missing value', serverError('23502'), true],
    ['a check constraint', serverError('23514', { constraint: 'picky' }), true],
    ['a foreign key', serverError('23503'), false],
    ['a check in a trigger', serverError('23514', { routine: 'exec_stmt_raise' }), false],
    ['a missing table', serverError('42P01'), false],
  ])('is blamed on one row only if no other row can fix it: %s', (_, error, isBlamed) => {
    expect(isOfOneRow(error)).toBe(isBlamed);
  });

  it('ends the connection after a shutdown of the server, whose code only contains that of a trigger', () => {
    expect(['57P01', 'P0001'].map((code) => keepsConnection(serverError(code)))).toEqual([false, true]);
  });

  it('shortens the lists after a timeout of a statement or a transaction, but not of a lock', () => {
    const codes = ['57014', '25P03', '25P04', '55P03'];
    expect(codes.filter((code) => isTooSlow(serverError(code)))).toEqual(['57014', '25P03', '25P04']);
  });

  it.each([
    ['must not swallow the error of a query', serverError('25P02')],
    ['must not commit or roll back', serverError('34000', { message: `cursor "${GUARD}" does not exist` })],
  ])('that follows from a broken rule says that write %s', (rule, error) => {
    expect(explained(error)).toMatchObject({ code: 'invalidOperation', message: expect.stringContaining(rule) });
  });

  it('counts as lost progress only if the table of windows is missing', () => {
    expect(explainMissingTable(serverError('42P01'))).toMatchObject({ code: 'invalidState' });
    for (const other of [serverError('42501'), new Timeout()]) expect(explainMissingTable(other)).toBe(other);
  });

  it('keeps the connection only if it is about the records, a lock or a slow statement', () => {
    const kept = [new Error('no JSON'), ...['23505', '55P03', '57014', '40P01'].map((code) => serverError(code))];
    const discarded = [new Timeout(), new Disconnected(), serverError('25006'), serverError('0A000')];
    expect([...kept, ...discarded].filter(keepsConnection)).toEqual(kept);
  });
});

describe('the parts of an offer', () => {
  it('open the window only at the start, end it only at the end, and leave out stored records', () => {
    const parts = new OfferParts([{ ...spanOf('a', -1, 5), upTo: '9', isFirst: true, ended: true }], Number);
    const head = parts.next(2);
    expect(head).toMatchObject([{ after: '-1', upTo: '1', isFirst: true, ended: undefined, records: [0, 1] }]);
    parts.settle(head, [{ has: '3' }]);
    expect(parts.next(2)).toMatchObject([{ after: '3', upTo: '9', isFirst: false, ended: true, records: [4, 5] }]);
  });

  it.each<SpanAnswer>([
    'unknownSource',
    { has: '2' },
    { has: '-1', lacks: 'parents' },
    { has: '7', lacks: 'partitions', partitions: 2 },
  ])('end at the answer %o', (answer) => {
    const parts = new OfferParts([spanOf('a', 4, 9)], Number);
    parts.settle(parts.next(2), [answer]);
    expect(parts).toMatchObject({ isDone: true, answers: [answer] });
  });

  it.each([
    ['7', '7'],
    ['20', '9'],
  ])('have no more records if the database has all up to %s', (has, after) => {
    const parts = new OfferParts([{ ...spanOf('a', -1, 5), upTo: '9' }], Number);
    parts.settle(parts.next(2), [{ has }]);
    expect(parts.next(2)).toMatchObject([{ after, upTo: '9', records: [] }]);
  });

  it.each([
    [7, 7],
    [4, 5],
    [9, 10],
  ])('are refused if the positions %i and %i do not rise within the span after 4 and up to 9', (...records) => {
    expect(() => new OfferParts([{ ...spanOf('a', 4, 9), records }], Number).next(1)).toThrow('must rise');
  });
});

describe('lists that succeed only in parts', () => {
  const reportsOf = (failures: readonly number[]): number[] => {
    const watch = new DivisionWatch();
    return failures.flatMap((count, second) => (watch.take(count, 'cause', 1_000 * second) ? [second] : []));
  };
  it('are reported once a minute if they are the majority', () => {
    expect(reportsOf(Array(100).fill(1))).toEqual([16, 76]);
  });
  it('are not reported if they are the minority', () => {
    expect(reportsOf([1, 0, 0, 0, 500, 0, 0, 500])).toEqual([]);
  });
});

describe('lanes', () => {
  function lanesOf(count: number) {
    const calls: { lane: number; spans: string; end(error?: Error): void }[] = [];
    const store = (offers: readonly SpanOffer<number>[], lane: number) =>
      new Promise<SpanAnswer[]>((resolve, reject) => {
        const end = (error?: Error) => (error ? reject(error) : resolve(offers.map(({ upTo }) => ({ has: upTo }))));
        calls.push({ lane, spans: offers.map(({ source, upTo }) => source + upTo).join(), end });
      });
    const started = async () => {
      await new Promise(setImmediate);
      return calls.map(({ lane, spans }) => `${lane}: ${spans}`);
    };
    return { lanes: new ShardLanes(count, store), calls, started };
  }

  it('write different shards at once, and the offers of one shard in turn', async () => {
    const { lanes, calls, started } = lanesOf(3);
    const first = lanes.store([spanOf('a', 0, 1), spanOf('b', 0, 2), spanOf('a', 1, 3)]);
    void lanes.store([spanOf('a', 3, 4)]);
    expect(await started()).toEqual(['0: a1,a3', '1: b2']);
    for (const call of calls) call.end();
    expect(await first).toEqual([{ has: '1' }, { has: '2' }, { has: '3' }]);
    expect(await started()).toEqual(['0: a1,a3', '1: b2', '0: a4']);
  });

  it('keep a shard in its lane until its last offer is answered, although another lane is free', async () => {
    const { lanes, calls, started } = lanesOf(2);
    void lanes.store([spanOf('a', 0, 1)]);
    void lanes.store([spanOf('a', 1, 2)]);
    await started();
    calls[0]?.end();
    await started();
    void lanes.store([spanOf('a', 2, 3)]);
    expect(await started()).toEqual(['0: a1', '0: a2']);
  });

  it('give a shard without unanswered offers the lane with the fewest records', async () => {
    const { lanes, calls, started } = lanesOf(2);
    void lanes.store([spanOf('a', 0, 5)]);
    await started();
    calls[0]?.end();
    await started();
    void lanes.store([spanOf('b', 0, 1), spanOf('a', 5, 6)]);
    expect(await started()).toEqual(['0: a5', '0: b1', '1: a6']);
  });

  it.each([
    ['fail the queued calls after an outage', new Disconnected(), ['0: a1']],
    ['go on with the queued calls after a bad record', serverError('22P02'), ['0: a1', '0: b1']],
  ])('%s', async (_, error, expected) => {
    const { lanes, calls, started } = lanesOf(1);
    void Promise.allSettled([lanes.store([spanOf('a', 0, 1)]), lanes.store([spanOf('b', 0, 1)])]);
    await started();
    calls[0]?.end(error);
    expect(await started()).toEqual(expected);
  });

  it('check all idle shards in one transaction', async () => {
    const { lanes, started } = lanesOf(3);
    void lanes.store([spanOf('a', 1, 1), spanOf('b', 2, 2)]);
    expect(await started()).toEqual(['0: a1,b2']);
  });

  it('fail a call if one lane fails, but only after the others have ended', async () => {
    const { lanes, calls, started } = lanesOf(2);
    const storing = lanes.store([spanOf('a', 0, 1), spanOf('b', 0, 1)]);
    await started();
    calls[0]?.end(new Error('refused'));
    expect(await Promise.race([storing, started().then(() => 'waiting')])).toBe('waiting');
    calls[1]?.end();
    await expect(storing).rejects.toThrow('refused');
  });
});
