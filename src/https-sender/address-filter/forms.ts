/**
 * Finds IPv4 addresses that are embedded in IPv6 addresses. Translators and tunnels connect to the embedded address, so it must
 * be checked too.
 */
import { type AddressBytes, type AddressRange, contains, parseRange } from './address.js';

/** Reads the embedded IPv4 address from the bytes of an IPv6 address. Returns an empty list if there is none. */
type Embedding = (bytes: AddressBytes) => AddressBytes;

const at =
  (...places: readonly number[]): Embedding =>
  (bytes) =>
    places.map((place) => bytes[place] ?? 0);
const LAST = at(12, 13, 14, 15);

/** Discards a candidate IPv4 address that starts with 0, because that indicates a wrong guess of the NAT64 prefix length. */
const unlessPadding =
  (embedding: Embedding): Embedding =>
  (bytes) =>
    embedding(bytes)[0] === 0 ? [] : embedding(bytes);

const MAPPED = parseRange('::ffff:0:0/96');
/** The loopback address and the unspecified address are in ::/96, but embed no IPv4 address. */
const THEMSELVES = parseRange('::/127');

const TRANSITIONS: readonly (readonly [AddressRange, ...Embedding[]])[] = [
  // IPv4-compatible addresses (RFC 4291, 2.5.5.1), IPv4-translated addresses (RFC 7915), and NAT64 (RFC 6052).
  [parseRange('::/96'), LAST],
  [parseRange('::ffff:0:0:0/96'), LAST],
  [parseRange('64:ff9b::/96'), LAST],
  // Local-use NAT64 (RFC 8215). The position of the embedded IPv4 address depends on the network's prefix length (96, 48, 56 or
  // 64 bits; RFC 6052, 2.2). That length is unknown here, so check all four positions.
  [
    parseRange('64:ff9b:1::/48'),
    ...[LAST, at(6, 7, 9, 10), unlessPadding(at(7, 9, 10, 11)), unlessPadding(at(9, 10, 11, 12))],
  ],
  // 6to4 addresses (RFC 3056).
  [parseRange('2002::/16'), at(2, 3, 4, 5)],
  // Teredo addresses (RFC 4380): they contain the address of the server, and the inverted address of the client.
  [parseRange('2001::/32'), at(4, 5, 6, 7), (bytes) => LAST(bytes).map((byte) => byte ^ 0xff)],
];

/** True for an IPv4-mapped address (RFC 4291, 2.5.5.2). */
export function isMapped(bytes: AddressBytes): boolean {
  return contains(MAPPED, bytes);
}

/**
 * Returns the address, and then all addresses embedded in it. For an IPv4-mapped address, returns only the IPv4 address, because
 * the socket connects to that.
 */
export function formsOf(bytes: AddressBytes): AddressBytes[] {
  if (isMapped(bytes)) return [bytes.slice(12)];
  if (contains(THEMSELVES, bytes)) return [bytes];
  const embedded = TRANSITIONS.filter(([range]) => contains(range, bytes)).flatMap(([, ...embeddings]) =>
    embeddings.map((embedding) => embedding(bytes)),
  );
  return [bytes, ...embedded.filter(({ length }) => length > 0)];
}
