import { binaryArray, openPostgresDestination } from 'isthmus/adapters/postgres';
import { expect, it } from 'vitest';
import { checkedSettings } from '../../../src/forwarding/postgres/options.js';

const pool = { totalCount: 0, connect: () => expect.unreachable() };
const valid = { name: 'orders', startsEmpty: [], source: { positionOf: Number }, write: async () => undefined };
const refusal = (message: string): unknown =>
  expect.objectContaining({ code: 'invalidArgument', message: expect.stringContaining(message) });

it.each<[string, unknown, object]>([
  ['the number of pools is 0', [], {}],
  ['pool 0 must be a Pool', 'a URL', {}],
  ['pool 0 must be a Pool', { connect: pool.connect }, {}],
  ['pool 1 has the database of an earlier pool', [pool, pool], {}],
  ['with several pools, hashOf or source.hashOf is undefined', [pool, { ...pool }], {}],
  ['name is ""', pool, { name: '' }],
  ['name is undefined', pool, { name: undefined }],
  ['source.positionOf is undefined', pool, { source: undefined }],
  ['write is "insert"', pool, { write: 'insert' }],
  ['onRejected is true', pool, { onRejected: true }],
  ['schema is "a.b"', pool, { schema: 'a.b' }],
  ['startsEmpty is "orders"', pool, { startsEmpty: 'orders' }],
  ['startsEmpty[1] is ""', pool, { startsEmpty: ['orders', ''] }],
  ['connections is 0', pool, { connections: 0 }],
  ['connections is 65', pool, { connections: 65 }],
  ['connections is "(a list)"', pool, { connections: [pool] }],
  ['timeoutMs is 30', pool, { timeoutMs: 30 }],
])('openPostgresDestination rejects before it connects: %s', async (message, pools, options) => {
  await expect(openPostgresDestination(pools as never, { ...valid, ...options })).rejects.toEqual(refusal(message));
});

it("with several pools, the option hashOf places a record, and otherwise the source's hashOf", () => {
  const options = { ...valid, source: { ...valid.source, hashOf: () => 1 } };
  expect(checkedSettings(options, 2).hashOf(0)).toBe(1);
  expect(checkedSettings({ ...options, hashOf: () => 2 }, 2).hashOf(0)).toBe(2);
});

it.each<[string, string, unknown]>([
  ['type is "jsonb"', 'jsonb', []],
  ['values is of the type string', 'text', 'abc'],
  ['a value is of the type number', 'text', [7]],
  ['must be a string, a Uint8Array or null', 'bytea', [Uint16Array.of(256)]],
  ['a value of the type number does not fit int4', 'int4', [2 ** 31]],
  ['a value of the type number does not fit int8', 'int8', [1.5]],
  ['a bigint of 64 bits', 'int8', [2n ** 63n]],
])('binaryArray throws: %s', (message, type, values) => {
  expect(() => binaryArray(type as never, values as never)).toThrow(refusal(message) as Error);
});
