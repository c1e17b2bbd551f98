/** Decides which topic names a response may contain. Only the jobs without a topic can bring a name that their sender has not used. */
import type { TopicRule } from '../options.js';
import { type ClusterState, parseState, ruleWithout } from '../peers/index.js';
import type { ClusterStore } from '../store.js';

/** What the replication in this process knows about a sender. */
export interface KnownSender {
  readonly rule: TopicRule | undefined;
  readonly state: ClusterState | undefined;
}

/** Returns undefined if the sender may learn all names. Rejects if the record of the cluster is needed, and cannot be read. */
export async function ruleForSender(
  store: Pick<ClusterStore<unknown>, 'loadState'>,
  cluster: string,
  sender: string,
  known: KnownSender | undefined,
): Promise<TopicRule | undefined> {
  return known?.rule ?? ruleWithout(known?.state ?? parseState(await store.loadState(), cluster), sender);
}

/** An error of the store can name any topic. */
export function throwWithoutNames(rule: TopicRule | undefined, cause: unknown): never {
  if (rule === undefined) throw cause;
  throw new Error('a call of the store has failed. The response leaves the cause out, because it can name a topic');
}
