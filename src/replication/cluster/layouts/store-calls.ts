/** The calls of the store for layouts. The clock reports a call that hangs. */
import { inTransaction } from '../records.js';
import type { ClusterStore, TopicReads, TopicWork } from '../store.js';
import type { LayoutsOptions } from './options.js';

export interface StoreCalls {
  readonly keepsTags: boolean;
  read<Result>(name: string, work: (topic: TopicReads<unknown>) => Promise<Result>): Promise<Result>;
  write<Result>(name: string, work: TopicWork<unknown, Result>): Promise<Result>;
}

export function storeCallsOf({
  access,
  clock,
  keepsTags,
}: Pick<LayoutsOptions, 'access' | 'clock' | 'keepsTags'>): StoreCalls {
  async function call<Result>(
    what: string,
    topic: string,
    work: (store: ClusterStore<unknown>) => Promise<Result>,
  ): Promise<Result> {
    const outcome = await access.run('background', (store) => clock.call(what, () => work(store), { topic }));
    if ('cause' in outcome) throw outcome.cause;
    return outcome.value;
  }

  return {
    keepsTags: keepsTags === true,
    read: (name, work) => call('the read of the layout', name, (store) => work(store.topic(name))),
    write: (name, work) => call('the transaction for the layout', name, (store) => inTransaction(store, name, work)),
  };
}
