/**
 * Bearer credentials (RFC 6750): checks tokens, and finds the cluster that a token belongs to. No error message shows a token.
 */

import { createHash, timingSafeEqual } from 'node:crypto';
import { IsthmusError } from '../../modules/errors.js';

const TOKEN = /^[A-Za-z0-9\-._~+/]+=*$/;
const AUTHORIZATION = /^bearer +([^ ]+)$/i;

/** Throws `invalidArgument` for a token that no Authorization header can carry, such as an empty one. */
export function checkToken(token: unknown, where: string): string {
  if (typeof token === 'string' && TOKEN.test(token)) return token;
  throw new IsthmusError(
    'invalidArgument',
    `${where}: a bearer token is one or more of letters, digits and -._~+/, then any number of =`,
  );
}

/**
 * Returns a function that finds the cluster to which the token of an Authorization header belongs; undefined if no cluster has
 * the token. It always compares all tokens, in constant time, so that the response time reveals nothing about them. Throws
 * `invalidArgument` for a malformed token, and for one that belongs to two clusters.
 */
export function bearerIdentity(
  credentials: Readonly<Record<string, string | readonly string[]>>,
): (authorization: string | null) => string | undefined {
  const known = Object.entries(credentials).flatMap(([cluster, tokens]) =>
    [tokens].flat().map((token) => ({ cluster, digest: sha256(checkToken(token, `credentials of ${cluster}`)) })),
  );
  const owners = new Map<string, string>();
  for (const { cluster, digest } of known) {
    const owner = owners.get(digest.toString('hex')) ?? cluster;
    if (owner !== cluster) {
      throw new IsthmusError(
        'invalidArgument',
        `credentials of ${owner} and ${cluster} share a token; each cluster needs tokens of its own`,
      );
    }
    owners.set(digest.toString('hex'), cluster);
  }
  return (authorization) => {
    const presented = sha256(AUTHORIZATION.exec(authorization ?? '')?.[1] ?? '');
    let caller: string | undefined;
    for (const { cluster, digest } of known) if (timingSafeEqual(presented, digest)) caller = cluster;
    return caller;
  };
}

function sha256(text: string): Buffer {
  return createHash('sha256').update(text).digest();
}
