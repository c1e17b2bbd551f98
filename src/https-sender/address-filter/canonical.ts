/**
 * The canonical form of a remote's URL. Encrypted credentials are valid only for this form, and host names are compared in it.
 * Errors do not show the URL, because it may contain secrets.
 */
import { posix } from 'node:path';
import { IsthmusError } from '../../modules/errors.js';
import { formatAddress, parseAddress } from './address.js';
import { formsOf } from './forms.js';

const MAX_URL_BYTES = 2048;
const MAX_HOST_LENGTH = 253;
const HTTPS_PORT = 443;
export const MAX_PORT = 65_535;

/** ASCII characters that a host name must not contain. Checked first, because the URL parser ends the host at a slash. */
const OUTSIDE_NAMES = /[^A-Za-z0-9.\u0080-\u{10ffff}-]/u;
const LABEL = /^[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?$/;

export interface CanonicalUrl {
  /** The base of all requests: `https://`, host, port unless it is 443, and path, without a trailing slash. */
  readonly href: string;
  /** The host: a name in lower-case ASCII, or an address without brackets. */
  readonly host: string;
  readonly port: number;
  readonly path: string;
}

/**
 * Converts a URL to its canonical form. Throws `invalidArgument` unless it is an https URL of at most 2048 bytes, without user,
 * query, fragment, backslash, space or percent-escape.
 */
export function canonicalUrl(text: unknown): CanonicalUrl {
  if (typeof text !== 'string' || Buffer.byteLength(text) > MAX_URL_BYTES) {
    refuse(`must be text of at most ${MAX_URL_BYTES} bytes`);
  }
  if (/[\s\p{Cc}\\%]/u.test(text)) refuse('must have no space, control character, backslash or percent-escape');
  if (/[?#@]/.test(text)) refuse('must have no query, fragment, user or password');
  const [, authority = '', rawPath = ''] = /^https:\/\/([^/]*)(.*)$/i.exec(text) ?? refuse('must begin with https://');
  const { host, port } = splitAuthority(authority);
  const path = canonicalPath(rawPath);
  const shown = host.includes(':') ? `[${host}]` : host;
  const href = `https://${shown}${port === HTTPS_PORT ? '' : `:${port}`}${path}`;
  // Check the length of the URL again, because its host name can become longer when it is converted to ASCII.
  if (href.length > MAX_URL_BYTES) refuse(`must have at most ${MAX_URL_BYTES} bytes in its canonical form`);
  return { href, host, port, path };
}

function splitAuthority(authority: string): { readonly host: string; readonly port: number } {
  const [, rawHost = '', rawPort] =
    /^(\[[^\]]*\]|[^:[\]]*)(?::(.*))?$/.exec(authority) ??
    refuse('must have one host, with brackets around an IPv6 address');
  const host = rawHost.startsWith('[') ? canonicalIPv6Host(rawHost.slice(1, -1)) : canonicalHost(rawHost);
  if (host === undefined) return refuse('must have a host that is a name or an address');
  if (rawPort === undefined) return { host, port: HTTPS_PORT };
  if (!/^[1-9][0-9]{0,4}$/.test(rawPort) || Number(rawPort) > MAX_PORT) refuse('must have a port of 1..65535');
  return { host, port: Number(rawPort) };
}

/**
 * Converts a host to its canonical form, without brackets: a name in lower-case ASCII without a trailing dot, or an address.
 * Octal, hex and short forms of IPv4 are converted, and IPv4-mapped addresses become IPv4. Returns undefined if the host is not
 * valid.
 */
export function canonicalHost(text: string): string | undefined {
  if (text.includes(':')) return canonicalIPv6Host(text);
  if (OUTSIDE_NAMES.test(text)) return undefined;
  const mapped = URL.parse(`https://${text}/`)?.hostname.replace(/\.$/, '');
  if (mapped === undefined) return undefined;
  const isKnown = mapped.length <= MAX_HOST_LENGTH && mapped.split('.').every((label) => LABEL.test(label));
  return isKnown ? mapped : undefined;
}

function canonicalIPv6Host(text: string): string | undefined {
  const bytes = text.includes(':') ? parseAddress(text) : undefined;
  const [outermost] = bytes === undefined ? [] : formsOf(bytes);
  return outermost && formatAddress(outermost);
}

function canonicalPath(raw: string): string {
  if (!/^[A-Za-z0-9._~/-]*$/.test(raw)) refuse('must have a path of letters, digits and . _ ~ / - only');
  return raw === '' ? '' : posix.normalize(raw).replace(/\/$/, '');
}

function refuse(rule: string): never {
  throw new IsthmusError('invalidArgument', `the URL of a remote ${rule}`);
}
