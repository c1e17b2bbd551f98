/**
 * A key for credentials, derived from a master secret and the cluster's salt with HKDF (RFC 5869). It encrypts with AES-256-GCM,
 * and makes fingerprints with HMAC-SHA-512.
 */
import {
  createCipheriv,
  createDecipheriv,
  createHmac,
  createSecretKey,
  hkdfSync,
  type KeyObject,
  randomBytes,
} from 'node:crypto';
import { IsthmusError } from '../../modules/errors.js';
import { fromBase64, lengthPrefixed } from './bytes.js';

const NONCE_BYTES = 12;
const TAG_BYTES = 16;
const LEAST_SALT_BYTES = 16;

const CIPHER = 'aes-256-gcm';
const PURPOSE = 'narad remote credential v1: ';
const BINDING_PURPOSE = 'narad-remote-credential-v1';

/**
 * The properties of a remote that its encrypted password is bound to. The password cannot be decrypted for another remote, or
 * after one of these properties has changed.
 */
export interface Binding {
  readonly name: string;
  /** The ID of the remote: 16 random lower-case hex digits. A remote that was created again has another ID. */
  readonly id: string;
  /** The remote's URL, as `canonicalUrl` returns it. Decryption needs exactly the same text; an extra slash makes it fail. */
  readonly url: string;
  readonly username: string;
  readonly trustAnchor: string;
}

/** Encodes the properties of a remote that its password is bound to, as additional authenticated data for AES-GCM. */
function authenticated({ name, id, url, username, trustAnchor }: Binding): Buffer {
  return lengthPrefixed(BINDING_PURPOSE, name, id, url, username, trustAnchor);
}

/** An encrypted password, as it is stored and sent. */
export interface Envelope {
  readonly v: 1;
  readonly kv: string;
  /** The encrypted password as padded standard base64: a nonce of 12 bytes, the ciphertext and a tag of 16 bytes. */
  readonly ct: string;
}

/** A key that encrypts the passwords of remotes. It is derived from a master secret and the salt of the cluster. */
export class CredentialKey {
  readonly kv: string;
  readonly #sealing: KeyObject;
  readonly #fingerprinting: KeyObject;

  /** Uses the secret as written: hex and base64 are not decoded, and white space is not removed. */
  constructor(secret: string, salt: Uint8Array) {
    if (salt.length < LEAST_SALT_BYTES) {
      throw new IsthmusError(
        'invalidArgument',
        `the salt has ${salt.length} bytes, it must have ${LEAST_SALT_BYTES} or more`,
      );
    }
    const derive = (label: string, length: number) =>
      Buffer.from(hkdfSync('sha512', secret, salt, PURPOSE + label, length));
    this.kv = derive('key id', 8).toString('hex');
    this.#sealing = createSecretKey(derive(`${CIPHER} key`, 32));
    this.#fingerprinting = createSecretKey(derive('fingerprint key', 64));
  }

  /**
   * Encrypts a remote's password with a random nonce. Count each call with `judgeSeal`, which limits the encryptions per key to
   * make a nonce collision unlikely. An attacker could recover two passwords that share a nonce.
   */
  seal(binding: Binding, password: string, nonce: Uint8Array = randomBytes(NONCE_BYTES)): Envelope {
    const cipher = createCipheriv(CIPHER, this.#sealing, nonce, { authTagLength: TAG_BYTES });
    cipher.setAAD(authenticated(binding));
    const sealed = [nonce, cipher.update(password, 'utf8'), cipher.final(), cipher.getAuthTag()];
    return { v: 1, kv: this.kv, ct: Buffer.concat(sealed).toString('base64') };
  }

  /** Decrypts a password. Returns undefined if the ciphertext or the binding was changed. */
  open(binding: Binding, ct: unknown): string | undefined {
    const bytes = fromBase64(ct);
    if (bytes === undefined || bytes.length <= NONCE_BYTES + TAG_BYTES) return undefined;
    const nonce = bytes.subarray(0, NONCE_BYTES);
    const decipher = createDecipheriv(CIPHER, this.#sealing, nonce, { authTagLength: TAG_BYTES });
    decipher.setAAD(authenticated(binding));
    decipher.setAuthTag(bytes.subarray(-TAG_BYTES));
    try {
      const text = Buffer.concat([decipher.update(bytes.subarray(NONCE_BYTES, -TAG_BYTES)), decipher.final()]);
      return new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(text);
    } catch {
      // All failures return the same result, so that an attacker who can write ciphertexts learns nothing from it.
      return undefined;
    }
  }

  /**
   * Returns 12 hex digits that identify a password of a remote: equal passwords have equal digits. Without the key, the digits
   * reveal nothing about the password.
   */
  fingerprint(remoteId: string, password: string): string {
    const hmac = createHmac('sha512', this.#fingerprinting).update(lengthPrefixed(remoteId, password));
    return hmac.digest('hex').slice(0, 12);
  }
}
