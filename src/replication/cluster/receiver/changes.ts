/** Returns the changed topics of this store to a sender. The receiver keeps no state for that, so any process can answer. */
import { refuseArgument } from '../../../modules/errors.js';
import type { TopicRule } from '../options.js';
import { checkedChanges } from '../records.js';
import type { ClusterStore, StoreChanges } from '../store.js';
import { admits, MISSING_RULE } from '../topic-rule.js';
import { type Changed, type ChangesJob, MAX_JOBS } from '../wire/index.js';
import { throwWithoutNames } from './disclosure.js';

export async function answerChanges<Data>(
  store: ClusterStore<Data>,
  { since }: ChangesJob,
  readRule: () => Promise<TopicRule | undefined>,
): Promise<Changed> {
  if (since !== undefined && typeof since !== 'string') refuseArgument('`since` of the job', since, 'a token');
  if (store.changes === undefined) return { type: 'changed' };
  const rule = await readRule();
  // Without a list, the sender checks its topics in turn. An empty list would hide a failover from it.
  if (rule === MISSING_RULE) return { type: 'changed' };
  let all: StoreChanges;
  try {
    all = checkedChanges(await store.changes(since));
  } catch (cause) {
    throwWithoutNames(rule, cause);
  }
  const changes = { token: all.token, topics: all.topics?.filter((name) => admits(rule, name)) };
  // The sender could not check more topics in one request anyway.
  return (changes.topics?.length ?? 0) > MAX_JOBS ? { type: 'changed' } : { type: 'changed', changes };
}
