/** Translates schema versions between two clusters, because each cluster numbers the versions of a topic itself. */
import { getOrCreate } from '../../platform/index.js';
import type { SchemaTranslation, SchemaTranslator } from '../../ports/index.js';
import { type PulsarClient, type Refusal, SERVER_ERROR } from './protocol/index.js';

/** The cluster and the topic from which `schemaTranslator` reads schemas. */
export interface SchemaSource {
  readonly client: PulsarClient;
  readonly topic: string;
}

/** The cluster and the topic on which `schemaTranslator` registers schemas. */
export interface SchemaDestination {
  readonly client: PulsarClient;
  /**
   * Returns the Pulsar topic to use for schema requests. The topic of any segment will do, because all segments have the same
   * schema. If the promise rejects, the function is called again.
   */
  readonly topic: () => Promise<string>;
}

/**
 * Returns the schema version of the destination for a schema version of the source. If necessary, the schema is registered on
 * the destination. Each call asks both clusters, because a deleted schema's version can be given to a new one; concurrent calls
 * share their answer. `incompatible` means that the destination refuses the schema, or that the source never had it.
 */
export function schemaTranslator(source: SchemaSource, destination: SchemaDestination): SchemaTranslator {
  const running = new Map<string, Promise<SchemaTranslation>>();
  const latest = new Map<string, SchemaTranslation>();
  const translate = async (key: string, version: Uint8Array): Promise<SchemaTranslation> => {
    const found = await source.client.getSchema(source.topic, version);
    if (found.type !== 'found') {
      const failure = refused(found, SERVER_ERROR.topicNotFound, 'the source does not have this schema version');
      // Producers that were connected when their schema was deleted go on using its version.
      return (failure.type === 'incompatible' ? latest.get(key) : undefined) ?? failure;
    }
    const registered = await destination.client.getOrCreateSchema(await destination.topic(), found.schema);
    if (registered.type !== 'registered') {
      latest.delete(key);
      return refused(registered, SERVER_ERROR.incompatibleSchema, 'the destination refuses the schema');
    }
    const translation = { type: 'translated', version: registered.version } as const;
    latest.set(key, translation);
    return translation;
  };
  return {
    translate(version) {
      const key = Buffer.from(version).toString('hex');
      return getOrCreate(running, key, () => translate(key, version).finally(() => running.delete(key)));
    },
  };
}

function refused(refusal: Refusal, incompatible: number, what: string): SchemaTranslation {
  if (refusal.type === 'unreachable') return { type: 'unknown', reason: refusal.reason };
  const { code, message } = refusal;
  if (code === incompatible) return { type: 'incompatible', reason: `${what}: ${message}` };
  return { type: 'unknown', reason: `${message} (error ${code})` };
}
