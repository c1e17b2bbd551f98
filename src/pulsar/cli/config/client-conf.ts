/** Takes the URLs and the credentials of a cluster from the `client.conf` of Pulsar's tools. It never copies a secret. */
import { existsSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { ADMIN_URL, fileIn, SERVICE_URL } from './addresses.js';
import { isGroup } from './document.js';
import { ConfigError, shortened } from './faults.js';
import { NAME } from './names.js';
import { readConfigText } from './parse.js';
import { type Kind, Unfit } from './values.js';

export interface ClusterText {
  readonly name: string;
  /** The settings, each with its value as YAML. */
  readonly values: Readonly<Record<string, string>>;
}

const NAMES = ['east', 'west'];

/** Each argument is `FILE` or `NAME=FILE`. Throws `ConfigError`. */
export function clustersFrom(args: readonly string[]): { clusters: readonly ClusterText[]; notes: readonly string[] } {
  const named = args.map((arg) => {
    const [, name, file] = /^([^=]+)=(.+)$/.exec(arg) ?? [];
    const isNamed = name !== undefined && NAME.read(name) === name && !existsSync(arg);
    return isNamed && file !== undefined ? { name, file } : { name: undefined, file: arg };
  });
  const taken = named.flatMap(({ name }) => name ?? []);
  const twice = taken.find((name, i) => taken.indexOf(name) !== i);
  if (twice !== undefined) throw new ConfigError([`two clusters have the name ${twice}: each needs its own`]);
  const free = [...NAMES, ...args.map((_, i) => `cluster-${i + 3}`)].filter((name) => !taken.includes(name));
  const notes: string[] = [];
  const clusters = named.map(({ name: given, file }) => {
    const name = given ?? free.shift() ?? '';
    const note = (text: string) => void notes.push(`${file}: ${text}`);
    if (given === undefined) note(`its cluster is called ${name} for now; give it the name that it has in Pulsar`);
    return { name, values: new ClientConf(file, name, note).settings() };
  });
  return { clusters, notes };
}

type Properties = ReadonlyMap<string, string>;

/** Reads the properties format of Java. The last of two equal keys wins. Quotes and comments are those of a shell. */
function propertiesOf(text: string): Properties {
  const properties = new Map<string, string>();
  let joined = '';
  for (const next of [...text.split(/\r\n|[\r\n]/), '']) {
    if (joined === '' && /^\s*[#!]/.test(next)) continue;
    joined += next.trimStart();
    if (/(?<!\\)(\\\\)*\\$/.test(next)) joined = joined.slice(0, -1);
    else {
      const [, key, value = ''] = /^([^\s=:]+)\s*[=:]?(.*)$/s.exec(joined) ?? [];
      if (key !== undefined)
        properties.set(key, withoutEscapes(value.replace(/\s#.*/s, '').trim()).replace(/^(["'])(.*)\1$/s, '$2'));
      joined = '';
    }
  }
  return properties;
}

function withoutEscapes(text: string): string {
  return text.replace(/\\(?:u([\da-fA-F]{4})|(.))/g, (_, code?: string, letter = '') =>
    code === undefined ? letter : String.fromCharCode(Number.parseInt(code, 16)),
  );
}

/** The parameters of an authentication plugin are a JSON object, or `key:value,key:value`. */
function parametersOf(text: string): Properties {
  const pairs = text.split(',').map((pair) => /^([^:]*):?(.*)$/s.exec(pair.trim()) ?? []);
  try {
    const value: unknown = JSON.parse(text);
    return new Map(Object.entries(isGroup(value) ? value : {}).map(([key, one]) => [key, String(one)]));
  } catch {
    return new Map(pairs.map(([, key = '', value = '']) => [key, value]));
  }
}

/** A text as YAML, in which no variable is replaced. */
function quoted(text: string): string {
  return /^[\w/][\w./:+-]*[\w/]$/.test(text) && /\//.test(text) ? text : JSON.stringify(text.split('${').join('$${'));
}

class ClientConf {
  private readonly properties: Properties;
  /** The start of the names of the variables that are to hold the secrets of this cluster. */
  private readonly variable: string;

  constructor(
    private readonly file: string,
    cluster: string,
    private readonly note: (text: string) => void,
  ) {
    this.properties = propertiesOf(readConfigText(file));
    this.variable = cluster.toUpperCase().replace(/\W|^(?=\d)/g, '_');
  }

  settings(): Record<string, string> {
    const isSet = (key: string) => this.get(key).toLowerCase() === 'true';
    if (isSet('tlsAllowInsecureConnection')) this.note("isthmus always checks the brokers' certificates; set caFile");
    if (isSet('useKeyStoreTls'))
      this.note('isthmus reads no key stores; export PEM files for caFile, certFile and keyFile');
    const proxy = this.get('proxyServiceUrl');
    const settings = {
      serviceUrls: this.urls('brokerServiceUrl', SERVICE_URL),
      adminUrls: this.urls('webServiceUrl', ADMIN_URL),
      listenerName: this.get('listenerName') && quoted(this.get('listenerName')),
      sniProxyUrl: proxy && this.urls('proxyServiceUrl', SERVICE_URL),
      caFile: this.path(this.get('tlsTrustCertsFilePath')),
      certFile: this.path(this.get('tlsCertificateFilePath')),
      keyFile: this.path(this.get('tlsKeyFilePath')),
      ...this.credentials(),
    };
    return Object.fromEntries(Object.entries(settings).filter(([, value]) => value !== ''));
  }

  private get(key: string): string {
    return this.properties.get(key) ?? '';
  }

  private urls(key: string, kind: Kind<string>): string {
    // Old files have `serviceUrl` in place of one of the two.
    const text = this.get(key) || this.get('serviceUrl');
    const urls = (kind.split?.(text) ?? []).map((url) => {
      const value = kind.read(url);
      if (!(value instanceof Unfit)) return value;
      const found = this.get(key) === '' ? 'is missing; it must be' : `${JSON.stringify(shortened(text))} is not`;
      throw new ConfigError([`${this.file}: ${key}: ${found} ${kind.rule}`]);
    });
    return urls.length === 1 ? urls.map(quoted).join() : `[${urls.map(quoted).join(', ')}]`;
  }

  /** Pulsar's tools change to the folder above `conf` before they read a relative name. */
  private path(name = ''): string {
    if (name === '') return '';
    const folder = dirname(resolve(this.file));
    const path = fileIn(/[\\/]conf$/.test(folder) ? dirname(folder) : folder).read(name);
    if (path instanceof Unfit) throw new ConfigError([`${this.file}: a setting that names a file has no valid name`]);
    return quoted(path);
  }

  private credentials(): Record<string, string> {
    const [plugin, text] = [this.get('authPlugin'), this.get('authParams')];
    const parameters = parametersOf(text);
    if (plugin === '' || plugin.endsWith('.AuthenticationDisabled')) return {};
    if (plugin.endsWith('.AuthenticationTls')) {
      return { certFile: this.path(parameters.get('tlsCertFile')), keyFile: this.path(parameters.get('tlsKeyFile')) };
    }
    if (plugin.endsWith('.AuthenticationToken')) {
      return { token: text.startsWith('file:') ? `{ file: ${this.path(text)} }` : this.secret('TOKEN', 'token') };
    }
    if (plugin.endsWith('.AuthenticationOAuth2')) return { token: `{ oauth2: { ${this.oauth2(parameters)} } }` };
    this.note(`isthmus does not have the plugin ${shortened(plugin)}; give it a token or a certificate`);
    return {};
  }

  private oauth2(parameters: Properties): string {
    const key = parameters.get('privateKey') ?? '';
    const [, isBase64, data] = /^data:[^,;]*(;base64)?,(.*)$/s.exec(key) ?? [];
    const inline = parametersOf(isBase64 ? Buffer.from(data ?? '', 'base64').toString() : (data ?? ''));
    const client =
      data === undefined
        ? `credentialsFile: ${this.path(key)}`
        : `clientId: ${quoted(inline.get('client_id') ?? '')}, clientSecret: ${this.secret('CLIENT_SECRET', 'client secret')}`;
    const server = ['issuerUrl', 'audience', 'scope'].flatMap((name) => {
      const value = parameters.get(name);
      return value ? [`${name}: ${quoted(value)}`] : [];
    });
    return [...server, client].join(', ');
  }

  private secret(suffix: string, what: string): string {
    const name = `${this.variable}_${suffix}`;
    this.note(`a ${what} is never copied from authParams; put it into the environment variable ${name}`);
    return `{ env: ${name} }`;
  }
}
