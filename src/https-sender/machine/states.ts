/** The states of a replication link, worst first. Partitions and links report the worst state that applies. */

/** The replication states that persist until an operator intervenes. */
const TO_FIX = [
  'remote_missing',
  'credential_unreadable',
  'node_insecure',
  'destination_refused',
  'target_has_remote_children',
  'target_replaced',
  'auth_failed',
  'forbidden',
  'target_missing',
  'target_read_only',
  'no_batch_produce',
  'redirect_refused',
  'tls_failed',
  'rejected_record',
  'record_too_large',
] as const;
const STALLED = [...TO_FIX, 'unavailable', 'throttled'] as const;
/** All states of a replication link, the worst first. */
export const SENDER_STATES = [...STALLED, 'unknown', 'paused', 'running'] as const;

/**
 * The state of a replication link or of one partition. The worst state that applies is reported.
 *
 * @useDeclaredType
 */
export type SenderState = (typeof SENDER_STATES)[number];
/** The states in which a problem prevents sending. */
export type StalledState = Exclude<SenderState, 'unknown' | 'paused' | 'running'>;
/** Why a node cannot use a remote at all. */
export type LookupState = Extract<SenderState, 'remote_missing' | 'credential_unreadable' | 'node_insecure'>;

const RANKS: ReadonlyMap<string, number> = new Map(SENDER_STATES.map((state, rank) => [state, rank]));

/** Ranks a replication state by severity; 0 is the worst. An unrecognized name gets the rank of the state `unknown`. */
function rankOf(state: string): number {
  return RANKS.get(state) ?? STALLED.length;
}

export function needsFix(state: SenderState): boolean {
  return rankOf(state) < TO_FIX.length;
}

export function isStalled(state: SenderState): state is StalledState {
  return rankOf(state) < STALLED.length;
}

/** A replication state, such as `running` or `throttled`. If an HTTP response caused it, `status` is the status code. */
export interface Condition {
  readonly state: SenderState;
  readonly status?: number | undefined;
}

/** Returns the first list element with the most severe state, or the state `running` for an empty list. */
export function worstOf(conditions: Iterable<Condition | undefined>): Condition {
  let worst: Condition = { state: 'running' };
  for (const each of conditions) if (each !== undefined && rankOf(each.state) < rankOf(worst.state)) worst = each;
  return worst;
}

export function stateOfClass(name: string): SenderState {
  return SENDER_STATES.find((state) => state === name) ?? 'unavailable';
}
