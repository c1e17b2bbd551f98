/** Creates a remote, or gives it a new password. The password in the result is encrypted, so it may be stored and sent. */
import { randomBytes } from 'node:crypto';
import { isIP } from 'node:net';
import { IsthmusError } from '../../modules/errors.js';
import { systemClock, within } from '../../platform/index.js';
import {
  canonicalUrl,
  Guard,
  type GuardOptions,
  type RefusalReason,
  type ResolveHost,
} from '../address-filter/index.js';
import {
  type CredentialKeys,
  checkCaPem,
  checkPassword,
  checkRemoteName,
  checkUsername,
  trustAnchorOf,
} from '../credentials/index.js';
import { checkLimits, DEFAULT_LIMITS } from '../machine/index.js';
import type { StoredLimits, StoredRemote } from '../ports/index.js';
import { systemResolver } from './transport.js';

const RESOLVE_MS = 5_000;

/** A remote as an operator enters it, with its password in plain text. */
export interface RemoteDraft {
  /** The name of the remote: a letter a-z, then up to 62 of a-z, 0-9 and hyphen. */
  readonly name: string;
  /** The URL of the target server: https, at most 2,048 bytes, without user, query and fragment; it may have a path. */
  readonly url: string;
  /** The user on the target server: 1 to 64 letters, digits, dots, underscores and hyphens. */
  readonly username: string;
  /** The password of the user: 24 to 72 bytes of UTF-8. */
  readonly password: string;
  /** The trusted certificate authorities of the target server: 1 to 16 certificates in PEM. Default: those of Node. */
  readonly caPem?: string;
  readonly limits?: Partial<StoredLimits>;
}

/** The options of `sealRemote`. */
export interface SealOptions {
  readonly keys: CredentialKeys;
  /** The hosts and addresses that the sender may connect to. Use the same options as for `createRemoteSender`. */
  readonly guard?: GuardOptions;
  readonly resolve?: ResolveHost;
  /** The remote whose credential is replaced; absent for a new remote. */
  readonly stored?: StoredRemote;
}

/** The result of `sealRemote`: a remote with its password encrypted, or why its address is refused. */
export type SealedDraft =
  | { readonly type: 'sealed'; readonly remote: StoredRemote; readonly fingerprint: string }
  /** Connections to this host and port are forbidden, or the host name was not resolved within 5 s (`unresolved`). */
  | { readonly type: 'refused'; readonly reason: RefusalReason | 'unresolved' };

/** Validates a remote and encrypts its password. Throws `invalidArgument` for invalid values, without showing secrets. */
export async function sealRemote(draft: RemoteDraft, options: SealOptions): Promise<SealedDraft> {
  const { keys, guard, resolve = systemResolver, stored } = options;
  const sealed = sealedRemote(draft, keys, { stored });
  const refusal = await refusalOf(new Guard(guard), canonicalUrl(draft.url), resolve);
  return refusal === undefined ? { type: 'sealed', ...sealed } : { type: 'refused', reason: refusal };
}

/** Like `sealRemote`, but does not check whether connections to the URL are allowed. A new remote gets a new ID. */
export function sealedRemote(
  { name, url, username, password, caPem, limits }: RemoteDraft,
  keys: CredentialKeys,
  { stored, leastPasswordBytes }: { readonly stored?: StoredRemote | undefined; readonly leastPasswordBytes?: number },
): { readonly remote: StoredRemote; readonly fingerprint: string } {
  if (stored !== undefined && stored.binding.name !== name) {
    throw new IsthmusError('invalidArgument', 'the name of a remote cannot change');
  }
  const binding = {
    name: checkRemoteName(name),
    id: stored?.binding.id ?? randomBytes(8).toString('hex'),
    url: canonicalUrl(url).href,
    username: checkUsername(username),
    trustAnchor: trustAnchorOf(caPem),
  };
  const { envelope, fingerprint } = keys.seal(binding, checkPassword(password, leastPasswordBytes));
  const remote = {
    binding,
    envelope,
    revision: (stored?.revision ?? 0) + 1,
    credentialVersion: (stored?.credentialVersion ?? 0) + 1,
    limits: checkLimits({ ...(stored?.limits ?? DEFAULT_LIMITS), ...limits }),
    passwordSetMs: Date.now(),
    ...(caPem !== undefined && { caPem: checkCaPem(caPem) }),
  };
  return { remote, fingerprint };
}

async function refusalOf(
  guard: Guard,
  url: { readonly host: string; readonly port: number },
  resolve: ResolveHost,
): Promise<RefusalReason | 'unresolved' | undefined> {
  const reason = guard.refusal(url);
  if (reason !== undefined || isIP(url.host) !== 0) return reason;
  const addresses = await within(systemClock, RESOLVE_MS, () => resolve(url.host)).catch(() => 'late' as const);
  if (addresses === 'late') return 'unresolved';
  return guard.permitted(addresses).length === 0 ? 'address' : undefined;
}
