/**
 * Limits each key to 2^30 password encryptions, to keep a collision of the random 96-bit nonces unlikely. A refused password
 * change also counts towards the limit, because its ciphertext has already been written to the cluster's replicated log.
 */
import { IsthmusError, show } from '../../modules/errors.js';

/** The maximum number of encryptions per key. After that, the key can only decrypt. */
export const SEAL_LIMIT = 2 ** 30;
/** The number of encryptions per key at which the operator should rotate the master secret. */
export const SEAL_WARNING = 2 ** 29;

/** The counts of encryptions by key id. */
export type SealCounts = Readonly<Record<string, SealCount>>;

/** How many passwords one key has encrypted. */
export interface SealCount {
  readonly count: number;
  /** When this key was first used to encrypt a password, in milliseconds since the epoch. */
  readonly firstSealMs: number;
}

/** A request to store a password that the key with the id `kv` has encrypted. */
export interface SealProposal {
  readonly kv: string;
  /** A new salt for the cluster, in base64. Present only if the cluster had none, so that the node had to create one. */
  readonly salt?: string;
  /**
   * When the password change was proposed, in milliseconds since the epoch. All nodes record this timestamp of the proposing
   * node, so that they store the same value despite clock skew.
   */
  readonly proposedAtMs: number;
}

/** The result of `judgeSeal`: whether an encrypted password may be stored. */
export type SealVerdict =
  /** Store the encrypted password, and `salt` as the cluster's salt. `nearLimit` warns that the key must be rotated soon. */
  | { readonly type: 'accepted'; readonly salt: string; readonly nearLimit: boolean }
  /** The encryption key was not derived from the cluster's salt. Create the salt if it is missing, then encrypt again. */
  | { readonly type: 'saltRace' }
  /** The key has reached its maximum number of encryptions. Rotate the master secret. */
  | { readonly type: 'keySpent' };

/**
 * Checks the salt and the key's usage limit before an encrypted password is stored. Call it before any other validation, and
 * persist the returned `counts` even if the password is refused. Throws `invalidArgument` for an invalid key ID.
 */
export function judgeSeal(
  stored: { readonly counts: SealCounts; readonly salt?: string },
  { kv, salt: carried, proposedAtMs }: SealProposal,
): { readonly counts: SealCounts; readonly verdict: SealVerdict } {
  if (!/^[0-9a-f]{16}$/.test(kv)) {
    throw new IsthmusError('invalidArgument', `key id is ${show(kv)}: it must be 16 lower-case hex digits`);
  }
  const { count, firstSealMs } = stored.counts[kv] ?? { count: 0, firstSealMs: proposedAtMs };
  const counts = { ...stored.counts, [kv]: { count: count + 1, firstSealMs } };
  const salt = stored.salt ?? carried;
  if (salt === undefined || (carried !== undefined && carried !== salt)) {
    return { counts, verdict: { type: 'saltRace' } };
  }
  if (count >= SEAL_LIMIT) return { counts, verdict: { type: 'keySpent' } };
  return { counts, verdict: { type: 'accepted', salt, nearLimit: count + 1 >= SEAL_WARNING } };
}
