/**
 * Decides which HTTP redirects from a peer cluster are followed: only status 307 and 308, only to hosts configured for that peer,
 * and never from https to http. The rules are strict because following a redirect resends the bearer token.
 */
import { plainHttpRefusal } from './plain-http.js';

export const MAX_REDIRECTS = 3;

export interface PeerAddress {
  readonly url: URL;
  /** Additional hosts to which a peer cluster may redirect HTTP requests, as `name` or `name:port`. */
  readonly allowedHosts: readonly string[];
  readonly allowPlainHttp: boolean;
}

/** Returns the URL to which the redirect leads, or the reason why it is not followed. `location` is relative to `from`. */
export function redirectTarget(
  { url: home, allowedHosts, allowPlainHttp }: PeerAddress,
  from: URL,
  { status, location }: { readonly status: number; readonly location: string | null },
): URL | string {
  if (status !== 307 && status !== 308) return `redirect ${status} is not followed: only 307 and 308 keep the method`;
  if (location === null) return `redirect ${status} without a location`;
  const target = URL.parse(location, from.href);
  if (target === null) return `redirect ${status} has an invalid location`;
  if (target.protocol !== 'https:' && target.protocol !== from.protocol) {
    return `redirect ${status} from ${from.protocol} to ${target.protocol} is not followed`;
  }
  if (target.username !== '' || target.password !== '') return `redirect ${status} to a URL with a credential in it`;
  const isAllowed = target.host === home.host || allowedHosts.some((host) => hostOf(host, target) === target.host);
  const refusal = isAllowed ? plainHttpRefusal(target, allowPlainHttp) : 'it is not a host of this peer';
  return refusal === undefined ? target : `redirect ${status} to ${target.host} is not followed: ${refusal}`;
}

/** Normalises `host[:port]` for comparison with a URL: lower case, and without the scheme's default port. */
function hostOf(host: string, { protocol }: URL): string {
  return new URL(`${protocol}//${host}`).host;
}

/** True if the text has the form `name` or `name:port`. */
export function isHost(text: string): boolean {
  if (/[/?#@\\]/.test(text)) return false;
  return Boolean(URL.parse(`http://${text}`)?.host);
}
