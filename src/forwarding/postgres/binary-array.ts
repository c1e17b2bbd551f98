/** PostgreSQL's binary format of an array with one dimension. `pg` sends a buffer as a binary parameter, and all else as text. */
import { IsthmusError, show } from '../../modules/errors.js';

interface ElementType {
  /** The id of the type in `pg_type`. It is the same on every server. */
  readonly oid: number;
  /** Throws for a value that the type cannot take. */
  sizeOf(value: unknown): number;
  /** Returns the offset after the value. */
  write(value: unknown, buffer: Buffer, offset: number): number;
}

const BYTES: Omit<ElementType, 'oid'> = {
  sizeOf(value) {
    if (typeof value === 'string') return Buffer.byteLength(value);
    if (ArrayBuffer.isView(value) && (value as Uint8Array).length === value.byteLength) return value.byteLength;
    throw new IsthmusError(
      'invalidArgument',
      `a value is of the type ${typeof value}: must be a string, a Uint8Array or null`,
    );
  },
  write(value: string | Uint8Array, buffer, offset) {
    if (typeof value === 'string') return offset + buffer.write(value, offset);
    buffer.set(value, offset);
    return offset + value.length;
  },
};

const INT4: ElementType = {
  oid: 23,
  sizeOf(value) {
    const number = typeof value === 'bigint' ? Number(value) : value;
    if (typeof number === 'number' && (number | 0) === number) return 4;
    throw invalidInteger('int4', value, `must be an integer of ${-(2 ** 31)}..${2 ** 31 - 1}`);
  },
  write: (value, buffer, offset) => buffer.writeInt32BE(Number(value), offset),
};

const INT8: ElementType = {
  oid: 20,
  sizeOf(value) {
    if (typeof value === 'bigint' ? BigInt.asIntN(64, value) === value : Number.isSafeInteger(value)) return 8;
    throw invalidInteger('int8', value, 'must be a safe integer, or a bigint of 64 bits');
  },
  write(value: number | bigint, buffer, offset) {
    const number = Number(value);
    // `writeBigInt64BE` allocates several bigints for each value.
    if (!Number.isSafeInteger(number)) return buffer.writeBigInt64BE(BigInt(value), offset);
    buffer.writeInt32BE(Math.floor(number / 2 ** 32), offset);
    return buffer.writeInt32BE(number | 0, offset + 4);
  },
};

/**
 * A number that does not fit is bad data. Its `cause` has the SQLSTATE that the server gives it in a plain array, so a
 * destination passes its record to `onRejected`. A value of another type is more likely a fault of the program,
 * and so is an integer that would fit as a bigint. No message shows the value, because it is a part of a record.
 */
function invalidInteger(type: string, value: unknown, rule: string): IsthmusError {
  const message = `a value of the type ${typeof value} does not fit ${type}: ${rule}`;
  const isNumeric = typeof value === 'number' || typeof value === 'bigint';
  const needsBigint = type === 'int8' && Number.isInteger(value) && Math.abs(Number(value)) < 2 ** 63;
  if (!isNumeric || needsBigint) return new IsthmusError('invalidArgument', message);
  const code = typeof value === 'bigint' || Number.isInteger(value) ? OUT_OF_RANGE : INVALID_TEXT;
  const cause = Object.assign(new Error(message), { severity: 'ERROR', code });
  return new IsthmusError('invalidArgument', message, { cause });
}

const OUT_OF_RANGE = '22003';
const INVALID_TEXT = '22P02';
const TYPES = new Map<string, ElementType>([
  ['bytea', { oid: 17, ...BYTES }],
  ['text', { oid: 25, ...BYTES }],
  ['int4', INT4],
  ['int8', INT8],
]);
const WORD_BYTES = 4;
const NULL_LENGTH = -1;

/**
 * Encodes a column as one binary parameter of `pg`, which would send a list of buffers as hexadecimal text. Cast the parameter to an
 * array of exactly this type. Null and undefined become NULL. Bytes for `text` must be UTF-8. Throws `invalidArgument`.
 *
 * @example
 * ```ts
 * const text = 'insert into events select * from unnest($1::int8[], $2::bytea[])';
 * const values = [binaryArray('int8', [1n, 2n]), binaryArray('bytea', [Uint8Array.of(0, 255), null])];
 * ```
 */
export function binaryArray<Type extends 'bytea' | 'text' | 'int4' | 'int8'>(
  type: Type,
  values: readonly ((Type extends 'int4' | 'int8' ? number | bigint : Uint8Array | string) | null | undefined)[],
): Uint8Array {
  const element = TYPES.get(type);
  if (element === undefined)
    throw new IsthmusError('invalidArgument', `type is ${show(type)}: must be one of ${[...TYPES.keys()].join(', ')}`);
  if (!Array.isArray(values))
    throw new IsthmusError('invalidArgument', `values is of the type ${typeof values}: must be a list`);
  const header = Object.values({ dimensions: 1, mayHaveNulls: 1, oid: element.oid, length: values.length, first: 1 });
  let size = WORD_BYTES * (header.length + values.length);
  for (const value of values) if (value !== null && value !== undefined) size += element.sizeOf(value);

  const buffer = Buffer.allocUnsafe(size);
  let offset = 0;
  for (const word of header) offset = buffer.writeInt32BE(word, offset);
  for (const value of values) {
    const start = offset + WORD_BYTES;
    const isNull = value === null || value === undefined;
    const end = isNull ? start : element.write(value, buffer, start);
    buffer.writeInt32BE(isNull ? NULL_LENGTH : end - start, offset);
    offset = end;
  }
  return buffer;
}
