/** Returns the changed topics of this store to a sender. The receiver keeps no state for that, so any process can answer. */
import { refuseArgument } from '../../../modules/errors.js';
import { checkedChanges } from '../records.js';
import type { ClusterStore } from '../store.js';
import { type Changed, type ChangesJob, MAX_JOBS } from '../wire/index.js';

export async function answerChanges<Data>(store: ClusterStore<Data>, { since }: ChangesJob): Promise<Changed> {
  if (since !== undefined && typeof since !== 'string') refuseArgument('`since` of the job', since, 'a token');
  const changes = store.changes && checkedChanges(await store.changes(since));
  // The sender could not check more topics in one request anyway.
  return (changes?.topics?.length ?? 0) > MAX_JOBS ? { type: 'changed' } : { type: 'changed', changes };
}
