/** Reads Avro's bytes with `avsc`, the library inside Confluent's client, and corrects three of its habits. */
import avro, { type ForSchemaOptions, type Schema, type Type } from 'avsc';

/** By default, `avsc` throws for a `long` beyond 2^53, although the record is good. */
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

/** The reader of `avsc`. Like `_read`, it is not documented, so check this file when you change the version of `avsc`. */
interface Reader {
  pos: number;
  readLong(): number;
  readString(): string;
}

/** The map of `avsc` is a plain object, which drops an entry with the key `__proto__`. */
class MapWithAnyKey extends avro.types.MapType {
  _read(reader: Reader): unknown {
    const map: Record<string, unknown> = Object.create(null);
    // The entries come in blocks. A negative count is followed by the size of its block.
    for (let count = reader.readLong(); count !== 0; count = reader.readLong()) {
      if (count < 0) reader.readLong();
      for (let i = 0; i < Math.abs(count); i++) map[reader.readString()] = this.valuesType._read(reader);
    }
    return map;
  }
}

/** Decodes each `long` as decimal text, and keeps each entry of a map. */
export function exactTypes(schema: Schema, options: ForSchemaOptions): Type | undefined {
  const name = typeof schema === 'object' && 'type' in schema ? schema.type : schema;
  if (name === 'long') return LONG_AS_TEXT;
  return name === 'map' && typeof schema === 'object' ? new MapWithAnyKey(schema, options) : undefined;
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
