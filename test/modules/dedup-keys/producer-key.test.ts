/** Two sources with one key would lose messages as duplicates, and one source with two keys would store them twice. */
import { producerKey } from 'isthmus/dedup-keys';
import { expect, it } from 'vitest';
import { segmentIdentity } from '../../../src/modules/dedup-keys/producer-key.js';

it.each<[string, unknown, string]>([
  ['a number', 5, 'pulsar.repl.east.5'],
  ['a bigint as its id', { segmentId: 5n, createdAtMs: 70 }, 'pulsar.repl.east.5@70'],
  ['an id with a text of its own', { segmentId: { toString: () => '5' }, createdAtMs: 70 }, 'pulsar.repl.east.5@70'],
])('a source segment that is given with %s has its id and its creation time in its key', (_, source, key) => {
  expect(producerKey('east', source as never)).toBe(key);
});

it.each([
  ['a plain object', { id: 5 }],
  ['an object without a prototype', Object.create(null)],
])('%s is refused as the id of a segment, because it has no text of its own', (_, segmentId) => {
  expect(() => producerKey('east', { segmentId, createdAtMs: 70 })).toThrow('must be a number, or have a `segmentId`');
});

it('the result of segmentIdentity has the creation time for its key, and otherwise counts as its id', () => {
  const identity = segmentIdentity(5, 70);
  expect([producerKey('east', identity), identity.valueOf(), `${identity}`]).toEqual(['pulsar.repl.east.5@70', 5, '5']);
});
