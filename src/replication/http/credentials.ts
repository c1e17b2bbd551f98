/** Checks the token and the certificates of `httpPeer` at the start. No error shows a value, because it can be a secret. */
import { createSecureContext, type SecureContext } from 'node:tls';
import { IsthmusError, isBytes, messageOf } from '../../modules/errors.js';
import type { HttpPeerOptions } from './options.js';
import { requiredToken } from './token.js';

export interface Credentials {
  readonly token: string | undefined;
  /** Undefined if the defaults of Node apply. */
  readonly secureContext: SecureContext | undefined;
}

export function checkedCredentials(url: URL, options: HttpPeerOptions): Credentials {
  const ca = checkedPem('ca', options.ca);
  const cert = checkedPem('cert', options.cert);
  const key = checkedPem('key', options.key);
  if ((cert === undefined) !== (key === undefined)) refuse('`cert` and `key` must be given together');
  if (cert !== undefined && url.protocol !== 'https:') refuse('a client certificate needs a URL with https:');
  const token = cert === undefined || 'token' in options ? requiredToken('token', options.token) : undefined;
  if (ca === undefined && cert === undefined) return { token, secureContext: undefined };
  try {
    return { token, secureContext: createSecureContext({ ca, cert, key }) };
  } catch (cause) {
    return refuse(`\`cert\` and \`key\` must be a certificate and its key without a passphrase (${messageOf(cause)})`);
  }
}

/** Node ignores a `ca` that is no PEM, such as the name of a file, and then trusts no server. */
function checkedPem(name: string, value: unknown): string | undefined {
  const text = isBytes(value) ? new TextDecoder().decode(value) : value;
  if (text === undefined || (typeof text === 'string' && text.includes('-----BEGIN '))) return text;
  return refuse(`\`${name}\` must be the content of a PEM file, as a text or bytes`);
}

function refuse(rule: string): never {
  throw new IsthmusError('invalidArgument', rule);
}
