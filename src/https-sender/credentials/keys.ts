/**
 * The credential keys of a node. The current key encrypts and decrypts. After a change of the master secret, the previous key
 * still decrypts older credentials.
 */
import { IsthmusError } from '../../modules/errors.js';
import { type Binding, CredentialKey, type Envelope } from './key.js';
import { isStrongSecret } from './rules.js';

/** The secrets and the salt from which `CredentialKeys` derives its keys. */
export interface CredentialKeysOptions {
  /** The master secret. It must pass `isStrongSecret`. */
  readonly secret: string;
  /** The previous master secret, after a rotation. Keep it configured until all credentials are re-encrypted. */
  readonly previousSecret?: string;
  /** The salt of the cluster: at least 16 random bytes, the same on all members. */
  readonly salt: Uint8Array;
}

/** Why a password cannot be decrypted. */
export type OpenFailure =
  /** A newer version of isthmus encrypted the password, in a format that this version cannot read. Upgrade this process. */
  | 'newerVersion'
  /** The encrypted password is malformed, or this node does not have the key that encrypted it. */
  | 'unknownKey'
  /** Decryption failed, because the ciphertext or the remote's authenticated settings, such as its URL, were modified. */
  | 'doesNotOpen';

/** A decrypted password, or why it cannot be decrypted. */
export type Opened =
  | {
      readonly type: 'opened';
      readonly password: string;
      /** A keyed hash of the password, as 12 hex digits. It is safe to display. */
      readonly fingerprint: string;
    }
  | { readonly type: 'failed'; readonly reason: OpenFailure };

/** The keys of a node. The current key encrypts and decrypts; the previous one still decrypts after a change of the secret. */
export class CredentialKeys {
  readonly current: CredentialKey;
  /** The previous key; undefined if there is none, or if it equals the current key. */
  readonly previous: CredentialKey | undefined;

  /** Throws `invalidArgument`, without showing secrets, for a weak master secret or a short salt. */
  constructor({ secret, previousSecret = secret, salt }: CredentialKeysOptions) {
    if (!isStrongSecret(secret)) {
      throw new IsthmusError(
        'invalidArgument',
        'the master secret is weak: it must be 32 or more random bytes, as hex or as padded base64',
      );
    }
    this.current = new CredentialKey(secret, salt);
    this.previous = previousSecret === secret ? undefined : new CredentialKey(previousSecret, salt);
  }

  seal(binding: Binding, password: string): { readonly envelope: Envelope; readonly fingerprint: string } {
    const { current } = this;
    return { envelope: current.seal(binding, password), fingerprint: current.fingerprint(binding.id, password) };
  }

  /** Decrypts a password with the key that encrypted it. Never throws: an invalid `envelope` gives a failure. */
  open(binding: Binding, envelope: unknown): Opened {
    const { v, kv, ct } = (envelope ?? {}) as { readonly [K in keyof Envelope]?: unknown };
    if (Number.isInteger(v) && Number(v) > 1) return { type: 'failed', reason: 'newerVersion' };
    const key = v === 1 ? [this.current, this.previous].find((candidate) => candidate?.kv === kv) : undefined;
    if (key === undefined) return { type: 'failed', reason: 'unknownKey' };
    const password = key.open(binding, ct);
    if (password === undefined) return { type: 'failed', reason: 'doesNotOpen' };
    return { type: 'opened', password, fingerprint: key.fingerprint(binding.id, password) };
  }
}
