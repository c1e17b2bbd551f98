/**
 * The checks that each member of the cluster runs before a replication link is created or resumed, and when an operator tests a
 * remote. Each member uses its own credential and connections, as it will for sending. The first failed check ends the run.
 */
import { childrenListing, describeRequest, jsonObject, listingRequest, readClass, readRequest } from './answers.js';
import { emptyBatchClass, emptyBatchRequest, maxMessagesOf, overfullBatchRequest } from './capabilities.js';
import type { HttpOutcome, ParentTopic, RemoteLookup, SenderRequest } from './ports.js';

/**
 * Maps each error class of a failed remote check to the HTTP status that an API should return. The order is the priority: if
 * cluster members report different errors, the one listed first is shown.
 */
export const CHECK_STATUS = {
  old_release: 412,
  unreachable: 412,
  node_insecure: 412,
  credential_unreadable: 412,
  remote_missing: 412,
  stale: 412,
  target_disagreement: 412,
  throttled: 429,
  destination_refused: 409,
  tls_failed: 409,
  target_security_off: 409,
  auth_failed: 409,
  forbidden: 409,
  admin_credential: 409,
  target_missing: 409,
  target_is_source: 409,
  target_is_delay_child: 409,
  target_is_stub: 409,
  target_has_remote_children: 409,
  schema_mismatch: 409,
  no_batch_produce: 409,
  redirect_refused: 502,
  edge: 502,
  unavailable: 503,
  unknown: 409,
} as const;

/**
 * Why the check of a target server has failed.
 *
 * @useDeclaredType
 */
export type CheckClass = keyof typeof CHECK_STATUS;

/** A finding of the check of a target server that does not prevent sending. */
export type CheckWarning =
  | 'certificate_ends_soon'
  | 'target_has_schema'
  | 'no_loop_detection'
  | 'no_topic_id'
  | 'users_not_served'
  | 'short_retention'
  | 'small_batches';

/** Asks one cluster member to check whether it can send records to a given topic on a remote. */
export interface MemberCheck {
  readonly remote: string;
  readonly topic: string;
  readonly parent: ParentTopic;
  readonly credentialVersion: number;
}

export interface MemberPorts {
  readonly lookup: RemoteLookup;
  /**
   * True if the operator has configured a host allowlist. Without an allowlist, connection tests hide round-trip times and server
   * capabilities, so that users cannot abuse these tests to scan the network.
   */
  readonly hasAllowedHosts: boolean;
  readonly nowMs: number;
  /** Sends a request, and resolves even if it fails. The caller enforces a timeout of 15 s for all checks together. */
  send(request: SenderRequest): Promise<HttpOutcome>;
  /** How long it took to establish the last connection to the remote, in milliseconds. */
  dialMs(): number | undefined;
}

/** What one member of the cluster has found when it checked a target server. */
export interface MemberReport {
  readonly member: string;
  readonly class?: CheckClass;
  readonly credentialVersion?: number;
  /** The ID of the target topic; empty if the target server has no topic IDs. */
  readonly targetId?: string;
  readonly warnings: readonly CheckWarning[];
  readonly rttMs?: number;
  readonly recordsPerSecond?: number;
}

interface Finding {
  readonly class?: CheckClass | undefined;
  readonly warnings?: readonly CheckWarning[];
  readonly targetId?: string;
}

const CERTIFICATE_WARNING_MS = 14 * 24 * 3_600_000;
const PASSED: Finding = {};

/** The target server must refuse a request without credentials; otherwise, everyone could use it. */
function judgeUnauthorized(outcome: HttpOutcome): Finding {
  const status = outcome.type === 'answer' ? outcome.status : 0;
  if (status === 401) return PASSED;
  return { class: status >= 200 && status < 300 ? 'target_security_off' : readClass(outcome) };
}

/** The target topic must exist, accept records, differ from the source topic, and have the same schema if both have one. */
function judgeDescription(outcome: HttpOutcome, parent: ParentTopic, nowMs: number): Finding {
  const failed = readClass(outcome);
  if (failed !== undefined || outcome.type !== 'answer') return { class: failed };
  const topic = jsonObject(outcome);
  if (topic === undefined) return { class: 'edge' };
  if (typeof topic.fanout_delay_ms === 'number' && topic.fanout_delay_ms > 0) return { class: 'target_is_delay_child' };
  if (topic.remote !== undefined && topic.remote !== null) return { class: 'target_is_stub' };
  const id = typeof topic.id === 'string' ? topic.id : '';
  if (isSource(topic, id, parent)) return { class: 'target_is_source' };
  const schema = compactSchema(topic.schema);
  const own = compactSchema(parent.schema);
  if (schema !== undefined && own !== undefined && schema !== own) return { class: 'schema_mismatch' };
  const warnings: CheckWarning[] = [];
  if (schema !== undefined && own === undefined) warnings.push('target_has_schema');
  const endMs = outcome.certificateEndMs;
  if (endMs !== undefined && endMs - nowMs < CERTIFICATE_WARNING_MS) warnings.push('certificate_ends_soon');
  return { targetId: id, warnings };
}

function isSource(topic: Record<string, unknown>, id: string, parent: ParentTopic): boolean {
  if (id !== '' || parent.id !== '') return id === parent.id;
  return topic.name === parent.name && topic.created_at === parent.createdAt;
}

/** The schema without white space; the order of its fields is kept. */
function compactSchema(schema: unknown): string | undefined {
  if (schema === undefined || schema === null || schema === '') return undefined;
  if (typeof schema !== 'string') return JSON.stringify(schema);
  try {
    return JSON.stringify(JSON.parse(schema));
  } catch {
    return schema.replace(/\s+/g, '');
  }
}

/** The target topic must not replicate to remotes itself, because records could then travel in a circle. */
function judgeChildren(outcome: HttpOutcome): Finding {
  const listing = childrenListing(outcome);
  if (listing === undefined) return { class: readClass(outcome) ?? 'edge' };
  if (listing.hasRemoteChild) return { class: 'target_has_remote_children' };
  if (listing.topicId === undefined) return { warnings: ['no_loop_detection'] };
  return PASSED;
}

/** The credential must not belong to an administrator, so listing all users must fail. Only the HTTP status matters. */
function judgeUsers(outcome: HttpOutcome): Finding {
  const status = outcome.type === 'answer' ? outcome.status : 0;
  if (status === 403) return PASSED;
  if (status === 200) return { class: 'admin_credential' };
  if (status === 404) return { warnings: ['users_not_served'] };
  return { class: readClass(outcome) ?? 'unknown' };
}

export async function checkMember(
  member: string,
  { lookup, hasAllowedHosts, nowMs, send, dialMs }: MemberPorts,
  { topic, parent, credentialVersion }: MemberCheck,
): Promise<MemberReport> {
  if (lookup.state !== 'ready') return { member, class: lookup.state, warnings: [] };
  const known = { member, credentialVersion: lookup.credentialVersion };
  if (lookup.credentialVersion !== credentialVersion) return { ...known, class: 'stale', warnings: [] };
  const checks: readonly (readonly [SenderRequest, (outcome: HttpOutcome) => Finding])[] = [
    [describeRequest(topic, false), judgeUnauthorized],
    [describeRequest(topic), (outcome) => judgeDescription(outcome, parent, nowMs)],
    [listingRequest(topic), judgeChildren],
    [emptyBatchRequest(topic), (outcome) => ({ class: emptyBatchClass(outcome) })],
    [readRequest('/v1/users'), judgeUsers],
  ];
  const warnings: CheckWarning[] = [];
  let targetId = '';
  for (const [request, judge] of checks) {
    const found = judge(await send(request));
    warnings.push(...(found.warnings ?? []));
    if (found.class !== undefined) return { ...known, class: found.class, warnings };
    targetId = found.targetId ?? targetId;
  }
  if (targetId === '') warnings.push('no_topic_id');
  if (!hasAllowedHosts) return { ...known, targetId, warnings };
  if (maxMessagesOf(await send(overfullBatchRequest(topic))) === 100) warnings.push('small_batches');
  const rttMs = Math.round(dialMs() ?? 0);
  return { ...known, targetId, warnings, rttMs, recordsPerSecond: Math.floor(100_000 / (rttMs + 5)) };
}
