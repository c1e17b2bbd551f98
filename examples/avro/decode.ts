/** Decodes records in Confluent's format: a zero byte, the schema id in four bytes, and Avro's bytes. */
import { isUtf8 } from 'node:buffer';
import type { Message } from '../postgres/message.js';
import { overrides } from './overrides.js';
import { readPayload } from './payload.js';
import type { Part, Schema, Schemas } from './schemas.js';

const PREFIX_BYTES = 5;
/** A node of the registry can learn a new schema later than the producer has used it. */
const NEW_SCHEMA_MS = 30_000;

/** A record that is brought back has no headers. */
export type Encoded = Message & { readonly headers?: readonly { readonly key: string }[] };

/** `message` has the id of the row as its key, and JSON or a tombstone as its value. */
export type Decoded = { readonly kind: 'message'; readonly message: Message } | Undecodable;
type Undecodable = { readonly kind: 'undecodable'; readonly reason: string };

/** Bytes are `foreign` if they name no Avro schema of the registry. */
type Read =
  | { readonly kind: 'value'; readonly value: unknown }
  | { readonly kind: 'foreign' | 'undecodable'; readonly reason: string };

/** A reason can quote the record, and PostgreSQL refuses a zero byte in a text. */
const undecodable = (reason: string): Undecodable => ({ kind: 'undecodable', reason: reason.replaceAll('\0', '') });

/** Returns a decoder for one list. It asks once for each id, also for an unknown id. It throws unless the record is at fault. */
export function decoderOf(schemas: Schemas): (record: Encoded) => Promise<Decoded> {
  const ofList = new Map<number, Schema>();

  async function read(bytes: Buffer, part: Part, timestampMs: number): Promise<Read> {
    if (bytes.length < PREFIX_BYTES || bytes[0] !== 0)
      return { kind: 'foreign', reason: 'no magic byte and schema id' };

    // 1. Get the schema. A failure of the registry is thrown.
    const id = bytes.readInt32BE(1);
    const schema = ofList.get(id) ?? (await schemas.get(id, part));
    ofList.set(id, schema);
    if (schema.kind === 'unusable')
      throw new Error(`the recipe cannot use schema ${id}: ${schema.cause}. Give that id an entry in overrides.ts`);
    if (schema.kind === 'set aside') return undecodable(`overrides.ts sets schema ${id} aside`);
    if (schema.kind === 'unknown' && Math.abs(Date.now() - timestampMs) < NEW_SCHEMA_MS)
      throw new Error(`the registry does not know schema ${id} yet`);
    if (schema.kind !== 'usable') return { kind: 'foreign', reason: `schema ${id} is ${schema.kind}` };

    // 2. Read the bytes. This step uses no network, so each failure is a fault of the record.
    try {
      return { kind: 'value', value: readPayload(schema.type, bytes.subarray(PREFIX_BYTES)) };
    } catch (error) {
      return undecodable(`the bytes of the ${part} do not fit schema ${id}: ${error}`);
    }
  }

  return async (record) => {
    const { headers = [], partition, offset, timestampMs } = record;
    if (headers.some((header) => header.key === '__value_schema_id' || header.key === '__key_schema_id'))
      throw new Error('the schema id is in a header, which this recipe does not read');
    let { key, value } = record;

    // 1. Decode the value, unless the record is a tombstone.
    if (value !== null) {
      const ofValue = await read(value, 'value', timestampMs);
      if (ofValue.kind !== 'value') return undecodable(ofValue.reason);
      value = Buffer.from(JSON.stringify(ofValue.value));
    }

    // 2. Decode the key, unless it is text. Beside a good value, a key of another format is no damage: all keys may have it.
    if (key !== null && overrides.idOfKey !== undefined) {
      key = Buffer.from(overrides.idOfKey(key));
    } else if (key !== null && !isText(key)) {
      const ofKey = await read(key, 'key', timestampMs);
      if (ofKey.kind === 'foreign')
        throw new Error(`the key is neither text nor Avro: ${ofKey.reason}. Set idOfKey in overrides.ts`);
      if (ofKey.kind !== 'value') return undecodable(ofKey.reason);
      key = ofKey.value === null ? null : Buffer.from(idOf(ofKey.value));
    }
    return { kind: 'message', message: { partition, offset, timestampMs, key, value } };
  };
}

function isText(bytes: Buffer): boolean {
  return isUtf8(bytes) && !bytes.includes(0);
}

/** A record becomes JSON. Its numbers become text as a `long` does, so that an id stays the same if an `int` is widened. */
function idOf(key: unknown): string {
  if (typeof key !== 'object') return String(key);
  return JSON.stringify(key, (_name, field) => (typeof field === 'number' ? String(field) : field));
}
