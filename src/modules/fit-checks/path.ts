/**
 * Decides how one entry reaches the remote: unchanged, in smaller batches, or not at all. This depends only on the metadata of
 * the entry, its segment and the layout of the remote. The messages in a batch are not read.
 */
import { type Codecs, checkEntry, type DecodeLimits, type Entry, openBatch } from '../entry/index.js';
import { checkList, checkObject, IsthmusError, refuseArgument, show } from '../errors.js';
import type { Segment } from '../layout/index.js';
import { hashKey } from '../ring/index.js';
import { ANY_BUCKET, fitInto } from './fit.js';
import { entryPartitionHash, type MoveOptions } from './partitions.js';
import { checkRectangles, coversMessage, type Rectangle } from './rectangle.js';
import {
  checkSource,
  entryKeyHash,
  type RemoteLayout,
  type RemoteSegments,
  type Routes,
  routesAt,
  type SourceSegment,
  unkeyedPlace,
} from './routes.js';

/** Why an entry is not sent to the remote. */
export type SkipReason =
  /** The entry has no messages. A broker has written it, for a transaction or for a replicated subscription. */
  | 'marker'
  /** The entry was itself replicated from another cluster. If it were replicated again, it would return to that cluster. */
  | 'replicated'
  /** The producer has listed the clusters to which the message may go, and the remote is not among them. */
  | 'notListed'
  /** The entry is older than the message TTL of the topic. */
  | 'expired'
  /** An earlier attempt has already stored the whole entry on the remote. */
  | 'done';

/** How an entry reaches the remote, with the reason. `segmentId` is the id of a remote segment. */
export type Path =
  | { readonly kind: 'verbatim'; readonly reason: 'fits' | 'single' | 'unkeyed'; readonly segmentId: number }
  | { readonly kind: 'rebatch'; readonly reason: 'segmentFit' | 'bucketFit' | 'unstamped' | 'partlyDone' }
  | { readonly kind: 'inspect'; readonly reason: 'zeroStamp' }
  | { readonly kind: 'skip'; readonly reason: SkipReason }
  | { readonly kind: 'hold'; readonly reason: 'encryptedBatch' };

/** What `choosePath` considers besides the entry and the two layouts. */
export interface PathOptions {
  /** The current wall-clock time in milliseconds since the epoch. Required with `ttlMs`. */
  readonly nowMs?: number | undefined;
  /** The message TTL of the topic, in milliseconds. If it is absent or 0, entries of any age are sent. */
  readonly ttlMs?: number | undefined;
  /**
   * How to route a batch whose metadata gives 0 as its only bucket hash, if several remote segments could receive it. Such a
   * batch usually has no keys, but a key can also hash to 0. `inspect` (default) opens the batch to check; `trust` assumes no
   * keys.
   */
  readonly unkeyedBatches?: 'inspect' | 'trust' | undefined;
  /** The names with which a producer can list the remote among the clusters of a message. Default: the name of the remote. */
  readonly remoteNames?: readonly string[] | undefined;
  /** Present for a move, which also sends copies from other clusters, and messages whose producer has listed clusters. */
  readonly move?: MoveOptions | undefined;
  /** The messages of this entry that the remote has already stored. */
  readonly done?: readonly Rectangle[] | undefined;
}

/**
 * Decides how one of Pulsar's entries reaches the remote. Throws `invalidLayout` if the remote segments do not cover all hashes
 * once, and `invalidArgument` for a range or an option that is out of range.
 *
 * @example
 * ```ts
 * const path = choosePath(parseEntry(bytes), source, remote);
 * if (path.kind === 'verbatim') console.log(`copy it to segment ${path.segmentId}`);
 * ```
 */
export function choosePath(
  entry: Entry,
  source: SourceSegment,
  remote: RemoteLayout | RemoteSegments,
  options: PathOptions = {},
): Path {
  checkEntry(entry);
  checkObject('the remote', remote);
  checkObject('options', options);
  if (options.done !== undefined) checkList('done', options.done);
  const { metadata } = entry;
  const skipped = skipReason(entry, remote.cluster, options);
  if (skipped !== undefined) return { kind: 'skip', reason: skipped };
  checkSource(source);
  const routes = routesAt(remote, unkeyedPlace(source));
  const cover = routes.cover(source);
  if (metadata.numMessagesInBatch === undefined) return singlePath(entry, source, remote, routes, cover, options);
  if (options.done !== undefined && options.done.length > 0) {
    return metadata.encrypted ? HELD : { kind: 'rebatch', reason: 'partlyDone' };
  }
  const stamp = metadata.stamp;
  if (routes.separatesKeys(source)) return metadata.encrypted ? HELD : { kind: 'rebatch', reason: 'bucketFit' };
  // The batches of a classic topic have no stamp, so their keys can be in any bucket.
  const hashes = stamp ?? (options.move && ANY_BUCKET);
  const fit = hashes && fitInto(cover, hashes);
  if (fit?.kind === 'verbatim') return fit;
  const looksUnkeyed =
    stamp?.max === 0 && metadata.partitionKeyBytes === undefined && metadata.orderingKey === undefined;
  if (looksUnkeyed && options.unkeyedBatches === 'trust') return unkeyedPath(source, routes);
  if (metadata.encrypted) return HELD;
  if (looksUnkeyed) return { kind: 'inspect', reason: 'zeroStamp' };
  return (stamp && fit) ?? { kind: 'rebatch', reason: 'unstamped' };
}

const HELD: Path = { kind: 'hold', reason: 'encryptedBatch' };

/** The options of `inspectBatch`. */
export interface InspectOptions {
  /** The codecs that decompress the batch. `{}` is enough for an uncompressed one. */
  readonly codecs: Codecs;
  /** The limits for the size of the opened batch. */
  readonly limits?: DecodeLimits | undefined;
}

/** The paths that a batch can take after `inspectBatch` has opened it. */
export type InspectedPath = Extract<Path, { kind: 'verbatim' | 'rebatch' }>;

/**
 * Opens a batch for which `choosePath` has returned `inspect`. A batch with keys must be re-batched; one without keys goes to a
 * single remote segment. Rate-limit these calls, because decompression is expensive. Throws the same errors as `readBatch`.
 *
 * @example
 * ```ts
 * const entry = parseEntry(bytes);
 * const chosen = choosePath(entry, source, remote);
 * const path = chosen.kind === 'inspect' ? inspectBatch(entry, source, remote, { codecs }) : chosen;
 * ```
 */
export function inspectBatch(
  entry: Entry,
  source: SourceSegment,
  remote: RemoteLayout | RemoteSegments,
  options: InspectOptions,
): InspectedPath {
  checkEntry(entry);
  checkSource(source);
  checkObject('options', options);
  const table = openBatch(entry, options.codecs, options.limits);
  for (let i = 0; i < table.count; i++) {
    if (!table.isUnkeyed(i)) return { kind: 'rebatch', reason: 'segmentFit' };
  }
  return unkeyedPath(source, routesAt(remote, unkeyedPlace(source)));
}

function unkeyedPath(source: SourceSegment, routes: Routes): Extract<Path, { kind: 'verbatim' }> {
  const segment = routes.segments[routes.indexOfUnkeyed(source)] as Segment;
  return { kind: 'verbatim', reason: 'unkeyed', segmentId: segment.segmentId };
}

/** A single message is always sent unchanged, because its key is in the metadata of the entry. */
function singlePath(
  entry: Entry,
  source: SourceSegment,
  remote: RemoteSegments,
  routes: Routes,
  cover: Segment | undefined,
  { done }: PathOptions,
): Path {
  const { metadata } = entry;
  if (done !== undefined && done.length > 0) {
    checkRectangles(done);
    const [keyHash, { orderingKey }] = [entryKeyHash(entry, source), metadata];
    const bucket = orderingKey !== undefined ? hashKey(orderingKey) & 0xffff : keyHash < 0 ? 0 : keyHash & 0xffff;
    if (coversMessage(done, source, keyHash, bucket, (hash) => entryPartitionHash(entry, hash)))
      return { kind: 'skip', reason: 'done' };
  }
  if (cover !== undefined) return { kind: 'verbatim', reason: 'single', segmentId: cover.segmentId };
  const isOwnHash = routes.hash !== 'murmur3';
  const keyHash = isOwnHash ? entryPartitionHash(entry, routes.hash) : entryKeyHash(entry, source);
  if (keyHash < 0) return unkeyedPath(source, routes);
  const ofKey = routesAt(remote, keyHash >>> 16);
  const segment = ofKey.segments[isOwnHash ? keyHash % ofKey.segments.length : ofKey.indexOfKey(keyHash)] as Segment;
  return { kind: 'verbatim', reason: 'single', segmentId: segment.segmentId };
}

/** Returns why an entry is not sent, if that does not depend on the layout of the remote; otherwise undefined. */
export function skipReason(
  entry: Entry,
  remoteCluster: string,
  options: PathOptions,
): Exclude<SkipReason, 'done'> | undefined {
  const { metadata } = entry;
  if (metadata.markerType !== undefined) return 'marker';
  if (options.move === undefined) {
    if (metadata.replicatedFrom !== undefined) return 'replicated';
    const { replicateTo } = metadata;
    if (replicateTo.length > 0 && !isListed(replicateTo, options.remoteNames ?? [remoteCluster])) return 'notListed';
  }
  return isExpired(entry, options) ? 'expired' : undefined;
}

function isListed(clusters: readonly string[], names: readonly string[]): boolean {
  // A missing name is in no list, so the entry would be skipped.
  if (!Array.isArray(names) || names.some((name) => typeof name !== 'string')) {
    refuseArgument('the name of the remote', names, 'a text in `cluster`, or a list of texts in `remoteNames`');
  }
  return names.some((name) => clusters.includes(name));
}

function isExpired(entry: Entry, { ttlMs, nowMs }: PathOptions): boolean {
  if (ttlMs === undefined || ttlMs === 0) return false;
  if (!(ttlMs > 0)) throw new IsthmusError('invalidArgument', `ttlMs is ${show(ttlMs)}: must be 0 or more`);
  if (nowMs === undefined) {
    throw new IsthmusError('invalidArgument', `ttlMs is ${show(ttlMs)}: nowMs is required with it`);
  }
  if (Number.isNaN(Number(nowMs))) refuseArgument('nowMs', nowMs, 'a time in milliseconds');
  return nowMs - entry.publishedAtMs > ttlMs;
}
