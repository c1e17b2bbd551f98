/** Which topics the entries of `moves` select, and which entries are refused. */
import { describe, expect, it } from 'vitest';
import {
  configuredMove,
  type MoveSettings,
  moveConflict,
  movedNamespaces,
  moveOf,
} from '../../../../src/supervisor/core/selection/index.js';

type Entries = Readonly<Record<string, Partial<MoveSettings>>>;

/** Each move goes from east to west unless it says otherwise. */
function movesOf(entries: Entries, isReversed = false): ReadonlyMap<string, MoveSettings> {
  const list = Object.entries(entries).map(([entry, own]) => [entry, { from: 'east', to: 'west', ...own }] as const);
  return new Map(isReversed ? list.reverse() : list);
}

function conflicts(entries: Entries, isReversed = false): readonly string[] {
  const moves = movesOf(entries, isReversed);
  return [...moves.keys()].flatMap((entry) => moveConflict(moves, entry) ?? []);
}

describe('a retry or dead-letter topic', () => {
  const TOPICS = ['orders', 'orders-eu', 'orders-v2'].map((name) => `t/n/${name}`);
  const SAME_CLUSTER = { 't/n/*': { to: 'east', as: 't/n/*-v2' } };

  it.each([
    ['follows a named topic', { 't/n/orders': {} }, 'orders-app-RETRY', 't/n/orders-app-RETRY'],
    [
      'gets the name that clients derive',
      { 't/n/orders': { as: 't/m/sales' } },
      'orders-my-app-DLQ',
      't/m/sales-my-app-DLQ',
    ],
    [
      'of a partition follows too',
      { 't/n/orders': { as: 't/n/x' } },
      'orders-partition-0-app-DLQ',
      't/n/x-partition-0-app-DLQ',
    ],
    ['is not renamed by a pattern like other topics', SAME_CLUSTER, 'orders-app-RETRY', 't/n/orders-v2-app-RETRY'],
    ['follows a pattern that does not match it', { 't/n/*s': {} }, 'orders-app-RETRY', 't/n/orders-app-RETRY'],
    ['obeys an entry of its own', { 't/n/orders': {}, 't/n/orders-a-DLQ': { as: 't/n/x' } }, 'orders-a-DLQ', 't/n/x'],
    ['without a topic is moved like any other', SAME_CLUSTER, 'gone-app-DLQ', 't/n/gone-app-DLQ-v2'],
    ['of a topic with a longer name stays', { 't/n/orders': {} }, 'orders-eu-app-RETRY', undefined],
    ['of a destination stays', SAME_CLUSTER, 'orders-v2-app-RETRY', undefined],
    ['of a destination that is not created yet stays', SAME_CLUSTER, 'orders-eu-v2-app-RETRY', undefined],
  ])('%s', (_, entries, name, as) => {
    const moves = movesOf(entries);
    const move = moveOf(moves, `t/n/${name}`, (topic) => TOPICS.includes(topic));
    expect(move?.as).toBe(as);
    if (move !== undefined) expect(configuredMove(moves, move)).toEqual(move);
  });

  it('keeps its own partitions, and shares what the operator has accepted', () => {
    const moves = movesOf({
      't/n/orders': { partitions: 5, hash: 'java', accept: ['retention'], copyAttributes: true },
    });
    const move = moveOf(moves, 't/n/orders-app-RETRY', (topic) => TOPICS.includes(topic));
    expect(move).toMatchObject({ accept: ['retention'], copyAttributes: true });
    expect([move?.partitions, move?.hash]).toEqual([undefined, undefined]);
  });
});

describe('moveOf', () => {
  it('a named topic keeps its name unless `as` gives another one', () => {
    const moves = movesOf({ 't/n/a': { partitions: 2 }, 't/n/b': { as: 't/m/c' } });
    expect(moveOf(moves, 't/n/a')).toEqual({ from: 'east', to: 'west', topic: 't/n/a', as: 't/n/a', partitions: 2 });
    expect([moveOf(moves, 't/n/b')?.as, moveOf(moves, 't/n/c')]).toEqual(['t/m/c', undefined]);
  });

  it.each([
    ['t/n/old-eu.log', 't/m/new-eu'],
    ['t/n/old-.log', 't/m/new-'],
    ['t/n/old-$&.log', 't/m/new-$&'],
    ['t/n/old.log', undefined],
  ])('the * of `as` gets the text that the pattern has matched in %s', (topic, as) => {
    expect(moveOf(movesOf({ 't/n/old-*.log': { as: 't/m/new-*' } }), topic)?.as).toBe(as);
  });

  it.each([false, true])(
    'a name overrides a pattern, and a longer pattern a shorter one (reversed: %s)',
    (isReversed) => {
      const entries = { 't/n/*': { partitions: 1 }, 't/n/a*': { partitions: 2 }, 't/n/a': { partitions: 3 } };
      const moves = movesOf(entries, isReversed);
      expect(['b', 'ab', 'a'].map((name) => moveOf(moves, `t/n/${name}`)?.partitions)).toEqual([1, 2, 3]);
    },
  );

  it('the later of two patterns of one length wins, as under topics', () => {
    expect(moveOf(movesOf({ 't/n/a*': { partitions: 1 }, 't/n/*b': { partitions: 2 } }), 't/n/ab')?.partitions).toBe(2);
  });

  it('a pattern leaves out the destinations of moves to its cluster', () => {
    const moves = movesOf({
      't/n/*': { to: 'east', as: 't/n/*-v2' },
      't/m/x': { from: 'west', to: 'east', as: 't/n/x' },
    });
    expect(['a', 'a-v2', 'x'].map((name) => moveOf(moves, `t/n/${name}`)?.as)).toEqual([
      't/n/a-v2',
      undefined,
      undefined,
    ]);
  });

  it('only the namespaces of patterns are listed, each once and on the cluster of its source', () => {
    const moves = movesOf({ 't/n/a*': {}, 't/n/b*': {}, 't/m/a': {}, 't/o/*': { from: 'north' } });
    expect(movedNamespaces(moves, 'east')).toEqual(['t/n']);
  });
});

describe('moveConflict', () => {
  it.each<[Entries, string]>([
    [{ 't/n/*a*': {} }, 'a move allows one *, in the last part of the name'],
    [{ 't/*/a': {} }, 'a move allows one *, in the last part of the name'],
    [{ 't/n/*': { as: 't/n/a' } }, 'as is t/n/a: it must have one * in its last part, like the source'],
    [{ 't/n/*': { as: 't/*/a' } }, 'as is t/*/a: it must have one * in its last part, like the source'],
    [{ 't/n/a': { as: 't/n/*' } }, 'as is t/n/*: it must have no *, like the source'],
    [{ 't/n/a-partition-0': {} }, 't/n/a-partition-0 is the name of a partition'],
    [{ 't/n/a': { as: 't/n/b-partition-12' } }, 't/n/b-partition-12 is the name of a partition'],
    [{ 't/n/a': { to: 'east' } }, 'a topic cannot be moved onto itself'],
    [{ 't/n/*': { to: 'east' } }, 'a topic cannot be moved onto itself'],
    [{ 't/n/a': { segments: 1, partitions: 0 } }, 'segments is for a scalable destination'],
    [{ 't/n/a': { segments: 1, hash: 'go' } }, 'segments is for a scalable destination'],
    [{ 't/n/a': { as: 't/n/b' }, 't/n/b': { from: 'west', to: 'north' } }, 'it is the destination of t/n/a'],
    [{ 't/n/*': {}, 't/n/b': { from: 'west', to: 'north' } }, 'it is the destination of t/n/*'],
    [{ 't/n/a': { as: 't/n/c' }, 't/n/b': { as: 't/n/c' } }, 'is moved to t/n/c too'],
    [{ 't/m/a': { as: 't/n/b' }, 't/n/*': {} }, 'is moved to t/n/b too'],
    [{ 't/m/a*': { as: 't/n/a*' }, 't/n/*': {} }, 'is moved to t/n/a* too'],
    [{ 't/m/a*': { as: 't/o/a*' }, 't/n/*b': { as: 't/o/*b' } }, 'is moved to t/o/a*b too'],
  ])('the entries %j are refused in either order: %s', (entries, text) => {
    for (const isReversed of [false, true])
      expect(conflicts(entries, isReversed)).toEqual([expect.stringContaining(text)]);
  });

  it('both moves of a circle are refused', () => {
    expect(conflicts({ 't/n/a': { to: 'east', as: 't/n/b' }, 't/n/b': { to: 'east', as: 't/n/a' } })).toHaveLength(2);
  });

  it.each<[Entries]>([
    [{ 't/n/*': { to: 'east', as: 't/n/*-v2' } }],
    [{ 't/n/*': {}, 't/n/a': { partitions: 2 } }],
    [{ 't/n/*': {}, 't/n/a*': { partitions: 2 }, 't/n/*bc': { partitions: 3 } }],
    [{ 't/n/*': { to: 'east', as: 't/n/*-v2' }, 't/n/a': { to: 'east', as: 't/n/a-v2', partitions: 2 } }],
    [{ 't/m/*': { as: 't/o/m-*' }, 't/n/*': { as: 't/o/n-*' } }],
    [{ 't/n/a': { as: 't/n/c' }, 't/n/b': { to: 'north', as: 't/n/c' } }],
  ])('the entries %j are accepted in either order', (entries) => {
    expect([...conflicts(entries), ...conflicts(entries, true)]).toEqual([]);
  });
});
