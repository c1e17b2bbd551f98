/** Whether a broker accepts one version of a schema after another. */
import { expect, it } from 'vitest';
import { acceptsAfter, parseSchema } from '../../../../src/pulsar/adapter/move/inventory/schema-rules.js';
import type { TopicSchema } from '../../../../src/pulsar/adapter/protocol/index.js';

const schemaOf = (type: number, definition: unknown): TopicSchema => ({
  name: '',
  type,
  data: Buffer.from(JSON.stringify(definition)),
  properties: [],
});
const record = (name: string, ...fields: object[]) => ({ type: 'record', name, fields });
const order = (type: unknown, ...more: object[]) => record('Order', { name: 'id', type }, ...more);
const enumOf = (name: string, ...symbols: string[]) => ({ type: 'enum', name, symbols });
const item = (type: string, name = 'Item') => record(name, { name: 'count', type });
const verdict = (strategy: string, stored: TopicSchema, added: TopicSchema) =>
  acceptsAfter(strategy, parseSchema(stored, {}), parseSchema(added, {}));

it.each<[string, object, object, string, string]>([
  ['a number that becomes a text', order('int'), order('string'), 'no', 'no'],
  ['a wider number', order('int'), order('long'), 'yes', 'no'],
  ['a text that becomes bytes', order('string'), order('bytes'), 'yes', 'yes'],
  ['a logical type', order('long'), order({ type: 'long', logicalType: 'timestamp-millis' }), 'yes', 'yes'],
  ['a new field without a default', order('int'), order('int', { name: 'n', type: 'int' }), 'no', 'yes'],
  ['a new field with a default', order('int'), order('int', { name: 'n', type: 'int', default: 0 }), 'yes', 'yes'],
  ['a field that becomes optional', order('int'), order(['null', 'int']), 'yes', 'no'],
  ['an optional number that becomes a text', order(['null', 'int']), order(['null', 'string']), 'no', 'no'],
  ['a renamed field', order('int'), record('Order', { name: 'key', type: 'int', aliases: ['id'] }), 'yes', 'no'],
  ['a renamed record', order(item('int')), order(item('int', 'Part')), 'yes', 'yes'],
  ['a change in a nested record', order(['null', item('int')]), order(['null', item('string')]), 'no', 'no'],
  ['wider items', order({ type: 'array', items: 'int' }), order({ type: 'array', items: 'long' }), 'yes', 'no'],
  ['other values', order({ type: 'map', values: 'int' }), order({ type: 'map', values: 'string' }), 'no', 'no'],
  ['a new symbol', order(enumOf('State', 'A')), order(enumOf('State', 'A', 'B')), 'yes', 'yes'],
  ['a renamed enum', order(enumOf('State', 'A')), order(enumOf('Phase', 'A')), 'no', 'no'],
  ['an enum in another namespace', order(enumOf('State', 'A')), order(enumOf('x.State', 'A')), 'unknown', 'unknown'],
  [
    'a record that contains itself',
    order(['null', 'Order'], { name: 'n', type: 'int' }),
    order(['null', 'Order'], { name: 'n', type: 'long' }),
    'yes',
    'no',
  ],
  ['a definition that is not Avro', order('int'), { type: 'object' }, 'unknown', 'unknown'],
])('the strategies BACKWARD and FORWARD judge %s', (_, stored, added, backward, forward) => {
  const under = (strategy: string) => verdict(strategy, schemaOf(4, stored), schemaOf(4, added));
  expect([under('BACKWARD'), under('FORWARD')]).toEqual([backward, forward]);
});

function keyValue(keyType: string, value: object, valueType = 'AVRO'): TopicSchema {
  const definition = Buffer.from(JSON.stringify(value));
  const lengths = Buffer.alloc(8);
  lengths.writeInt32BE(definition.length, 4);
  const properties = [
    { key: 'key.schema.type', value: keyType },
    { key: 'value.schema.type', value: valueType },
  ];
  return { name: '', type: 15, data: Buffer.concat([lengths, definition]), properties };
}

const native = (name: string, files: string) => schemaOf(20, { rootMessageTypeName: name, fileDescriptorSet: files });

it.each<[string, TopicSchema, TopicSchema, string]>([
  ['Avro after JSON', schemaOf(2, order('int')), schemaOf(4, order('int')), 'no'],
  ['a JSON field of another type', schemaOf(2, order('int')), schemaOf(2, order('string')), 'no'],
  ['a value that fits', keyValue('STRING', order('string')), keyValue('STRING', order('bytes')), 'yes'],
  ['a value that conflicts', keyValue('STRING', order('int')), keyValue('STRING', order('string')), 'no'],
  ['a key of another type', keyValue('STRING', order('int')), keyValue('INT32', order('int')), 'no'],
  ['Protobuf with a wider number', schemaOf(3, order('int')), schemaOf(3, order('long')), 'yes'],
  ['Protobuf with a field of another type', schemaOf(3, order('int')), schemaOf(3, order('string')), 'yes'],
  ['Protobuf after Avro', schemaOf(4, order('int')), schemaOf(3, order('int')), 'no'],
  [
    'a Protobuf value with a field of another type',
    keyValue('STRING', order('int'), 'PROTOBUF'),
    keyValue('STRING', order('string'), 'PROTOBUF'),
    'yes',
  ],
  ['native Protobuf with other fields', native('shop.Order', 'a'), native('shop.Order', 'b'), 'yes'],
  ['native Protobuf with another message', native('shop.Order', 'a'), native('shop.Bill', 'a'), 'no'],
])('the strategy FULL judges %s, which ALWAYS_COMPATIBLE accepts', (_, stored, added, expected) => {
  expect([verdict('FULL', stored, added), verdict('ALWAYS_COMPATIBLE', stored, added)]).toEqual([expected, 'yes']);
});
