/** URLs, host names and file names, as Pulsar's tools and shells write them. */
import { homedir } from 'node:os';
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { splitHosts } from '../../../platform/index.js';
import { type Kind, Unfit } from './values.js';

const URL_FORM = /^([a-z+]+):\/\/(\[[\da-f:.]+\]|[^\s/:@[\]$,;?#{}]+)(?::(\d{1,5}))?(\/[^\s?#$]*)?$/i;

/** `withPath` returns the URL to use, or refuses the path. It gets the path without a final slash. */
function url(schemes: readonly string[], withPath: (origin: string, path: string) => string | Unfit): Kind<string> {
  return {
    rule: schemes.map((scheme) => `${scheme}://host:port`).join(' or '),
    split: splitHosts,
    read(text) {
      const [, scheme = '', host, port, path = ''] = URL_FORM.exec(text) ?? [];
      if (!schemes.includes(scheme.toLowerCase())) return new Unfit();
      if (port !== undefined && (Number(port) < 1 || Number(port) > 65_535)) {
        return new Unfit('a port is a number from 1 to 65535');
      }
      const origin = `${scheme.toLowerCase()}://${host}${port === undefined ? '' : `:${port}`}`;
      if (!URL.canParse(origin)) return new Unfit('the host name is not valid');
      return withPath(origin, path.replace(/(?<!\/)\/+$/, ''));
    },
  };
}

const withoutPath = (origin: string, path: string) =>
  path === '' ? origin : new Unfit("Pulsar's binary protocol has no paths");

export const SERVICE_URL = url(['pulsar', 'pulsar+ssl'], withoutPath);
export const SNI_PROXY_URL = url(['pulsar+ssl'], withoutPath);
/** A path is the prefix under which an ingress offers the admin REST API. */
export const ADMIN_URL = url(['http', 'https'], (origin, path) => origin + path.replace(/\/admin\/v2$/, ''));

export const ISSUER_URL: Kind<string> = {
  rule: 'https://host',
  read: (text) =>
    /^https?:\/\/[^\s/@?#]+(\/[^\s@?#]*)?$/.test(text)
      ? text.replace(/\/\.well-known\/openid-configuration$/, '')
      : new Unfit(),
};

export const LISTEN_HOST: Kind<string> = {
  rule: 'a host name or an address',
  read(text) {
    if (/^(\[.*\]|[^:]*):\d+$/.test(text)) return new Unfit('the port is the setting port');
    return /^[^\s/$]+$/.test(text) ? text.replace(/^\[(.*)\]$/, '$1') : new Unfit();
  },
};

/** Takes the host name from a URL or from `host:port`, too. */
export const HOST_NAME: Kind<string> = {
  rule: 'a host name',
  read: (text) => /^(?:https?:\/\/)?([\w.-]+)(?::\d+)?\/?$/.exec(text)?.[1] ?? new Unfit(),
};

/** The name of a file. A relative one starts at `folder`. */
export function fileIn(folder: string): Kind<string> {
  return {
    rule: 'the name of a file',
    read(text) {
      if (text.includes('-----BEGIN') || text.startsWith('data:')) return new Unfit('put this content into a file');
      if (text === '' || /^\$\(?[A-Z_]|[\n\0]/.test(text)) return new Unfit();
      if (/^~[\\/]/.test(text)) return join(homedir(), text.slice(2));
      if (!text.startsWith('file:')) return resolve(folder, text);
      try {
        // Pulsar's tools also accept `file:name` and `file://name` for a relative name.
        return /^file:(\/\/(localhost)?)?\/(?!\/)/.test(text)
          ? fileURLToPath(text)
          : resolve(folder, text.replace(/^file:(\/\/)?/, ''));
      } catch {
        return new Unfit('it is not a valid file URL');
      }
    },
  };
}
