/** Gives the stored copies to `onCopies`, within their transaction. */
import type pg from 'pg';
import { batchesOf, type TopicChange } from '../ready-store/index.js';
import type { Borrowed, PoolConnections } from './connections.js';
import type { StoredCopies } from './types.js';
import { COPYING } from './write-functions.js';

export type OnCopies = (client: pg.PoolClient, copies: StoredCopies) => Promise<unknown>;

export type CopiesHook = (
  borrowed: Borrowed,
  changes: readonly TopicChange[],
  areStored: readonly boolean[],
) => Promise<void>;

export function copiesHookOf(connections: PoolConnections, onCopies: OnCopies): CopiesHook {
  return async ({ client, query }, changes, areStored) => {
    const nameTopic = (topic: string) => query(`SELECT set_config('${COPYING}', $1, true)`, [topic]);
    const withCopies = changes.filter(({ parts }, i) => areStored[i] === true && parts.length > 0);
    for (const { topic, parts } of withCopies) {
      await nameTopic(topic);
      for (const { origin, frames } of parts) {
        await connections.inTime(
          Promise.try(onCopies, client, { topic, origin: origin ?? '', batches: batchesOf(frames) }),
        );
      }
    }
    // This fails if the hook has caught the error of a statement. A COMMIT would then roll back without an error.
    if (withCopies.length > 0) await nameTopic('');
  };
}
