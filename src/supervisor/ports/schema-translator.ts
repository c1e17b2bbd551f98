import type { SchemaTranslation } from '../core/replication/index.js';

/**
 * Finds the version number that the remote uses for a schema of the source, because each cluster numbers the versions itself.
 * Registers the schema on the remote if necessary.
 */
export interface SchemaTranslator {
  /**
   * Translates a source entry's schema version to the remote's. The replicator caches the result. It asks again for each new
   * producer and every 30 seconds, because a deleted schema's version can be given to a new schema.
   */
  translate(version: Uint8Array): Promise<SchemaTranslation>;
}
