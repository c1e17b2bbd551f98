/** Addresses of brokers: `pulsar://host[:port]`, or `pulsar+ssl://host[:port]` for TLS. */

import { IsthmusError, show } from '../../../modules/errors.js';
import { splitHosts, withoutLogin } from '../../../platform/index.js';

export interface ServiceUrl {
  readonly tls: boolean;
  /** The name or address of the host. An IPv6 address has no brackets. */
  readonly host: string;
  readonly port: number;
  /** Host and port as in a URL: `host:port`. */
  readonly authority: string;
  /** The URL in a normal form, so that two URLs of the same broker have the same text. */
  readonly text: string;
}

/** Where to open a connection: to a broker, or to a proxy in front of it. */
export interface Target {
  readonly url: ServiceUrl;
  /**
   * The `host:port` of the broker to which a proxy must pass the connection, or '' for any broker. Without it, a proxy answers
   * only look-ups. Brokers ignore it.
   */
  readonly proxiedBroker?: string;
}

const SCHEMES = new Map([
  ['pulsar:', { tls: false, port: 6650 }],
  ['pulsar+ssl:', { tls: true, port: 6651 }],
]);

/** Parses the URL of a broker. Returns undefined for any other text. */
export function parseServiceUrl(text: string): ServiceUrl | undefined {
  const url = URL.parse(text);
  if (url === null) return undefined;
  const scheme = SCHEMES.get(url.protocol);
  if (scheme === undefined || url.hostname === '' || !isBare(url)) return undefined;
  const port = url.port === '' ? scheme.port : Number(url.port);
  if (port === 0) return undefined;
  const authority = `${url.hostname}:${port}`;
  const host = url.hostname.replace(/^\[(.*)\]$/, '$1');
  return { tls: scheme.tls, host, port, authority, text: `${url.protocol}//${authority}` };
}

function isBare({ username, password, pathname, search, hash }: URL): boolean {
  return [username, password, search, hash].every((part) => part === '') && ['', '/'].includes(pathname);
}

/** Parses the configured URLs. Throws `invalidArgument` if there is none, or if their schemes differ. */
export function checkServiceUrls(texts: readonly string[]): readonly ServiceUrl[] {
  const urls = texts.flatMap(splitHosts).map((text) => {
    const url = parseServiceUrl(text);
    if (url !== undefined) return url;
    throw new IsthmusError(
      'invalidArgument',
      `service URL ${show(withoutLogin(text))}: expected pulsar://host:port or pulsar+ssl://host:port without a path`,
    );
  });
  const schemes = new Set(urls.map(({ tls }) => tls));
  if (schemes.size === 1) return urls;
  throw new IsthmusError(
    'invalidArgument',
    `service URLs ${show(texts)}: at least one is needed, and all must have the same scheme`,
  );
}
