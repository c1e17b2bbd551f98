/**
 * Re-encrypts all credentials with the current key after a rotation of the master secret. A credential that changes in the
 * meantime keeps its newer ciphertext.
 */
import type { Binding, Envelope } from './key.js';
import type { CredentialKeys, OpenFailure } from './keys.js';

/** The encrypted password of a remote, with the values to which it is bound. */
export interface SealedRemote {
  readonly binding: Binding;
  readonly envelope: Envelope;
  readonly credentialVersion: number;
}

/** The store of encrypted credentials. If a call rejects, the re-encryption ends; it can be started again. */
export interface CredentialStore {
  list(): Promise<readonly SealedRemote[]>;
  /**
   * Stores a re-encrypted password if the remote's ID and credential version still match `expected` (compare-and-set). Must
   * increment that version, count the encryption by calling `judgeSeal`, and preserve the password's author and timestamp.
   */
  replace(expected: SealedRemote, envelope: Envelope): Promise<ReplaceResult>;
}

/** Whether a re-encrypted password was stored, and if not, why. */
export type ReplaceResult =
  | 'replaced'
  /** The re-encrypted password was not stored, because the remote was deleted or its credential changed concurrently. */
  | 'changed'
  /** The current key has reached the maximum safe number of encryptions (`SEAL_LIMIT`). */
  | 'keySpent';

/** The result of re-encrypting one remote's password. The outcome `current` means that no re-encryption was needed. */
export interface Reencrypted {
  readonly name: string;
  readonly outcome: ReplaceResult | OpenFailure | 'current';
}

/** Re-encrypts each remote's password with the current key. Passwords that cannot be decrypted stay unchanged. */
export async function reencrypt(keys: CredentialKeys, store: CredentialStore): Promise<Reencrypted[]> {
  const outcomes: Reencrypted[] = [];
  for (const sealed of await store.list()) {
    const { binding, envelope } = sealed;
    let outcome: Reencrypted['outcome'] = 'current';
    if (envelope.v !== 1 || envelope.kv !== keys.current.kv) {
      const opened = keys.open(binding, envelope);
      outcome =
        opened.type === 'failed'
          ? opened.reason
          : await store.replace(sealed, keys.current.seal(binding, opened.password));
    }
    outcomes.push({ name: binding.name, outcome });
  }
  return outcomes;
}
