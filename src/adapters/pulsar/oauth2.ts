/** Gets tokens from an OAuth2 server with the client credentials grant, as Pulsar's own clients do. */

import { messageOf } from '../../core/errors.js';
import { parseUrl, systemClock } from '../../platform/index.js';
import type { Clock } from '../../ports/index.js';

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

export interface OAuth2Credentials {
  readonly clientId: string;
  readonly clientSecret: string;
}

const TIMEOUT_MS = 10_000;
/** The assumed lifetime of a token if the OAuth2 server does not report one. */
const DEFAULT_LIFETIME_MS = 60_000;
/** A token is replaced when this share of its lifetime has passed. */
const RENEW_AFTER = 0.8;

/**
 * Returns a function that provides tokens, for the option `token` of a client. It gets a new token before the last one expires,
 * and rejects if there is no valid one.
 */
export function oauth2Token(options: OAuth2Options): () => Promise<string> {
  const { clock = systemClock } = options;
  let last = { token: '', renewAtMs: 0, expiresAtMs: 0 };
  let request: Promise<string> | undefined;

  async function renew(): Promise<string> {
    const startedAtMs = clock.now();
    try {
      const { token, lifetimeMs } = await requestToken(options);
      last = { token, renewAtMs: startedAtMs + lifetimeMs * RENEW_AFTER, expiresAtMs: startedAtMs + lifetimeMs };
      return token;
    } catch (error) {
      if (clock.now() < last.expiresAtMs) return last.token;
      throw new Error(`no token from ${options.issuerUrl}: ${messageOf(error)}`);
    }
  }

  return async () => {
    if (clock.now() < last.renewAtMs) return last.token;
    request ??= renew().finally(() => {
      request = undefined;
    });
    return request;
  };
}

async function requestToken({ issuerUrl, credentials, audience, scope }: OAuth2Options) {
  const description = await ask(`${issuerUrl.replace(/\/+$/, '')}/.well-known/openid-configuration`, {});
  const endpoint = String(description.token_endpoint);
  if (parseUrl(endpoint)?.protocol !== new URL(issuerUrl).protocol) {
    throw new Error(`its token_endpoint is ${endpoint}: a URL with the protocol of the issuer is needed`);
  }
  const { clientId, clientSecret } = await credentials();
  const body = new URLSearchParams({
    grant_type: 'client_credentials',
    client_id: clientId,
    client_secret: clientSecret,
    ...(audience === undefined ? {} : { audience }),
    ...(scope === undefined ? {} : { scope }),
  });
  // Do not follow redirects, because a redirect could send the secret to another host.
  const { access_token: token, expires_in: seconds } = await ask(endpoint, { method: 'POST', body, redirect: 'error' });
  if (typeof token !== 'string' || token === '') throw new Error(`${endpoint} answered without an access_token`);
  const lifetimeMs = Number(seconds) * 1_000;
  return { token, lifetimeMs: lifetimeMs > 0 ? lifetimeMs : DEFAULT_LIFETIME_MS };
}

async function ask(url: string, request: RequestInit): Promise<Readonly<Record<string, unknown>>> {
  const headers = { accept: 'application/json' };
  const response = await fetch(url, { ...request, headers, signal: AbortSignal.timeout(TIMEOUT_MS) }).catch(
    (error: Error) => {
      throw new Error(`${url}: ${messageOf(error.cause ?? error)}`);
    },
  );
  const text = await response.text();
  let answer: Readonly<Record<string, unknown>> = {};
  try {
    answer = Object(JSON.parse(text));
  } catch {
    if (response.ok) throw new Error(`${url} did not answer with JSON`);
  }
  if (response.ok) return answer;
  const reason = [answer.error, answer.error_description].filter((part) => typeof part === 'string').join(': ');
  throw new Error(`${url} answered with status ${response.status}${reason === '' ? '' : ` (${reason})`}`);
}
