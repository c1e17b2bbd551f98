/** The first release wrapped secrets in a class, and took an address guard as an object. */

import { randomBytes } from 'node:crypto';
import { Guard as AddressGuard, type GuardOptions } from '../https-sender/address-filter/index.js';
import {
  type Binding,
  isStrongSecret as isStrongText,
  CredentialKeys as Keys,
} from '../https-sender/credentials/index.js';
import { IsthmusError } from '../modules/errors.js';
import { detached } from '../platform/index.js';

const SHOWN = '[secret]';

/** @deprecated Pass the secret as a string. @hidden */
export class Secret {
  readonly #text: string;

  constructor(text: string) {
    if (typeof text !== 'string' || text === '' || /\p{Surrogate}/u.test(text)) {
      throw new IsthmusError('invalidArgument', 'a secret must be a non-empty text without lone surrogates');
    }
    this.#text = text;
  }

  reveal(): string {
    return this.#text;
  }

  get byteLength(): number {
    return Buffer.byteLength(this.#text);
  }

  equals(other: Secret): boolean {
    return this.#text === other.#text;
  }

  toString(): string {
    return SHOWN;
  }

  toJSON(): string {
    return SHOWN;
  }
}

/** @deprecated Import it from `isthmus/https-sender`, where secrets are strings. @hidden */
export interface CredentialKeysOptions {
  readonly secret: Secret;
  readonly previousSecret?: Secret;
  readonly salt: Uint8Array;
}

/** @deprecated Import it from `isthmus/https-sender`, where secrets are strings. @hidden */
export class CredentialKeys extends Keys {
  constructor({ secret, previousSecret, salt }: CredentialKeysOptions) {
    super({ secret: secret.reveal(), salt, ...(previousSecret && { previousSecret: previousSecret.reveal() }) });
  }

  override seal(binding: Binding, password: Secret | string): ReturnType<Keys['seal']> {
    return super.seal(binding, typeof password === 'string' ? password : password.reveal());
  }
}

/** @deprecated Import it from `isthmus/https-sender`, where it takes a string. @hidden */
export function isStrongSecret(secret: Secret): boolean {
  return isStrongText(secret.reveal());
}

/** @deprecated Use `randomBytes(32)` of `node:crypto`. @hidden */
export function drawSalt(): Uint8Array {
  return randomBytes(32);
}

/** @deprecated Pass the options themselves to `sealRemote` of `isthmus/https-sender`. @hidden */
export class Guard extends AddressGuard {
  readonly options: GuardOptions;

  constructor(options: GuardOptions = {}) {
    super(options);
    this.options = detached(options);
  }
}
