/** Finds the policies of the two namespaces that can stop a move, or make consumers miss or repeat messages after it. */
import { type Move, namespaceOf } from '../../../core/selection/index.js';
import type { Finding } from '../../../ports/index.js';
import { type NamespaceRules, namespaceRules } from '../admin/index.js';
import type { PulsarConnection } from '../cluster/connection.js';
import { policyFindings } from '../cluster/policy-findings.js';

type Note = Omit<Finding, 'where'>;

const risk = (what: string, remedy: string): Note => ({ severity: 'advice', code: 'moveAtRisk', what, remedy });

/** These policies mean something else for a move than for replication. */
const JUDGED_HERE = {
  deduplicates: false,
  backlogQuota: undefined,
  messageTtlSeconds: 0,
  subscriptionExpirationMinutes: 0,
};

/** The result is the same for all moves between two namespaces. */
export async function moveAdvice(
  { topic, as }: Move,
  from: PulsarConnection,
  to: PulsarConnection,
): Promise<readonly Finding[]> {
  const [source, destination] = await Promise.all([rulesOf(from, topic), rulesOf(to, as)]);
  const at = ({ name }: PulsarConnection, of: string, notes: readonly Note[]) =>
    notes.map((note) => ({ ...note, where: `namespace ${namespaceOf(of)} on cluster ${name}` }));
  const unread = [risk('its policies were not checked', 'name a layoutToken of a tenant admin, who may read them')];
  const use = (destinations: number, sources: number) => [{ destinations, sources, subscriptions: 1 }];
  const ofSource = source === undefined ? unread : policyFindings(source, { topics: use(1, 0), sources: [] });
  const ofDestination =
    destination === undefined
      ? unread
      : [
          ...policyFindings({ ...destination, ...JUDGED_HERE }, { topics: use(0, 1), sources: [source] }),
          ...risksOf(destination),
        ];
  const ofBrokers = await Promise.all([...new Set([from, to])].map(batchAcknowledgements));
  return [...at(from, topic, ofSource), ...at(to, as, ofDestination), ...ofBrokers.flat()];
}

async function rulesOf({ admin }: PulsarConnection, topic: string): Promise<NamespaceRules | undefined> {
  const read = await namespaceRules(admin, namespaceOf(topic));
  return read.type === 'ok' ? read.value : undefined;
}

/** Until the cut-over, all messages on the destination are the backlog of a subscription without consumers. */
function* risksOf({
  deduplicates,
  backlogQuota,
  messageTtlSeconds,
  subscriptionExpirationMinutes,
}: NamespaceRules): Iterable<Note> {
  if (deduplicates) {
    yield risk(
      'with deduplication, the brokers drop new messages of a named producer whose sequence ids are not above those of its moved ones',
      'give such producers new names at the cut-over, or let them continue with higher sequence ids',
    );
  }
  const remedy = 'lift it until the cut-over, because the destination keeps all messages of the move until then';
  if (typeof backlogQuota === 'object' && backlogQuota.bytes + backlogQuota.seconds > 0) {
    yield risk(`the destination has a backlog quota (${backlogQuota.policy})`, remedy);
  }
  if (typeof messageTtlSeconds === 'number' && messageTtlSeconds > 0) {
    yield risk(`the destination has a time to live of ${messageTtlSeconds} s`, remedy);
  }
  if (typeof subscriptionExpirationMinutes === 'number' && subscriptionExpirationMinutes > 0) {
    yield risk(`the destination has a limit of ${subscriptionExpirationMinutes} min for unused subscriptions`, remedy);
  }
}

async function batchAcknowledgements({ name, admin }: PulsarConnection): Promise<readonly Finding[]> {
  const setting = 'acknowledgmentAtBatchIndexLevelEnabled';
  const settings = await admin.brokerConfiguration();
  if (settings.type === 'ok' && settings.value[setting] !== 'false') return [];
  const state = settings.type === 'ok' ? 'is off' : 'cannot be read, and is off by default on Pulsar 4.0';
  const note = risk(`${setting} ${state}`, 'if it is off, consumers get a partly acknowledged batch again as a whole');
  return [{ ...note, where: `cluster ${name}` }];
}
