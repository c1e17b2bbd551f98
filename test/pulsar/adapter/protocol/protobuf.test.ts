/** Compares the protobuf encoder and decoder of the Pulsar client with those of a general library. */
import { create, createFileRegistry, fromBinary, toBinary } from '@bufbuild/protobuf';
import { FileDescriptorProtoSchema } from '@bufbuild/protobuf/wkt';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import * as protobuf from '../../../../src/pulsar/adapter/protocol/protobuf.js';

const { binary, bool, int32, int64, message, optional, repeated, required, text, uint32, uint64 } = protobuf;

const inner = { id: required(1, uint64), texts: repeated(200, text) };
const fields = {
  name: required(1, text),
  int32: optional(2, int32),
  uint32: optional(3, uint32),
  int64: optional(4, int64),
  uint64: optional(5, uint64),
  bool: optional(6, bool),
  binary: optional(7, binary),
  numbers: repeated(8, int64),
  inner: optional(9, message(inner)),
  many: repeated(10, message(inner)),
};

/** The numbers that protobuf's descriptors use for rules and types. */
const [OPTIONAL, REQUIRED, REPEATED] = [1, 2, 3];
const TYPES = { int64: 3, uint64: 4, int32: 5, bool: 8, text: 9, inner: 11, binary: 12, uint32: 13 };

const field = (name: string, number: number, label: number | undefined, type: keyof typeof TYPES) => ({
  name,
  number,
  ...(label === undefined ? {} : { label }),
  type: TYPES[type],
  ...(type === 'inner' ? { typeName: '.Inner' } : {}),
});

const descriptor = create(FileDescriptorProtoSchema, {
  name: 'test.proto',
  syntax: 'proto2',
  messageType: [
    { name: 'Inner', field: [field('id', 1, REQUIRED, 'uint64'), field('texts', 200, REPEATED, 'text')] },
    {
      name: 'Outer',
      field: [
        field('name', 1, REQUIRED, 'text'),
        field('int32', 2, OPTIONAL, 'int32'),
        field('uint32', 3, OPTIONAL, 'uint32'),
        field('int64', 4, OPTIONAL, 'int64'),
        field('uint64', 5, OPTIONAL, 'uint64'),
        field('bool', 6, OPTIONAL, 'bool'),
        field('binary', 7, OPTIONAL, 'binary'),
        field('numbers', 8, REPEATED, 'int64'),
        field('inner', 9, OPTIONAL, 'inner'),
        field('many', 10, REPEATED, 'inner'),
        field('unknown', 11, OPTIONAL, 'text'),
      ],
    },
  ],
});
const outer = createFileRegistry(descriptor, () => undefined).getMessage('Outer');
if (outer === undefined) throw new Error('the message is not registered');

const signed = fc.oneof(fc.constantFrom(0n, -1n, 2n ** 31n, 2n ** 32n), fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n));
const unsigned = signed.map((value) => BigInt.asUintN(64, value));
const innerValue = fc.record(
  { id: unsigned, texts: fc.array(fc.string({ unit: 'binary' }), { minLength: 1 }) },
  { requiredKeys: ['id'] },
);
const value = fc.record(
  {
    name: fc.string(),
    int32: fc.integer(),
    uint32: fc.nat().map((number) => number * 2),
    int64: signed,
    uint64: unsigned,
    bool: fc.boolean(),
    binary: fc.uint8Array(),
    numbers: fc.array(signed, { minLength: 1 }),
    inner: innerValue,
    many: fc.array(innerValue, { minLength: 1 }),
  },
  { requiredKeys: ['name'] },
);

it('protobuf messages are encoded and decoded in the same way as by a general library, and unknown fields are skipped', async () => {
  await fc.assert(
    fc.property(value, fc.string(), (given, unknown) => {
      expect(protobuf.encode(fields, given)).toEqual(toBinary(outer, create(outer, given)));
      expect(protobuf.decode(fields, toBinary(outer, create(outer, { ...given, unknown })))).toEqual(given);
    }),
  );
});

it('a protobuf message is refused if a required field is missing, or if a field has another type', () => {
  expect(() => protobuf.decode(fields, new Uint8Array())).toThrow('the command has no name');
  const number = protobuf.encode({ name: required(1, int32) }, { name: 7 });
  expect(() => protobuf.decode(fields, number)).toThrow('field 1 with wire type 0 instead of 2');
  expect(() => fromBinary(outer, number)).toThrow();
});
