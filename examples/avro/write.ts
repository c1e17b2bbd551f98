/** Decodes Avro values to JSON, and passes them to the recipe for a mirror. The key of a record is text. */
import type { KafkaRecord } from 'isthmus/adapters/kafka';
import type pg from 'pg';
import * as mirror from '../postgres/mirror.js';
import { decoderOf } from './decode.js';
import type { Schemas } from './schemas.js';

export async function write(client: pg.PoolClient, records: readonly KafkaRecord[], schemas: Schemas): Promise<void> {
  const decode = decoderOf(schemas);
  const messages: KafkaRecord[] = [];
  for (const record of records) {
    // Do not catch this error. It rolls the transaction back, and the records are retried.
    const decoded = await decode(record);
    if (decoded.kind === 'undecodable') await mirror.onRejected(client, record, new Error(decoded.reason));
    else if (decoded.kind === 'tombstone') messages.push(record);
    else messages.push({ ...record, value: Buffer.from(JSON.stringify(decoded.value)) });
  }
  await mirror.write(client, messages);
}
