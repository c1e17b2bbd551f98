/** Reads the secrets that the configuration names, each time they are needed. Errors never quote a secret. */

import { messageOf } from '../../modules/errors.js';
import { oauth2Token, type TokenProvider } from '../adapter/index.js';
import {
  type ClusterConfig,
  type OAuth2Config,
  readPemFile,
  readTextFile,
  type SecretSource,
  type TokenSource,
  withoutMisplacedSecrets,
} from './config/index.js';

/** Returns a function that gets the current token from its source. */
export function tokenOf(source: TokenSource): TokenProvider {
  if (!('oauth2' in source)) return () => readToken(source);
  const { client, ...server } = source.oauth2;
  return oauth2Token({ ...server, credentials: () => credentialsOf(client) });
}

function credentialsOf(client: OAuth2Config['client']) {
  if ('id' in client) return { clientId: client.id, clientSecret: readSecret(client.secret) };
  const { client_id: clientId, client_secret: clientSecret } = fieldsOf(readSecret({ file: client.credentialsFile }));
  if (typeof clientId === 'string' && typeof clientSecret === 'string') return { clientId, clientSecret };
  throw new Error(`${client.credentialsFile} is not JSON with client_id and client_secret`);
}

function fieldsOf(json: string): Readonly<Record<string, unknown>> {
  try {
    return { ...JSON.parse(json) };
  } catch {
    // The message of the error could quote the secret.
    return {};
  }
}

export function certificateOf({ certFile, keyFile }: NonNullable<ClusterConfig['certificate']>) {
  return { cert: readPemFile(certFile), key: readPemFile(keyFile) };
}

/** The wrappers of a token in an HTTP header, in Pulsar's `authParams`, and in the files of environment variables. */
const WRAPPED = /^(?:(?:Authorization:\s*)?Bearer\s+|token:\s*)(.*)$|^"(.*)"$|^'(.*)'$/is;

function unwrapped(text: string): string {
  const { token } = text.startsWith('{') ? fieldsOf(text) : {};
  const inner = typeof token === 'string' ? token : WRAPPED.exec(text)?.slice(1).join('');
  return inner === undefined ? text : unwrapped(inner.trim());
}

function readToken(source: SecretSource): string {
  const token = unwrapped(readSecret(source));
  const fail = (cause: string) => new Error(`${placeOf(source)} ${cause}`);
  if (token === '') throw fail('has no token');
  if (/[\r\n]/.test(token)) throw fail('has several lines; it must have the token alone');
  if (token.startsWith('file:')) throw fail('has the name of a file, not a token; write token: { file: NAME }');
  // Each JSON web token begins with `eyJ`, which is `ZXlK` in Base64.
  if (token.startsWith('ZXlK')) throw fail('has a token in Base64, as a Kubernetes Secret shows it; decode it');
  return token;
}

function readSecret(source: SecretSource): string {
  let secret: string | undefined;
  try {
    secret = 'file' in source ? readTextFile(source.file) : process.env[source.env];
  } catch (error) {
    throw new Error(withoutMisplacedSecrets(messageOf(error)));
  }
  if (secret === undefined) throw new Error(`${placeOf(source)} is not set`);
  if (secret.trim() === '') throw new Error(`${placeOf(source)} is empty`);
  return secret.trim();
}

/** A secret that was written in place of the name of its file or variable stays hidden. */
function placeOf(source: SecretSource): string {
  return withoutMisplacedSecrets(
    'file' in source ? `the file ${source.file}` : `the environment variable ${source.env}`,
  );
}
