/** Lets a replicator write to a topic of another cluster over HTTP. */

import { randomUUID } from 'node:crypto';
import { parseFloors, type SegmentIdentity } from '../../../modules/dedup-keys/internal.js';
import { isRecord } from '../../../modules/errors.js';
import { type Layout, parseLayout } from '../../../modules/layout/index.js';
import { systemClock } from '../../../platform/index.js';
import { firstSends, queuedProducer, sizeOf, withoutReadBack } from '../../copies/index.js';
import { position } from '../../core/forms/index.js';
import type { OpenResult, RemoteTopic, Send, SendResult, WatermarkResult } from '../../ports/index.js';
import { type CopyLane, type EntryLimit, formatStoreCall } from './copy-messages.js';
import { CallError, HttpLink } from './http-link.js';
import { describe, type HttpPeer } from './peer-channel.js';
import { SharedCalls } from './shared-calls.js';

/** The options of `createHttpRemoteTopic`. */
export interface HttpRemoteTopicOptions {
  /** The name of the destination cluster. */
  readonly cluster: string;
  readonly topic: string;
  /** The URL of the other cluster's handler, and the token for it. Redirects are not followed. */
  readonly peer: Pick<HttpPeer, 'url' | 'token' | 'allowPlainHttp'>;
  /** The largest entry to send, in bytes. Default: the limit that the other cluster states, or 5 MiB if it states none. */
  readonly maxEntryBytes?: number;
  /**
   * The slowest expected link, in bytes per second; default 16,384. A request may take 10 seconds, plus the time that its bytes
   * need at this rate.
   */
  readonly minBytesPerSecond?: number;
  readonly fetch?: typeof globalThis.fetch;
}

/** The limits for the total size of the entries in one request, in bytes. A larger entry is sent alone. */
const CALL_BYTES = { least: 64 * 1024, most: 4 * 1024 * 1024 };
/** Requests get smaller if they take longer than this, in milliseconds, so that a broken link is noticed soon. */
const SLOW_CALL_MS = 3_000;
const CALL_ENTRIES = 1_000;
/** The most incomplete messages that the sends of one request list together, so that its header stays within the limit. */
const CALL_LISTED = 10_000;
const OWN_LIMIT = '`maxEntryBytes` of createHttpCluster or createHttpRemoteTopic on the source';

/**
 * Writes to a topic of another cluster, which must use `createHttpExchangeHandler` with the option `copies`. Throws
 * `invalidArgument` for an invalid URL, token or rate. For many topics, use `createHttpCluster`, whose topics share requests.
 *
 * @example
 * ```ts
 * const peer = { url: 'https://west.example/isthmus', token };
 * const remote = createHttpRemoteTopic({ cluster: 'west', topic: 'orders', peer });
 * ```
 */
export function createHttpRemoteTopic(options: HttpRemoteTopicOptions): RemoteTopic {
  return remoteTopicOn(new SharedCalls(new HttpLink(options)), options);
}

export function remoteTopicOn(shared: SharedCalls, options: Omit<HttpRemoteTopicOptions, 'peer'>): RemoteTopic {
  const { cluster, topic, maxEntryBytes } = options;
  const { link } = shared;
  let callBytes = CALL_BYTES.least;
  /** The most bytes of entries in a request, after the receiver has refused a larger one. */
  let acceptedBytes = CALL_BYTES.most;
  let stated: EntryLimit | undefined;
  const limit = (): EntryLimit =>
    stated !== undefined && stated.bytes <= (maxEntryBytes ?? stated.bytes)
      ? stated
      : { bytes: maxEntryBytes ?? 5 * 1024 * 1024, option: OWN_LIMIT };

  /** Sends entries, and adapts the size of the next requests to the time that this one has taken. */
  async function store(body: Uint8Array): Promise<unknown> {
    const startMs = systemClock.now();
    try {
      return await link.post(body);
    } finally {
      const fitting = (body.length * SLOW_CALL_MS) / Math.max(1, systemClock.now() - startMs);
      // The time of a small request is mostly latency, so a fast one never lowers the size.
      const next = fitting < body.length ? fitting : Math.max(callBytes, fitting);
      callBytes = Math.min(CALL_BYTES.most, Math.max(CALL_BYTES.least, next));
    }
  }

  /** Returns the results of the first waiting sends; none if the receiver wants a smaller request. */
  async function sendFirst(
    lane: OpenLane,
    waiting: readonly Send[],
    isOpen: () => boolean,
  ): Promise<readonly SendResult[]> {
    let sends: readonly Send[] = [];
    try {
      // Choose the sends only when the request can start, so that those that have come meanwhile share the request.
      return await link.inTurn(async () => {
        if (!isOpen()) return [];
        sends = firstSends(waiting, {
          maxEntries: entriesPerCall(waiting),
          maxBytes: Math.min(callBytes, acceptedBytes),
        });
        return resultsOf(await store(formatStoreCall(topic, lane, sends)), sends.length);
      });
    } catch (error) {
      if (!(error instanceof CallError && error.status === 413)) throw new Error(describe(error));
      // An entry just below the receiver's limit leaves no room for a long list, and must not be held for that.
      if (sends.length === 1 && sends[0]?.incomplete)
        return sendFirst(lane, [{ ...sends[0], incomplete: undefined }], isOpen);
      if (sends.length === 1)
        return [{ type: 'tooLarge', reason: `the destination refuses the request: ${error.message}` }];
      acceptedBytes = sends.reduce((sum, send) => sum + sizeOf(send.buffers), 0) >> 1;
      return [];
    }
  }

  const producerOf = (lane: OpenLane, onResult: (result: SendResult) => void) => {
    // Ignore a failed close request: an idle producer expires on the remote after a few seconds.
    const close = () => link.call(topic, { type: 'close', ...lane }).catch(() => undefined);
    return queuedProducer((waiting, isOpen) => sendFirst(lane, waiting, isOpen), onResult, close);
  };

  let known: Layout | undefined;
  const laneOf = (source: SegmentIdentity, segmentId: number): CopyLane => {
    return { source: identityOf(source), segmentId, createdAtMs: known?.segments.get(segmentId)?.createdAtMs };
  };

  return {
    cluster,
    get maxEntryBytes() {
      return limit().bytes;
    },
    get entryLimitName() {
      return limit().option;
    },
    supports: { dedup: 'window', failStop: true },
    async *layouts(signal) {
      try {
        let last: string | undefined;
        for await (const answer of shared.layouts(topic, signal)) {
          stated = answer.limit;
          const text = JSON.stringify(answer.result);
          if (text === last) continue;
          last = text;
          known = parseLayout(answer.result);
          yield {
            cluster,
            epoch: known.epoch,
            active: known.active,
            segments: known.segments,
            properties: known.properties,
          };
        }
      } catch (error) {
        if (!signal.aborted)
          throw new Error(`the layout of ${cluster} could not be read from ${link.host}: ${describe(error)}`);
      }
    },
    open: async (source, segmentId, onResult) => {
      const lane = { ...laneOf(source, segmentId), producer: randomUUID() };
      const answer = await link.call(topic, { type: 'open', ...lane }).catch(failureOf);
      const opened = withWatermark<OpenResult>(answer);
      return opened.type === 'opened' ? { ...opened, producer: producerOf(lane, onResult) } : opened;
    },
    watermark: async (source, segmentId) =>
      withWatermark<WatermarkResult>(await shared.watermark(topic, laneOf(source, segmentId)).catch(failureOf)),
    readBack: withoutReadBack,
  };
}

type OpenLane = CopyLane & { readonly producer: string };

function entriesPerCall(waiting: readonly Send[]): number {
  const longest = Math.max(1, ...waiting.slice(0, CALL_ENTRIES).map(({ incomplete }) => incomplete?.length ?? 0));
  return Math.min(CALL_ENTRIES, Math.ceil(CALL_LISTED / longest));
}

function failureOf(error: unknown): { type: 'unauthorized' | 'unavailable'; reason: string } {
  const isRefused = error instanceof CallError && (error.status === 401 || error.status === 403);
  return { type: isRefused ? 'unauthorized' : 'unavailable', reason: describe(error) };
}

function resultsOf(answer: unknown, length: number): SendResult[] {
  if (Array.isArray(answer) && answer.length === length) return answer as SendResult[];
  throw new Error(`the answer has not one result for each of ${length} entries`);
}

function withWatermark<Result>(answer: unknown): Result {
  if (!isRecord(answer)) throw new Error('the answer is not an object');
  const { watermark, floors, last } = answer;
  return {
    ...answer,
    ...(watermark !== undefined && { watermark: position.parse(watermark, 'watermark') }),
    ...(floors !== undefined && { floors: parseFloors(floors) }),
    ...(isRecord(last) && { last: { position: position.parse(last.watermark, 'last'), checksum: last.checksum } }),
  } as Result;
}

/** Returns only the fields that identify a segment, because the caller may pass an object with more fields. */
function identityOf({ segmentId, createdAtMs }: SegmentIdentity): SegmentIdentity {
  return { segmentId, createdAtMs };
}
