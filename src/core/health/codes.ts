/** The codes of problems. A published code keeps its name and its meaning. */

/** `critical`: messages are not replicated, were lost, or nothing shows that they are replicated. `warning`: anything else. */
export type ProblemSeverity = 'critical' | 'warning';

export interface ProblemKind {
  readonly severity: ProblemSeverity;
  /** The remedy for a problem that has no more specific one. */
  readonly remedy: string;
  /** How long the condition must last before it is a problem, in milliseconds; default 0. */
  readonly afterMs?: number;
  /** True if the problem stops replication at its place, and so explains the effects there. */
  readonly isCause?: boolean;
  /** True if the problem does not begin while another one explains it. */
  readonly isEffect?: boolean;
}

type Rules = Omit<ProblemKind, 'severity' | 'remedy'>;

const critical = (remedy: string, rules?: Rules): ProblemKind => ({ severity: 'critical', remedy, ...rules });
const warning = (remedy: string, rules?: Rules): ProblemKind => ({ severity: 'warning', remedy, ...rules });

const CAUSE = { isCause: true };
/** A restart or an unload of a broker makes calls fail for some seconds. That is not a problem yet. */
const FAILING = { afterMs: 30_000, isCause: true, isEffect: true };
const EFFECT = { afterMs: 60_000, isEffect: true };

/** All codes. Causes come before their effects, and the list of problems has the same order. */
export const PROBLEM_KINDS = Object.freeze({
  messagesLost: critical('remove the limit that deletes the backlog, and look for the missing messages'),
  copiesDiffer: critical('compare the clusters, and send the missing messages again'),
  newerVersion: critical('upgrade this process to the version that wrote the record'),
  recordUnreadable: critical('delete the record, which may repeat messages', CAUSE),
  clustersConfused: critical('correct serviceUrls and adminUrls', CAUSE),
  clusterUnusable: critical('repair the cluster, or correct its settings', CAUSE),
  clusterUnreachable: critical('check that the brokers run, and that this process can reach them', {
    ...FAILING,
    afterMs: 20_000,
  }),
  namespaceUnreadable: critical('grant the rights on the namespace, or repair the cluster'),
  topicMissing: critical('create the topic, or remove it from the configuration', CAUSE),
  topicUnusable: critical('repair the topic, or remove it from the configuration', CAUSE),
  moveRefused: critical('remove the cause, or remove the move from the configuration', CAUSE),
  cutoverUnfinished: critical('repeat the cut-over, or undo it', { afterMs: 30_000 }),
  fenceBroken: critical('stop the producers of the source, and repeat the cut-over'),
  fenceMissing: critical('let the role of isthmus produce on the source, or terminate the source', { afterMs: 30_000 }),
  policyBlocks: critical('change the policy of the namespace'),
  subscriptionUnknown: critical('correct the name under subscriptions, or create the subscription'),
  segmentFailed: critical('restart the process, and report the error', CAUSE),
  segmentStopped: critical('remove the cause', CAUSE),
  entryHeld: critical('remove the cause, or skip the entry', CAUSE),
  directionBlocked: critical('check the brokers of both clusters; the call is repeated', FAILING),
  sourceUnreadable: critical(
    'repair the source, or lift the limit on consumers or subscriptions that its answer names; the call is repeated',
    FAILING,
  ),
  destinationUnwritable: critical(
    'repair the destination, or lift the quota or the limit on producers that its answer names; the call is repeated',
    FAILING,
  ),
  stalled: critical(
    'look for a broker that does not answer, a dispatch rate, an open transaction or a full disk',
    FAILING,
  ),
  lagUnknown: critical('check that the source answers requests for the statistics of the topic', EFFECT),
  messagesMaybeLost: warning('remove the limit that deletes the backlog, and look for missing messages'),
  messagesNotKept: warning('create the topic on the destination, name it in topics, or set createTopics to true'),
  directionMissing: warning('add the direction to the configuration'),
  patternEmpty: warning('correct the pattern: * stands for any text without a slash'),
  moveAtRisk: warning('remove the cause before the cut-over, or accept its effect'),
  policyLimits: warning('change the policy of the namespace, or accept its limit'),
  stateNotPrepared: warning('prepare the state namespace, or name a layoutToken of a tenant admin'),
  paused: warning('resume replication; the backlog grows until then'),
  lagging: warning('remove the cause; if isthmus itself is at its limit, start more processes', {
    ...EFFECT,
    afterMs: 10_000,
  }),
  progressNotStored: warning('repair the state topic of the destination, or the source; the call is repeated', EFFECT),
  topicRemoved: warning('add the topic to the configuration again, or end its replication for good', {
    afterMs: 10_000,
  }),
  configurationRefused: warning('correct the file; the last valid configuration stays in force'),
  restartNeeded: warning('restart the process'),
  processSilent: warning('look into the log of that process, and restart it if it hangs'),
  layoutRefused: warning('name a layoutToken of a tenant admin, or set convergeLayouts to false', EFFECT),
  layoutUnknown: warning('check that both clusters answer, and that each has a leader', EFFECT),
  failoverAtRisk: warning('replicate the topic in both directions, and check that all its clusters answer', EFFECT),
  farFromSource: warning('run a process beside the source, and name that cluster in its nearCluster', {
    afterMs: 60_000,
  }),
  auditStalled: warning('remove the cause, or raise the rate limit of the audit', EFFECT),
});

export type ProblemCode = keyof typeof PROBLEM_KINDS;
