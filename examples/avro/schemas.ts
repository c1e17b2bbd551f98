/** Fetches schemas from the registry. Each failure of the registry is thrown, so that the write is retried. */
import {
  AvroDeserializer,
  type ClientConfig,
  RestError,
  SchemaRegistryClient,
  SerdeType,
} from '@confluentinc/schemaregistry';
import type { Type } from 'avsc';
import { longsAsText } from './payload.js';

/** The registry's code for "schema not found". The status 404 alone could also come from a proxy or a wrong path. */
const SCHEMA_NOT_FOUND = 40403;
/** A request runs inside the open transaction, so it must end long before the destination's `timeoutMs`. */
const REQUEST_TIMEOUT_MS = 3_000;
/** After a failure, the destination at once tries shorter lists. They must not each wait for the registry again. */
const PAUSE_MS = 1_000;

export type Schema = Type | 'unknown' | 'not Avro';

export class Schemas {
  readonly #registry: SchemaRegistryClient;
  /** The schema of an id never changes, so an outage stops only records with a new id. */
  readonly #known = new Map<number, Schema>();
  #failure: { readonly error: Error; readonly untilMs: number } | undefined;

  /** `subject` is any subject that the right registry has, usually `TOPIC-value`. */
  constructor(
    config: ClientConfig,
    private readonly subject: string,
  ) {
    // By default, the client waits without a timeout, and retries for seconds. Here, the copy retries.
    const createAxiosDefaults = { ...config.createAxiosDefaults, timeout: REQUEST_TIMEOUT_MS };
    this.#registry = new SchemaRegistryClient({ ...config, maxRetries: 0, createAxiosDefaults });
  }

  async get(id: number): Promise<Schema> {
    const known = this.#known.get(id);
    if (known !== undefined) return known;
    if (this.#failure !== undefined && performance.now() < this.#failure.untilMs) throw this.#failure.error;
    try {
      const schema = await this.#fetch(id);
      // An unknown id can still be registered.
      if (schema !== 'unknown') this.#known.set(id, schema);
      return schema;
    } catch (cause) {
      // The client caches each response with the status 200, even the error page of a proxy.
      this.#registry.clearCaches();
      // The error is not kept as `cause`, because it can contain the credentials of the request.
      const error = new Error(`cannot get schema ${id} from the registry: ${cause}`);
      this.#failure = { error, untilMs: performance.now() + PAUSE_MS };
      throw error;
    }
  }

  async #fetch(id: number): Promise<Schema> {
    const info = await this.#registry.getBySubjectAndId(this.subject, id).catch((error: unknown) => {
      if (error instanceof RestError && error.errorCode === SCHEMA_NOT_FOUND) return undefined;
      throw error;
    });
    if (info === undefined) {
      // An empty or a wrong registry knows no id at all. It lacks the subject too, so this call throws.
      await this.#registry.getAllVersions(this.subject);
      return 'unknown';
    }
    if ((info.schemaType ?? 'AVRO') !== 'AVRO') return 'not Avro';
    if (info.ruleSet) throw new Error('the schema has rules, such as encryption, which this recipe does not run');

    // A deserializer caches types by their text, although two versions with one text can refer to different schemas.
    const deserializer = new AvroDeserializer(this.#registry, SerdeType.VALUE, { typeHook: longsAsText });
    const [type] = await deserializer.toType(info);
    return type;
  }
}
