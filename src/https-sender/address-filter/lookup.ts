/**
 * Applies the address guard inside a connection, as the `lookup` function of a socket or agent. The socket connects to the
 * checked addresses without a second name resolution, which an attacker could answer differently (DNS rebinding).
 */

import { isIP, type LookupFunction } from 'node:net';
import { isError } from '../../modules/errors.js';
import { canonicalHost } from './canonical.js';
import type { Guard, RefusalReason } from './guard.js';

/** Resolves a name to all its addresses, in order of preference. If this fails, the connection fails with the same error. */
export type ResolveHost = (host: string) => Promise<readonly string[]>;

export class DialRefused extends Error {
  override readonly name = 'DialRefused';

  constructor(readonly reason: RefusalReason) {
    super(`the address guard refused the connection: ${reason}`);
  }
}

export interface GuardedTarget {
  /** The host of the target server. Its TLS certificate must have this name. */
  readonly host: string;
  readonly port: number;
  readonly lookup: LookupFunction;
}

/**
 * Returns the connection options for a target server, or the reason why the address filter forbids it. Sockets must resolve the
 * host with the returned `lookup` function, which refuses every other host name.
 */
export function guardTarget(
  guard: Guard,
  target: { readonly host: string; readonly port: number },
  resolve: ResolveHost,
): GuardedTarget | RefusalReason {
  const reason = guard.refusal(target);
  const host = canonicalHost(target.host);
  if (reason !== undefined || host === undefined) return reason ?? 'address';
  const permitted = async (asked: string) => {
    if (canonicalHost(asked) !== host) throw new DialRefused('redirect');
    return guard.permitted(await resolve(host)).map((address) => ({ address, family: isIP(address) }));
  };
  const lookup: LookupFunction = (asked, { all, family }, callback) => {
    permitted(asked).then(
      (addresses) => {
        const wanted = addresses.filter((pinned) => !family || `IPv${pinned.family}`.endsWith(`${family}`));
        const [first] = wanted;
        if (first === undefined) callback(new DialRefused('address'), '', 0);
        else if (all) callback(null, wanted);
        else callback(null, first.address, first.family);
      },
      (error: unknown) => callback(isError(error) ? error : new Error(String(error)), '', 0),
    );
  };
  return { host, port: target.port, lookup };
}
