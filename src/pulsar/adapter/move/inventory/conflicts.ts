/** Foresees the policies that the brokers of a destination refuse, because they check them against another policy or a setting. */
import {
  appliedPolicies,
  type Policy,
  policyNamed,
  policyValue,
  scopesOf,
  valuesOf,
  withScopes,
} from '../../admin/index.js';
import { describeValue } from './attributes.js';
import type { Attributes, Entry, Facts, Setting } from './facts.js';

const RETENTION = policyNamed('retention');
const SIZE_QUOTA = policyNamed('backlogQuota');
const QUOTAS = [SIZE_QUOTA, policyNamed('backlogQuota for age')];

/** Returns the attributes as they are after a policy is set. */
export function withSetting<T extends Attributes>(end: T, { policy: { name }, value, scope }: Setting): T {
  const { namespace, policies } = end;
  if (namespace === 'unreadable' || policies === 'unreadable') return end;
  return scope === 'namespace'
    ? { ...end, namespace: appliedPolicies(valuesOf(namespace), new Map([[name, value]])) }
    : { ...end, policies: withScopes(policies, name, { ...scopesOf(policies, name), [scope]: value }) };
}

/** Judges each entry as if those before it were carried. One that is left behind keeps its calls, so the brokers still decide. */
export function* withConflicts(entries: readonly Entry[], { move, destination }: Facts): Iterable<Entry> {
  let planned: Attributes = destination;
  for (const entry of entries) {
    const conflict = entry.sets && conflictOf(entry.sets, planned);
    if (conflict === undefined) {
      if (entry.sets) planned = withSetting(planned, entry.sets);
      yield entry;
    } else {
      const why = `the brokers of ${move.to} refuse it, because ${conflict.why}`;
      yield {
        ...entry,
        fate: 'leftBehind',
        why,
        remedy: `${conflict.remedy} on ${move.to}, or change it on the source`,
        canLose: true,
      };
    }
  }
}

/** The rules are the same in Pulsar 4.0 and 5.0. A check sees the values of its own scope and of the namespace, and no others. */
function conflictOf({ policy, value, scope }: Setting, end: Attributes): { why: string; remedy: string } | undefined {
  const { broker = {}, namespace, policies } = end;
  const isShared = scope === 'namespace';
  const seen = (other: Policy) =>
    (isShared || policies === 'unreadable' ? undefined : scopesOf(policies, other.name)[scope]) ??
    policyValue(other, valuesOf(namespace)[other.key ?? '']);
  const defaultQuota = Object.assign({}, ...QUOTAS.map((one) => limitsIn(one.ofBroker?.(broker))));
  if (policy === RETENTION) {
    const quotas = !isShared ? QUOTAS : QUOTAS.some(seen) ? [SIZE_QUOTA] : [];
    const quota = quotas.map((one) => seen(one) ?? defaultQuota).find((one) => reaches(one, value));
    return (
      quota && { why: `it must exceed the backlog quota there (${describeValue(quota)})`, remedy: 'lower that quota' }
    );
  }
  if (QUOTAS.includes(policy)) {
    const retention = seen(RETENTION);
    // For a namespace's quota by age, brokers check their default quota instead.
    if (!reaches(isShared && policy !== SIZE_QUOTA ? defaultQuota : value, retention)) return undefined;
    return {
      why: `a quota must be below the retention there (${describeValue(retention)})`,
      remedy: 'raise that retention',
    };
  }
  const above = (wanted: unknown, setting: string) =>
    Number(broker[setting]) > 0 && Number(wanted) > Number(broker[setting])
      ? { why: `their setting ${setting} is ${broker[setting]}`, remedy: 'raise that setting' }
      : undefined;
  if (policy.name === 'maxMessageSize') return above(value, 'maxMessageSize');
  const { topicType, defaultNumPartitions } = valuesOf(value);
  return policy.name === 'autoTopicCreation' && topicType === 'partitioned'
    ? above(defaultNumPartitions, 'maxNumPartitionsPerPartitionedTopic')
    : undefined;
}

function limitsIn(quota: unknown): object {
  return Object.fromEntries(Object.entries(valuesOf(quota)).filter(([, limit]) => Number(limit) > 0));
}

function reaches(quota: unknown, retention: unknown): boolean {
  const { limitSize, limitTime } = valuesOf(quota);
  const { retentionSizeInMB, retentionTimeInMinutes } = valuesOf(retention);
  const bytes = Number(retentionSizeInMB) * 1024 ** 2;
  const seconds = Number(retentionTimeInMinutes) * 60;
  return (bytes > 0 && Number(limitSize) >= bytes) || (seconds > 0 && Number(limitTime) >= seconds);
}
