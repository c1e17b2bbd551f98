/** Tests the judge of fault runs with small histories. */
import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { History, parseSighting, type Sighting } from '../../../scripts/chaos/history.js';
import { judgeDelivered, judgeMoved, judgeStored } from '../../../scripts/chaos/judge.js';

const CLUSTERS = ['a', 'b'];

type Seen = string | (Partial<Sighting> & { readonly id: string });

/** Adds messages of the key `k` in entries of one segment. A message of another cluster is a copy from there. */
function add(history: History, type: Sighting['type'], cluster: string, messages: readonly Seen[]): History {
  for (const [entryId, message] of messages.entries()) {
    const given = typeof message === 'string' ? { id: message } : message;
    const origin = given.id.charAt(0);
    const replicatedFrom = origin === cluster ? '' : origin;
    const place = { segmentId: 0, ledgerId: 7, entryId, index: 0 };
    history.add({ type, cluster, atMs: 2, writtenMs: 1, key: 'k', checksum: 5, replicatedFrom, ...place, ...given });
  }
  return history;
}

function stored(a: readonly Seen[], b: readonly Seen[]): History {
  return add(add(new History(), 'stored', 'a', a), 'stored', 'b', b);
}

describe('judgeStored', () => {
  it.each<[string, readonly Seen[], readonly Seen[], readonly string[]]>([
    ['equal clusters', ['a-1', 'a-2'], ['a-1', 'a-2'], []],
    ['messages of two clusters that interleave differently', ['a-1', 'b-1'], ['b-1', 'a-1'], []],
    ['a duplicate that the source has too', ['a-1', 'a-2', 'a-1'], ['a-1', 'a-2', 'a-1'], []],
    ['an order that the source has too', ['a-2', 'a-1'], ['a-2', 'a-1'], []],
    ['different keys in another order', ['a-1', { id: 'a-2', key: 'j' }], [{ id: 'a-2', key: 'j' }, 'a-1'], []],
    [
      'messages without a key in another order',
      [
        { id: 'a-1', key: '' },
        { id: 'a-2', key: '' },
      ],
      [
        { id: 'a-2', key: '' },
        { id: 'a-1', key: '' },
      ],
      [],
    ],
    ['a child segment that is read before its parent', ['a-1', 'a-2'], [{ id: 'a-2', segmentId: 3 }, 'a-1'], []],
    ['a message that two readers have read', ['a-1'], ['a-1', { id: 'a-1', entryId: 0 }], []],
    ['a missing copy', ['a-1', 'a-2'], ['a-2'], ['lost']],
    ['a missing copy in the other direction', [], ['b-1'], ['lost']],
    ['one copy of a message that the source has twice', ['a-1', 'a-1'], ['a-1'], ['lost']],
    ['a second copy', ['a-1'], ['a-1', 'a-1'], ['doubled']],
    ['a second copy in another segment', ['a-1'], ['a-1', { id: 'a-1', segmentId: 1, entryId: 0 }], ['doubled']],
    ['a duplicate and a loss with equal counts', ['a-1', 'a-2'], ['a-1', 'a-1'], ['doubled', 'lost']],
    ['a copy that returns to its source', ['a-1', { id: 'a-1', replicatedFrom: 'b' }], ['a-1'], ['doubled']],
    ['swapped messages of a key', ['a-1', 'a-2'], ['a-2', 'a-1'], ['outOfOrder']],
    ['an earlier message in a later segment', ['a-1', 'a-2'], [{ id: 'a-1', segmentId: 3 }, 'a-2'], ['outOfOrder']],
    [
      'swapped messages in a batch',
      ['a-1', 'a-2'],
      [
        { id: 'a-1', index: 1 },
        { id: 'a-2', entryId: 0 },
      ],
      ['outOfOrder'],
    ],
    ['another value', ['a-1'], [{ id: 'a-1', checksum: 6 }], ['changed']],
    ['another key', ['a-1'], [{ id: 'a-1', key: 'j' }], ['changed']],
    ['a copy without its origin', ['a-1'], [{ id: 'a-1', replicatedFrom: '' }], ['changed']],
    ['a value that no producer has written', [], ['???'], ['changed']],
    ['a copy without an original', [], ['a-1'], ['notOnSource']],
  ])('the judge tells faults of replication from correct histories: %s', (_, a, b, kinds) => {
    expect(judgeStored(stored(a, b), CLUSTERS).map(({ kind }) => kind)).toEqual(kinds);
  });

  it('a lost message is named with its source segment and position', () => {
    const history = stored([{ id: 'a-9', segmentId: 4, ledgerId: 12, entryId: 30, index: 2 }], []);
    expect(judgeStored(history, CLUSTERS)).toEqual([
      { kind: 'lost', text: 'a-9 (key k, at 12:30:2 in segment 4 of a) is not stored on b' },
    ]);
  });

  it('a message with a receipt that no cluster has is reported', () => {
    const history = add(stored([], []), 'sent', 'a', ['a-1']);
    expect(judgeStored(history, CLUSTERS)).toMatchObject([{ kind: 'notOnSource' }]);
  });
});

describe('judgeDelivered', () => {
  const [first, second] = [
    { id: 'a-1', entryId: 0 },
    { id: 'a-2', entryId: 1 },
  ] as const;

  it.each<[string, readonly Seen[], readonly string[]]>([
    ['all messages in order', [first, second], []],
    ['a redelivery', [first, second, first], []],
    ['a stored message that did not come', [second], ['notDelivered']],
    ['swapped messages', [second, first], ['deliveredOutOfOrder']],
  ])('the judge compares what a consumer got with what is stored: %s', (_, delivered, kinds) => {
    const history = add(stored([], ['a-1', 'a-2']), 'staying', 'b', delivered);
    expect(judgeDelivered(history, 'b').map(({ kind }) => kind)).toEqual(kinds);
  });
});

describe('judgeMoved', () => {
  it('a moved consumer may get a message on either cluster or on both, but must get each one', () => {
    const all = ['a-1', 'a-2', 'a-3', 'b-1'];
    const history = add(add(stored(all, all), 'moving', 'a', ['a-1', 'b-1']), 'moving', 'b', ['b-1', 'a-3']);
    expect(judgeMoved(history, CLUSTERS)).toEqual([
      { kind: 'skippedBySwitch', text: 'the moved consumer never got a-2 (key k, at 7:1:0 in segment 0 of a)' },
    ]);
  });
});

describe('the history', () => {
  it('a line of the Java clients is read with its empty fields, and other output is ignored', () => {
    expect(parseSighting('stored b 20 a-1 10  99 a 4 12 30 2')).toEqual({
      type: 'stored',
      cluster: 'b',
      atMs: 20,
      id: 'a-1',
      writtenMs: 10,
      key: '',
      checksum: 99,
      replicatedFrom: 'a',
      segmentId: 4,
      ledgerId: 12,
      entryId: 30,
      index: 2,
    });
    expect(parseSighting('[warning][cds] the archive is old')).toBeUndefined();
  });

  it('the judge imports only the history, and the history imports nothing', () => {
    const importsOf = (name: string) => {
      const text = readFileSync(new URL(`../../../scripts/chaos/${name}`, import.meta.url), 'utf8');
      return Array.from(text.matchAll(/from '([^']+)'/g), ([, path]) => path);
    };
    expect([importsOf('judge.ts'), importsOf('history.ts')]).toEqual([['./history.js'], []]);
  });
});
