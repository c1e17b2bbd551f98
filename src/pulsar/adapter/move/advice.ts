/** Finds the policies of the two topics that can stop a move, or make consumers miss or repeat messages after it. */
import { namespaceOf } from '../../../supervisor/core/selection/index.js';
import type { Finding } from '../../../supervisor/ports/index.js';
import { appliedPolicies, type NamespaceRules, policyNamed, rulesOf } from '../admin/index.js';
import { policyFindings } from '../connection/index.js';
import { type Attributes, type Facts, idleSeconds, levelsOf } from './inventory/index.js';

type Note = Omit<Finding, 'where'>;

const risk = (what: string, remedy: string): Note => ({ severity: 'advice', code: 'moveAtRisk', what, remedy });

/** These policies mean something else for a move than for replication. */
const JUDGED_HERE = {
  deduplicates: false,
  backlogQuotas: [],
  messageTtlSeconds: 0,
  subscriptionExpirationMinutes: 0,
};

/** Leaves out the policies that cannot be read, because the inventory names them. */
export function moveAdvice({ move, ...facts }: Facts): readonly Finding[] {
  const [source, destination] = [facts.source, facts.destination].map(appliedRules);
  const at = (cluster: string, { name, policies }: Attributes, notes: readonly Note[]) => {
    const owner = policies !== 'unreadable' && policies.size > 0 ? `topic ${name}` : `namespace ${namespaceOf(name)}`;
    return notes.map((note) => ({ ...note, where: `${owner} on cluster ${cluster}` }));
  };
  const use = (destinations: number, sources: number) => [{ destinations, sources, subscriptions: 1 }];
  const ofSource = source === undefined ? [] : policyFindings(source, { topics: use(1, 0), sources: [] });
  const ofDestination =
    destination === undefined
      ? []
      : [
          ...policyFindings({ ...destination, ...JUDGED_HERE }, { topics: use(0, 1), sources: [source] }),
          ...risksOf(destination),
        ];
  return [
    ...at(move.from, facts.source, [...ofSource, ...idleRisk(facts.source, 'source')]),
    ...at(move.to, facts.destination, [...ofDestination, ...idleRisk(facts.destination, 'destination')]),
    ...batchAcknowledgements(move.from, facts.source),
    ...batchAcknowledgements(move.to, facts.destination),
    ...seekRisk(move.to, facts.destination),
  ];
}

function appliedRules({ namespace, policies, broker }: Attributes): NamespaceRules | undefined {
  if (typeof namespace === 'string') return undefined;
  return rulesOf(appliedPolicies(namespace, policies === 'unreadable' ? new Map() : policies), broker);
}

function* idleRisk(attributes: Attributes, end: string): Iterable<Note> {
  const seconds = idleSeconds(levelsOf(policyNamed('inactiveTopicPolicies'), attributes).applied);
  if (!Number.isFinite(seconds)) return;
  yield risk(
    `the brokers delete the ${end} when it has had no producer and no backlog for ${seconds} s (delete_when_subscriptions_caught_up), and the move cannot end then`,
    'set inactiveTopicPolicies to delete_when_no_subscriptions until the move has ended',
  );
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
      'if such producers set their sequence ids themselves, switch deduplication off until the cut-over',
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

function batchAcknowledgements(cluster: string, { broker }: Attributes): readonly Finding[] {
  const setting = 'acknowledgmentAtBatchIndexLevelEnabled';
  if (broker !== undefined && broker[setting] !== 'false') return [];
  const state = broker === undefined ? 'cannot be read, and is off by default on Pulsar 4.0' : 'is off';
  const note = risk(`${setting} ${state}`, 'without it, consumers get a partly acknowledged batch again as a whole');
  return [{ ...note, where: `cluster ${cluster}` }];
}

/** A broker narrows a search for a time by when it has closed each ledger. For copies, that is the time of the move. */
function seekRisk(cluster: string, { broker }: Attributes): readonly Finding[] {
  const setting = 'managedLedgerCursorResetLedgerCloseTimestampMaxClockSkewMillis';
  if (!(Number(broker?.[setting]) >= 0)) return [];
  const what = 'a seek to a time before the move can deliver older messages too, if the copies fill several ledgers';
  return [{ ...risk(what, `if applications seek by time, set ${setting} to -1`), where: `cluster ${cluster}` }];
}
