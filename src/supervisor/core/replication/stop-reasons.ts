/** The reasons why a segment stops until an operator acts, and what the operator can do. */
export const STOP_REASONS = Object.freeze({
  held: 'An entry can be neither sent nor opened. If the destination refuses it, remove the cause: the replicator retries by itself. Otherwise make the layouts equal, or skip it. When its TTL ends, it is skipped.',
  fenced: 'A later session of another process has written the cursor of this segment. Stop one of the two processes.',
  pinLost:
    'The last sends cannot be read back, because a TTL, a quota or an operator moved the pin, and the destination has deleted them. Compare the topics, then remove the checkpoint to continue; that may create duplicates.',
  unauthorized:
    'The destination refuses the credentials. Grant the permissions or renew the secret. The replicator retries by itself.',
  unsupported:
    'The destination does not support replication. Upgrade it or remove it from the replication set. It retries by itself.',
  sourceWentBackwards:
    'The source topic was created again, and the destination would take its new entries for duplicates. Call `leave`, and then `createReplicator` with another name of the source cluster.',
  paused: 'Paused by an operator. Resume it.',
});

/**
 * Why a segment has stopped until an operator acts. `docs/reference/reasons.md` describes each.
 *
 * @useDeclaredType
 */
export type StopReason = keyof typeof STOP_REASONS;
