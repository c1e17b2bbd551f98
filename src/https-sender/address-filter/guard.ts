/**
 * The address guard: before each connection, checks the port, the host and every resolved address against the operator's
 * settings. Private networks are allowed, because remotes are often other sites of the same owner. Addresses of the machine
 * itself and of cloud metadata services are denied.
 */
import { isIP } from 'node:net';
import { checkInteger, IsthmusError, show } from '../../modules/errors.js';
import { type AddressBytes, type AddressRange, contains, formatAddress, parseAddress, parseRange } from './address.js';
import { canonicalHost, MAX_PORT } from './canonical.js';
import { formsOf, isMapped } from './forms.js';

const DENIED: readonly AddressRange[] = [
  // Loopback, unspecified ("this network") and IPv4-compatible addresses.
  ...['0.0.0.0/8', '::/128', '127.0.0.0/8', '::1/128', '::/96'],
  // Link-local addresses. Most clouds have their metadata service here, and containers get credentials from this range.
  ...['169.254.0.0/16', 'fe80::/10'],
  // Metadata services of AWS, Google, Oracle, Azure and Alibaba.
  ...['fd00:ec2::/32', 'fd20:ce::254/128', 'fd00:c1::a9fe:a9fe/128', '168.63.129.16/32', '100.100.100.200/32'],
  // Multicast and broadcast.
  ...['224.0.0.0/4', 'ff00::/8', '255.255.255.255/32'],
  // Deprecated site-local addresses (RFC 3879), and the discard prefix (RFC 6666).
  ...['fec0::/10', '100::/64'],
].map(parseRange);

/** The hosts, ports and addresses to which a sender may connect. */
export interface GuardOptions {
  /**
   * Allowed hosts: exact names and addresses. `*.name` allows all names below `name`, but not `name` itself. If the list is empty
   * or absent, all hosts are allowed.
   */
  readonly allowedHosts?: readonly string[];
  /** Allowed ports, 1 to 65535; default 443. */
  readonly allowedPorts?: readonly number[];
  /** Address ranges, as `address/bits`, that are allowed although denied by default. Write IPv4-mapped ranges as IPv4. */
  readonly allowAddresses?: readonly string[];
}

/** Why a connection was refused. Also used as a label of metrics. */
export type RefusalReason =
  /** The host is not valid, or none of its addresses is allowed. */
  | 'address'
  | 'port'
  | 'allowlist'
  /** The connection was requested for a host that was not checked, or the target server answered with a redirect. */
  | 'redirect';

export class Guard {
  private readonly hosts: ReadonlySet<string>;
  private readonly suffixes: readonly string[];
  private readonly ports: ReadonlySet<number>;
  private readonly ranges: readonly AddressRange[];

  constructor({ allowedHosts = [], allowedPorts = [443], allowAddresses = [] }: GuardOptions = {}) {
    const patterns = allowedHosts.map(readPattern);
    this.hosts = new Set(patterns.filter((pattern) => !pattern.startsWith('.')));
    this.suffixes = patterns.filter((pattern) => pattern.startsWith('.'));
    this.ports = new Set(allowedPorts.map((port) => checkInteger('allowed port', port, 1, MAX_PORT)));
    this.ranges = allowAddresses.map(readRange);
  }

  /** Checks the port and the host before the name is resolved. Returns why the sender may not connect, or undefined if it may. */
  refusal(target: { readonly host: string; readonly port: number }): RefusalReason | undefined {
    if (!this.ports.has(target.port)) return 'port';
    const host = canonicalHost(target.host);
    if (host === undefined) return 'address';
    if (!this.isAllowedHost(host)) return 'allowlist';
    return isIP(host) !== 0 && this.permitted([host]).length === 0 ? 'address' : undefined;
  }

  /**
   * Returns the resolved addresses to which the sender may connect, in canonical form. Call this for every new connection,
   * because a name can resolve to other addresses later.
   */
  permitted(addresses: readonly string[]): string[] {
    return addresses.flatMap((text) => {
      const bytes = parseAddress(text);
      const forms = bytes === undefined ? [] : formsOf(bytes);
      const [outermost] = forms;
      return outermost === undefined || forms.some((form) => this.isDenied(form)) ? [] : formatAddress(outermost);
    });
  }

  private isDenied(form: AddressBytes): boolean {
    const isIn = (ranges: readonly AddressRange[]) => ranges.some((range) => contains(range, form));
    return isIn(DENIED) && !isIn(this.ranges);
  }

  private isAllowedHost(host: string): boolean {
    if (this.hosts.size + this.suffixes.length === 0 || this.hosts.has(host)) return true;
    // A wildcard such as `*.example.com` cannot match an IP address, because a valid host name never ends in a numeric label.
    return this.suffixes.some((suffix) => host.endsWith(suffix));
  }
}

function readPattern(entry: unknown): string {
  if (typeof entry === 'string') {
    const isSuffix = entry.startsWith('*.');
    const host = canonicalHost(isSuffix ? entry.slice(2) : entry.replace(/^\[(.*)\]$/, '$1'));
    if (host !== undefined && !(isSuffix && isIP(host) !== 0)) return isSuffix ? `.${host}` : host;
  }
  throw new IsthmusError('invalidArgument', `allowed host ${show(entry)} must be a name, an address, or *. and a name`);
}

function readRange(text: unknown): AddressRange {
  const range = parseRange(text);
  if (!isMapped(range.bytes)) return range;
  throw new IsthmusError(
    'invalidArgument',
    `${show(text)} is an IPv4-mapped range, which matches no address: write it as IPv4`,
  );
}
