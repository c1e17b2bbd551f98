/**
 * Finds acknowledgements that are pending in a transaction. A broker delivers such messages to no consumer, also if they are only
 * a part of a batch. They look acknowledged, but come again if the transaction is aborted.
 */
import { checkInteger, isRecord } from '../../../modules/errors.js';
import { isClassic, type PulsarAdmin, plainName, topicPath } from '../admin/index.js';

export interface PendingAcknowledgements {
  /** The Pulsar topics on which an open transaction has acknowledged messages. */
  readonly open: readonly string[];
  /** The Pulsar topics for which the broker has transactions, but does not report them. Every segment of a scalable topic is one. */
  readonly unknown: ReadonlySet<string>;
}

const DISABLED = 'transactionCoordinatorEnabled';

/**
 * Asks about a subscription on some Pulsar topics. An answer without open transactions stays true as long as the subscription is
 * locked, because only its consumers can acknowledge. Rejects if a broker does not answer.
 */
export async function pendingAcknowledgements(
  admin: Pick<PulsarAdmin, 'read'>,
  topics: readonly string[],
  subscription: string,
): Promise<PendingAcknowledgements> {
  const ask = async (topic: string): Promise<number | 'disabled' | 'unknown'> => {
    // A segment has no such statistics. The name of its topic still shows whether the broker has transactions.
    const name = isClassic(topic) ? plainName(topic) : topic.replace(/^segment:\/\/(.*)\/[^/]*$/, '$1');
    const path = `../v3/transactions/pendingAckStats/${topicPath(name)}/${encodeURIComponent(subscription)}`;
    const result = await admin.read(path, countOf);
    if (result.type === 'ok') return isClassic(topic) ? result.value : 'unknown';
    if (result.reason.includes(DISABLED)) return 'disabled';
    if (result.type === 'unavailable') throw new Error(`the transactions of ${topic} cannot be read: ${result.reason}`);
    return 'unknown';
  };
  const [first, ...others] = topics;
  const answer = first === undefined ? 'disabled' : await ask(first);
  if (answer === 'disabled') return { open: [], unknown: new Set() };
  const answers = [answer, ...(await Promise.all(others.map((topic) => (isClassic(topic) ? ask(topic) : 'unknown'))))];
  return {
    open: topics.filter((_, i) => typeof answers[i] === 'number' && answers[i] > 0),
    unknown: new Set(topics.filter((_, i) => answers[i] === 'unknown')),
  };
}

/**
 * Throws while the outcome of acknowledgements is open. Ask before a read, because an abort during it would go unnoticed. Returns
 * the topics on which the bitmap of a batch proves nothing.
 */
export async function checkTransactions(
  { admin, cluster, subscription }: { admin: PulsarAdmin; cluster: string; subscription: string },
  topics: readonly string[],
): Promise<ReadonlySet<string>> {
  const { open, unknown } = await pendingAcknowledgements(admin, topics, subscription);
  if (open.length === 0) return unknown;
  const what = `an open transaction has acknowledged messages of ${subscription} on ${open[0]}`;
  throw new Error(`${cluster}: ${what}. Commit or abort it, or wait until its time limit ends it`);
}

/** A subscription has the state `None` until its first transaction. */
function countOf(value: unknown): number {
  const { state, ongoingTxnSize } = isRecord(value) ? value : {};
  if (state !== 'None' && state !== 'Ready') throw new Error(`their state is ${state}`);
  return checkInteger('ongoingTxnSize', ongoingTxnSize);
}
