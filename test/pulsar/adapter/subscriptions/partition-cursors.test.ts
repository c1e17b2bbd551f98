/** The internal statistics of a partition decide what a cut-over acknowledges. */
import { expect, it } from 'vitest';
import { parseSourcePosition as at } from '../../../../src/modules/entry/index.js';
import { parseCursors } from '../../../../src/pulsar/adapter/subscriptions/cursors.js';

const cursor = (markDeletePosition: string, individuallyDeletedMessages?: string) => ({
  markDeletePosition,
  individuallyDeletedMessages,
});
const STATISTICS = {
  lastConfirmedEntry: '9:4',
  ledgers: [
    { ledgerId: 3, entries: 10 },
    { ledgerId: 5, entries: 0 },
    { ledgerId: 9, entries: 0 },
  ],
  cursors: { 'a+b%2Fc%2B': cursor('3:1', '[(3:4..3:9],(9:-1..9:2]]'), fresh: cursor('0:-1', '[]') },
};

it('the statistics give the ends of the ledgers, and the acknowledged ranges by the name of the subscription', () => {
  const ranges = [
    [undefined, at('3:1')],
    [at('3:4'), at('3:9')],
    [at(`8:${2n ** 63n - 1n}`), at('9:2')],
  ];
  expect(parseCursors(STATISTICS)).toEqual({
    ledgers: [at('3:9'), at('9:4')],
    deleted: [[undefined, at(`2:${2n ** 63n - 1n}`)]],
    floor: at(`8:${2n ** 63n - 1n}`),
    replicated: new Map(),
    acknowledged: new Map([
      ['a b/c+', ranges],
      ['fresh', [[undefined, at(`2:${2n ** 63n - 1n}`)]]],
    ]),
  });
});

it.each([
  [{ ledgers: [] }, 'must list a ledger'],
  [{ lastConfirmedEntry: null }, 'must be ledger:entry'],
  [{ cursors: { a: cursor('3:1') } }, 'must be a list of ranges'],
  [{ cursors: { a: cursor('3:1', '[[3:4..3:9)]') } }, 'must be ledger:entry'],
])('statistics with %j are refused', (changed, rule) => {
  expect(() => parseCursors({ ...STATISTICS, ...changed })).toThrow(rule);
});

it('a subscription at the start of a deleted ledger has nothing left in it', () => {
  const cursors = { app: { markDeletePosition: '5:-1', individuallyDeletedMessages: '[]' } };
  const { acknowledged } = parseCursors({ ledgers: [{ ledgerId: 9, entries: 0 }], lastConfirmedEntry: '9:0', cursors });
  expect(acknowledged.get('app')).toEqual([[undefined, { ledgerId: 8n, entryId: 2n ** 63n - 1n }]]);
});
