/** Reads Avro's bytes with `avsc`, the library inside Confluent's client, and corrects two of its habits. */
import avro, { type Schema, type Type } from 'avsc';

const LONG_AS_TEXT = avro.types.LongType.__with({
  fromBuffer: (bytes: Buffer) => bytes.readBigInt64LE().toString(),
  toBuffer: (text: string) => {
    const bytes = Buffer.alloc(8);
    bytes.writeBigInt64LE(BigInt(text));
    return bytes;
  },
  fromJSON: String,
  toJSON: Number,
  isValid: (value: unknown) => typeof value === 'string',
  compare: (a: string, b: string) => Math.sign(Number(BigInt(a) - BigInt(b))),
});

/** Decodes each `long` as decimal text. By default, `avsc` throws for a `long` beyond 2^53, although the record is good. */
export function longsAsText(schema: Schema): Type | undefined {
  const name = typeof schema === 'object' && 'type' in schema ? schema.type : schema;
  return name === 'long' ? LONG_AS_TEXT : undefined;
}

/** The reader of `avsc`. Like `_read`, it is not documented, so check this file when you change the version of `avsc`. */
interface Reader {
  pos: number;
}

/**
 * Like `type.fromBuffer`, but throws at the first read beyond the end. `avsc` checks that only afterwards. So damaged bytes
 * that announce a map or an array with billions of items would hang the process, or exhaust its memory.
 */
export function readPayload(type: Type, bytes: Buffer): unknown {
  const _read = (reader: Reader): unknown => {
    let position = reader.pos;
    Object.defineProperty(reader, 'pos', {
      get: () => position,
      set: (next: number) => {
        if (!(next <= bytes.length)) throw new Error('truncated buffer');
        position = next;
      },
    });
    return Reflect.get(type, '_read').call(type, reader);
  };
  return type.fromBuffer.call({ _read }, bytes);
}
