/** The registry of schemas. All segments and partitions of a topic share its versions. */
import type { Body, Connection } from './connection.js';
import { type Disk, partsOf, type Schema } from './disk.js';
import { CODE } from './refusal.js';

export const DELETED: Schema = { type: 0, definition: '' };

const versionsOf = ({ schemas }: Disk, topic: string) => schemas.get(partsOf(topic).topic) ?? [];

/** Returns a version, or the latest one. A deletion hides itself and all earlier versions. */
export function schemaOf(disk: Disk, topic: string, version = -1): Schema | undefined {
  const fromThere = versionsOf(disk, topic).slice(version);
  return fromThere.some(({ type }) => type === DELETED.type) ? undefined : fromThere[0];
}

/** Returns the number of the version; undefined if the schema is refused. Only its type is compared with that of the latest one. */
export function registerSchema(disk: Disk, topic: string, schema: Schema): number | undefined {
  const versions = versionsOf(disk, topic);
  const known = versions.findLastIndex(
    ({ type, definition }) => type === DELETED.type || definition === schema.definition,
  );
  if (versions[known]?.type === schema.type) return known;
  if ((schemaOf(disk, topic)?.type ?? schema.type) !== schema.type) return undefined;
  disk.schemas.set(partsOf(topic).topic, [...versions, schema]);
  return versions.length;
}

export function deleteSchema(disk: Disk, topic: string): void {
  disk.schemas.set(partsOf(topic).topic, [...versionsOf(disk, topic), DELETED]);
}

const bytesOf = (version: number) => Uint8Array.of(0, 0, 0, 0, 0, 0, 0, version);

export function tellSchema(connection: Connection, { requestId, topic, schemaVersion }: Body<'getSchema'>): void {
  const { disk } = connection.broker;
  // Only the question for the latest version shows a deletion.
  const found = schemaVersion ? schemaOf(disk, topic, schemaVersion.at(-1)) : versionsOf(disk, topic).at(-1);
  const { code = CODE.topicNotFound, message = 'No schema' } = connection.whyRefused(topic) ?? {};
  if (found === undefined || code !== CODE.topicNotFound) {
    return connection.write({ getSchemaResponse: { requestId, errorCode: code, errorMessage: message } });
  }
  const schema = { name: partsOf(topic).topic, type: found.type, schemaData: Buffer.from(found.definition) };
  const version = schemaVersion ?? bytesOf(versionsOf(disk, topic).length - 1);
  connection.write({ getSchemaResponse: { requestId, schema, schemaVersion: version } });
}

export function addSchema(connection: Connection, { requestId, topic, schema }: Body<'getOrCreateSchema'>): void {
  const { broker } = connection;
  const refuse = (errorCode: number, errorMessage: string) =>
    connection.write({ getOrCreateSchemaResponse: { requestId, errorCode, errorMessage } });
  const refusal = connection.whyRefused(topic, 'produce');
  if (refusal !== undefined) return refuse(refusal.code, refusal.message);
  if (broker.topic(topic) === undefined) return refuse(CODE.topicNotFound, 'Topic not found');
  const definition = Buffer.from(schema.schemaData).toString();
  const version = registerSchema(broker.disk, topic, { type: schema.type, definition });
  if (version === undefined) return refuse(CODE.incompatibleSchema, 'Incompatible schema');
  connection.trace(() => `has the schema version ${version} on ${topic}`);
  connection.write({ getOrCreateSchemaResponse: { requestId, schemaVersion: bytesOf(version) } });
}
