/** IP addresses and ranges as bytes, so that the spelling of an address cannot affect a check. */
import { isIPv4, isIPv6 } from 'node:net';
import { IsthmusError, show } from '../../modules/errors.js';

/** The bytes of an address, big-endian: 4 for IPv4, 16 for IPv6. */
export type AddressBytes = readonly number[];

export interface AddressRange {
  readonly bytes: AddressBytes;
  readonly bits: number;
}

/** Parses an address in dotted decimal, or IPv6 without brackets and zone. Returns undefined for anything else. */
export function parseAddress(text: string): AddressBytes | undefined {
  if (isIPv4(text)) return text.split('.').map(Number);
  if (!isIPv6(text) || text.includes('%')) return undefined;
  const [head = '', tail] = canonicalIPv6(text).split('::');
  const [before, after] = [groups(head), groups(tail ?? '')];
  const zeros = Array<number>(8 - before.length - after.length).fill(0);
  return [...before, ...zeros, ...after].flatMap((group) => [group >> 8, group & 0xff]);
}

/** The canonical text of an address (RFC 5952), without brackets. */
export function formatAddress(bytes: AddressBytes): string {
  if (bytes.length === 4) return bytes.join('.');
  const hex = Buffer.from(bytes).toString('hex');
  return canonicalIPv6(hex.replace(/.{4}(?=.)/g, '$&:'));
}

/** Formats IPv6 as the URL parser does: in hex, with the longest run of zeros as `::`, and never in dotted decimal. */
function canonicalIPv6(text: string): string {
  return new URL(`https://[${text}]`).hostname.slice(1, -1);
}

function groups(text: string): number[] {
  return text === '' ? [] : text.split(':').map((group) => Number.parseInt(group, 16));
}

/** Parses a range `address/bits`. Bits after the prefix are ignored. Throws `invalidArgument` for any other text. */
export function parseRange(text: unknown): AddressRange {
  const [address = '', bits = '', ...rest] = typeof text === 'string' ? text.split('/') : [];
  const bytes = parseAddress(address);
  if (bytes !== undefined && rest.length === 0 && /^[0-9]{1,3}$/.test(bits) && Number(bits) <= bytes.length * 8) {
    return { bytes, bits: Number(bits) };
  }
  throw new IsthmusError('invalidArgument', `${show(text)} is not an address range such as 10.0.0.0/8 or fd00::/8`);
}

/** True if the range contains the address. An IPv4 range contains no IPv6 address, and an IPv6 range no IPv4 address. */
export function contains({ bytes: prefix, bits }: AddressRange, bytes: AddressBytes): boolean {
  if (prefix.length !== bytes.length) return false;
  return prefix.every((byte, i) => {
    const mask = 0xff00 >> Math.min(8, Math.max(0, bits - 8 * i));
    return ((byte ^ (bytes[i] ?? 0)) & mask & 0xff) === 0;
  });
}
