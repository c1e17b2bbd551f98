/** Decodes records in Confluent's format: a zero byte, the schema id in four bytes, and Avro's bytes. */
import type { KafkaRecord } from 'isthmus/adapters/kafka';
import { readPayload } from './payload.js';
import type { Schema, Schemas } from './schemas.js';

const PREFIX_BYTES = 5;
/** A node of the registry can learn a new schema later than the producer has used it. */
const NEW_SCHEMA_MS = 30_000;

export type Decoded =
  | { readonly kind: 'value'; readonly value: unknown }
  | { readonly kind: 'tombstone' }
  | { readonly kind: 'undecodable'; readonly reason: string };

/** A reason can quote the record, and PostgreSQL refuses a zero byte in a text. */
const undecodable = (reason: string): Decoded => ({ kind: 'undecodable', reason: reason.replaceAll('\0', '') });

/** Returns a decoder for one list. It asks once for each id, also for an unknown id. It throws if a retry may help. */
export function decoderOf(schemas: Schemas): (record: KafkaRecord) => Promise<Decoded> {
  const ofList = new Map<number, Schema>();

  return async ({ value, headers, timestampMs }) => {
    if (value === null) return { kind: 'tombstone' };
    if (headers.some(({ key }) => key === '__value_schema_id'))
      throw new Error('the schema id is in a header, which this recipe does not read');
    if (value.length < PREFIX_BYTES || value[0] !== 0) return undecodable('no magic byte and schema id');

    // 1. Get the schema. A failure of the registry is thrown.
    const id = value.readInt32BE(1);
    const schema = ofList.get(id) ?? (await schemas.get(id));
    ofList.set(id, schema);
    if (schema === 'unknown' && Math.abs(Date.now() - timestampMs) < NEW_SCHEMA_MS)
      throw new Error(`the registry does not know schema ${id} yet`);
    if (typeof schema === 'string') return undecodable(`schema ${id} is ${schema}`);

    // 2. Read the bytes. This step uses no network, so each failure is a fault of the record.
    try {
      return { kind: 'value', value: readPayload(schema, value.subarray(PREFIX_BYTES)) };
    } catch (error) {
      return undecodable(`the bytes do not fit schema ${id}: ${error}`);
    }
  };
}
