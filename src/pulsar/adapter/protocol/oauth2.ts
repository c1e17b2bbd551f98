/** Gets tokens from an OAuth2 server with the client credentials grant, as Pulsar's own clients do. */

import { messageOf } from '../../../modules/errors.js';
import { systemClock, withoutLogin, withoutSecrets } from '../../../platform/index.js';
import type { Clock } from '../../../supervisor/ports/index.js';
import type { TokenProvider } from './types.js';

/** The options of `oauth2Token`. */
export interface OAuth2Options {
  /** The OAuth2 issuer URL. The discovery document is fetched from `<issuerUrl>/.well-known/openid-configuration`. */
  readonly issuerUrl: string;
  /** Returns the client's credentials. Called for each new token. */
  readonly credentials: () => OAuth2Credentials | Promise<OAuth2Credentials>;
  /** The OAuth2 audience, which identifies the Pulsar cluster. Only some OAuth2 servers require it. */
  readonly audience?: string;
  readonly scope?: string;
  readonly clock?: Clock;
}

/** The credentials of an OAuth2 client. */
export interface OAuth2Credentials {
  readonly clientId: string;
  readonly clientSecret: string;
}

const TIMEOUT_MS = 10_000;
/** The assumed lifetime of a token if the OAuth2 server does not report one. */
const DEFAULT_LIFETIME_MS = 60_000;
/** A token is replaced when this fraction of its lifetime has passed. */
const RENEW_AFTER = 0.8;
/** The delay after a failed renewal in the background, and the least age at which a refused token is replaced. */
const MIN_INTERVAL_MS = 5_000;

/**
 * Returns a function that provides tokens, for the option `token` of a client. It gets a new token in the background before the
 * last one expires, and after a cluster has refused it. It waits for the OAuth2 server only if it has no valid token.
 *
 * @example
 * ```ts
 * const token = oauth2Token({ issuerUrl: 'https://login.example', credentials: () => ({ clientId: 'isthmus', clientSecret: secret }) });
 * ```
 */
export function oauth2Token(options: OAuth2Options): TokenProvider & (() => Promise<string>) {
  const { clock = systemClock } = options;
  let last = { token: '', askedAtMs: 0, renewAtMs: 0, expiresAtMs: 0 };
  let request: Promise<string> | undefined;

  async function renew(): Promise<string> {
    const askedAtMs = clock.now();
    try {
      const { token, lifetimeMs } = await requestToken(options);
      last = { token, askedAtMs, renewAtMs: askedAtMs + lifetimeMs * RENEW_AFTER, expiresAtMs: askedAtMs + lifetimeMs };
      return token;
    } catch (error) {
      last.renewAtMs = clock.now() + MIN_INTERVAL_MS;
      throw new Error(`no token from ${withoutLogin(options.issuerUrl)}: ${messageOf(error)}`);
    }
  }

  async function provide(): Promise<string> {
    const isValid = clock.now() < last.expiresAtMs;
    if (isValid && clock.now() < last.renewAtMs) return last.token;
    request ??= renew().finally(() => {
      request = undefined;
    });
    if (!isValid) return request;
    // A failure is reported only when the last token has expired.
    request.catch(() => undefined);
    return last.token;
  }

  function onRefused(token: string): void {
    if (token === last.token) last.expiresAtMs = Math.min(last.expiresAtMs, last.askedAtMs + MIN_INTERVAL_MS);
  }

  return Object.assign(provide, { onRefused });
}

type Json = Readonly<Record<string, unknown>>;

class TokenRefused extends Error {}

async function requestToken({ issuerUrl, credentials, audience, scope }: OAuth2Options) {
  const issuer = URL.parse(issuerUrl);
  // `fetch` refuses these URLs too, but its error quotes the password.
  if (issuer === null || issuer.username !== '' || issuer.password !== '') {
    throw new Error('issuerUrl must be a URL without a user and a password');
  }
  const description = await ask(`${issuerUrl.replace(/\/+$/, '')}/.well-known/openid-configuration`);
  const endpoint = String(description.token_endpoint);
  if (URL.parse(endpoint)?.protocol !== issuer.protocol) {
    throw new Error(`its token_endpoint is ${endpoint}: a URL with the protocol of the issuer is needed`);
  }
  const { clientId, clientSecret } = await credentials();
  const grant = {
    grant_type: 'client_credentials',
    ...(audience === undefined ? {} : { audience }),
    ...(scope === undefined ? {} : { scope }),
  };
  // RFC 6749, 2.3.1: both parts are URL-encoded before they are joined.
  const pair = `${encodeURIComponent(clientId)}:${encodeURIComponent(clientSecret)}`;
  const login = Buffer.from(pair).toString('base64');
  const secrets = [login, `${clientSecret}`];
  const inForm = () => ask(endpoint, { form: { ...grant, client_id: clientId, client_secret: clientSecret }, secrets });
  const asBasic = () => ask(endpoint, { form: grant, authorization: `Basic ${login}`, secrets });
  // A server may offer both methods, and still allow each client only one of them.
  const offered = description.token_endpoint_auth_methods_supported;
  const isBasicFirst = Array.isArray(offered) && !offered.includes('client_secret_post');
  const [first, second] = isBasicFirst ? [asBasic, inForm] : [inForm, asBasic];
  const granted = first().catch(async (error: unknown) => {
    if (!(error instanceof TokenRefused)) throw error;
    return second().catch((other: unknown) => {
      throw messageOf(other) === error.message ? error : new Error(`${error.message}; then ${messageOf(other)}`);
    });
  });
  const { access_token: token, expires_in: seconds } = await granted;
  if (typeof token !== 'string' || token === '') throw new Error(`${endpoint} answered without an access_token`);
  const lifetimeMs = Number(seconds) * 1_000;
  return { token, lifetimeMs: lifetimeMs > 0 ? lifetimeMs : DEFAULT_LIFETIME_MS };
}

interface Posted {
  readonly form?: Record<string, string>;
  readonly authorization?: string;
  /** The secrets in the request, which the server can repeat in its error. */
  readonly secrets?: readonly string[];
}

/** Gets a JSON document, or posts a form. Throws `TokenRefused` for the statuses with which OAuth2 refuses a client. */
async function ask(url: string, { form, authorization, secrets = [] }: Posted = {}): Promise<Json> {
  const headers = { accept: 'application/json', ...(authorization !== undefined && { authorization }) };
  // Do not follow redirects of a form, because a redirect could send the secret to another host.
  const post = form && ({ method: 'POST', body: new URLSearchParams(form), redirect: 'error' } as const);
  const response = await fetch(url, { ...post, headers, signal: AbortSignal.timeout(TIMEOUT_MS) }).catch(
    (error: Error) => {
      throw new Error(`${url}: ${messageOf(error.cause ?? error)}`);
    },
  );
  const text = await response.text();
  let answer: Json = {};
  try {
    answer = Object(JSON.parse(text));
  } catch {
    if (response.ok) throw new Error(`${url} did not answer with JSON`);
  }
  if (response.ok) return answer;
  const said = [answer.error, answer.error_description].filter((part) => typeof part === 'string').join(': ');
  const reason = withoutSecrets(said, ...secrets);
  const message = `${url} answered with status ${response.status}${reason === '' ? '' : ` (${reason})`}`;
  throw response.status === 400 || response.status === 401 ? new TokenRefused(message) : new Error(message);
}
