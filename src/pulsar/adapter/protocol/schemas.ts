/** Reads schemas of a topic from a broker, and registers new ones. */
import { refused } from './commands.js';
import type { Connection } from './connection.js';
import { type GetSchemaResult, type RegisterSchemaResult, SERVER_ERROR, type TopicSchema } from './types.js';

export async function getSchema(connection: Connection, topic: string, version?: Uint8Array): Promise<GetSchemaResult> {
  const result = await connection.repeatable({ topic, what: 'reading a schema' }, 'getSchemaResponse', (requestId) => ({
    getSchema: { requestId, topic, schemaVersion: version },
  }));
  if (result.type !== 'answered') return result;
  const { errorCode, errorMessage, schema, schemaVersion } = result.answer;
  if (errorCode !== undefined) return refused(errorCode, errorMessage);
  if (schema === undefined) return refused(SERVER_ERROR.topicNotFound, 'the answer has no schema');
  const { name, type, schemaData, properties = [] } = schema;
  // Copy the schema. Otherwise, it would keep the whole received buffer in memory.
  return {
    type: 'found',
    schema: { name, type, data: schemaData.slice(), properties },
    version: schemaVersion?.slice(),
  };
}

export async function getOrCreateSchema(
  connection: Connection,
  topic: string,
  schema: TopicSchema,
): Promise<RegisterSchemaResult> {
  const request = { topic, what: 'registering a schema' };
  const result = await connection.repeatable(request, 'getOrCreateSchemaResponse', (requestId) => ({
    getOrCreateSchema: { requestId, topic, schema: schemaFields(schema) },
  }));
  if (result.type !== 'answered') return result;
  const { errorCode, errorMessage, schemaVersion = new Uint8Array() } = result.answer;
  if (errorCode !== undefined) return refused(errorCode, errorMessage);
  return { type: 'registered', version: schemaVersion.slice() };
}

/** A schema as it is written in commands. */
export function schemaFields({ name, type, data, properties }: TopicSchema) {
  return { name, type, schemaData: data, properties };
}
