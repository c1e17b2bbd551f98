import { IsthmusError } from '../../modules/errors.js';
import type { Binding } from './key.js';
import type { CredentialKeys, OpenFailure } from './keys.js';
import type { SealedRemote } from './reencrypt.js';

/**
 * A decrypted credential. It returns the Authorization header only for URLs of its remote, and never appears in logs or JSON.
 */
export class RemoteLogin {
  readonly #base: string;
  readonly #token: string;

  constructor(
    { url, username }: Binding,
    password: string,
    readonly fingerprint: string,
  ) {
    this.#base = url;
    this.#token = Buffer.from(`${username}:${password}`).toString('base64');
  }

  /**
   * The Authorization header (RFC 7617) for a request to this URL. Throws `invalidArgument`, without showing the URL, if the URL
   * is not below the URL of the remote.
   */
  authorizationFor(requestUrl: string): string {
    if (isBelow(this.#base, requestUrl)) return `Basic ${this.#token}`;
    throw new IsthmusError('invalidArgument', 'the credential of a remote can only be sent to that remote');
  }
}

function isBelow(base: string, requestUrl: string): boolean {
  const asked = URL.parse(requestUrl);
  if (asked === null) return false;
  const own = new URL(base);
  const isWithin = asked.pathname.startsWith(own.pathname.endsWith('/') ? own.pathname : `${own.pathname}/`);
  return asked.origin === own.origin && asked.username === '' && asked.password === '' && isWithin;
}

type Login = RemoteLogin | OpenFailure;

/** Decrypts each credential once, and not for each request. */
export class RemoteLogins {
  readonly #keys: CredentialKeys;
  /** Caches decrypted logins, keyed by the encrypted password together with the remote's properties. */
  #known = new Map<string, Login>();
  decrypts = 0;

  constructor(keys: CredentialKeys) {
    this.#keys = keys;
  }

  /** Returns each remote's login, or why it cannot be decrypted, by remote name. Evicts all other logins from the cache. */
  of(remotes: readonly SealedRemote[]): ReadonlyMap<string, Login> {
    const known = this.#known;
    this.#known = new Map();
    return new Map(
      remotes.map((remote) => {
        const { binding, envelope, credentialVersion } = remote;
        const key = JSON.stringify([binding, envelope, credentialVersion]);
        const login = known.get(key) ?? this.#login(remote);
        this.#known.set(key, login);
        return [binding.name, login];
      }),
    );
  }

  #login({ binding, envelope }: SealedRemote): Login {
    this.decrypts++;
    const opened = this.#keys.open(binding, envelope);
    return opened.type === 'failed' ? opened.reason : new RemoteLogin(binding, opened.password, opened.fingerprint);
  }
}
