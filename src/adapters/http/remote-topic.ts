/** Lets a replicator write to a topic of another cluster over HTTP. */
import { randomUUID } from 'node:crypto';
import type { SegmentIdentity } from '../../core/dedup/index.js';
import { checkInteger, IsthmusError, isRecord } from '../../core/errors.js';
import { type Layout, parseLayout } from '../../core/layout/index.js';
import { after, systemClock, withSignals } from '../../platform/index.js';
import type { OpenResult, RemoteProducer, RemoteTopic, Send, SendResult, WatermarkResult } from '../../ports/index.js';
import { redact } from './bearer.js';
import { parseJson, readLimited } from './body.js';
import { COPY_CONTENT_TYPE, type CopyLane, formatCopyCall, formatStoreCall, readPosition } from './copy-messages.js';
import { checkedPeer, describe, describeRefusal, type HttpPeer } from './peer-channel.js';

export interface HttpRemoteTopicOptions {
  /** The name of the destination cluster. */
  readonly cluster: string;
  readonly topic: string;
  /** The URL of the other cluster's handler, and the token for it. Redirects are not followed. */
  readonly peer: Pick<HttpPeer, 'url' | 'token'>;
  /** The largest entry that the other cluster stores, in bytes; default 5 MiB. */
  readonly maxEntryBytes?: number;
  /**
   * The slowest expected link, in bytes per second; default 16,384. A request may take 10 seconds, plus the time that its bytes
   * need at this rate.
   */
  readonly minBytesPerSecond?: number;
  readonly fetch?: typeof globalThis.fetch;
}

/** Timeout of a small request in milliseconds. It must be longer than the server's long poll for a new layout. */
const TIMEOUT_MS = 10_000;
/** The limits for the total size of the entries in one request, in bytes. A larger entry is sent alone. */
const CALL_BYTES = { least: 64 * 1024, most: 4 * 1024 * 1024 };
/** Requests get smaller if they take longer than this, in milliseconds, so that a broken link is noticed soon. */
const SLOW_CALL_MS = 3_000;
const CALL_ENTRIES = 1_000;
const MAX_ANSWER_BYTES = 64 * 1024 * 1024;

/**
 * Writes to a topic of another cluster, which must use `createHttpExchangeHandler` with the option `copies`. Throws
 * `invalidArgument` for an invalid URL, token or rate.
 */
export function createHttpRemoteTopic(options: HttpRemoteTopicOptions): RemoteTopic {
  const { cluster, topic, maxEntryBytes = 5 * 1024 * 1024 } = options;
  const { url, token } = checkedPeer(cluster, options.peer);

  const minBytesPerSecond = checkInteger('minBytesPerSecond', options.minBytesPerSecond ?? 16 * 1024, 1);
  let callBytes = CALL_BYTES.least;

  function post(body: Uint8Array, signal?: AbortSignal): Promise<unknown> {
    const limitMs = TIMEOUT_MS + Math.floor(body.length / minBytesPerSecond) * 1000;
    const timeout = new AbortController();
    const cancel = after(systemClock, limitMs, () => timeout.abort());
    return withSignals([timeout.signal, ...(signal === undefined ? [] : [signal])], (either) => postUntil(body, either))
      .catch((error: unknown) => {
        const isTimeout = timeout.signal.aborted || (error instanceof Error && error.name === 'TimeoutError');
        throw isTimeout ? new Error(`no answer within ${limitMs / 1000} s`) : error;
      })
      .finally(cancel);
  }

  /** Sends entries, and adapts the size of the next requests to the time that this one has taken. */
  async function store(body: Uint8Array): Promise<unknown> {
    const startMs = systemClock.now();
    try {
      return await post(body);
    } finally {
      const fitting = (body.length * SLOW_CALL_MS) / Math.max(1, systemClock.now() - startMs);
      // The time of a small request is mostly latency, so a fast one never lowers the size.
      const next = fitting < body.length ? fitting : Math.max(callBytes, fitting);
      callBytes = Math.min(CALL_BYTES.most, Math.max(CALL_BYTES.least, next));
    }
  }

  async function postUntil(body: Uint8Array, signal: AbortSignal): Promise<unknown> {
    const { fetch = globalThis.fetch } = options;
    const response = await fetch(url, {
      method: 'POST',
      headers: { authorization: `Bearer ${token}`, 'content-type': COPY_CONTENT_TYPE },
      body: body as Uint8Array<ArrayBuffer>,
      signal,
      redirect: 'error',
    });
    const bytes = await readLimited(response, MAX_ANSWER_BYTES);
    if (bytes === undefined) throw new Error(`the answer is longer than ${MAX_ANSWER_BYTES} bytes`);
    if (response.status === 204) return undefined;
    if (response.ok) return parseJson(bytes);
    const reason = redact(describeRefusal(response.status, bytes), token);
    throw new CallError(response.status === 401 || response.status === 403 ? 'unauthorized' : 'unavailable', reason);
  }

  const producerOf = (lane: CopyLane & { readonly producer: string }, onResult: (result: SendResult) => void) => {
    let isOpen = true;
    let isSending = false;
    let waiting: Send[] = [];
    const sendAll = async () => {
      isSending = true;
      while (isOpen && waiting.length > 0) {
        const sends = waiting.slice(0, callLength(waiting, callBytes));
        let results: readonly SendResult[];
        try {
          results = resultsOf(await store(formatStoreCall(topic, lane, sends)), sends.length);
        } catch (error) {
          // It is unknown whether the remote stored the entries of the failed request. Fail all queued sends too, so that entries
          // are not stored out of order.
          results = waiting.map(() => ({ type: 'ambiguous', reason: describe(error) }));
        }
        waiting = waiting.slice(results.length);
        for (const result of results) if (isOpen) onResult(result);
      }
      isSending = false;
    };
    const producer: RemoteProducer = {
      send: (send) => {
        waiting.push(send);
        if (!isSending) void sendAll();
      },
      barrier: async () => withoutReadBack(),
      close: async () => {
        if (!isOpen) return;
        isOpen = false;
        // Ignore a failed close request: an idle producer expires on the remote after a few seconds.
        await post(formatCopyCall(topic, { type: 'close', ...lane })).catch(() => undefined);
      },
    };
    return producer;
  };

  let known: Layout | undefined;
  const laneOf = (source: SegmentIdentity, segmentId: number): CopyLane => {
    return { source: identityOf(source), segmentId, createdAtMs: known?.segments.get(segmentId)?.createdAtMs };
  };

  return {
    cluster,
    maxEntryBytes,
    supports: { dedup: 'window', failStop: true },
    async *layouts(signal) {
      for (let last: Layout | undefined; !signal.aborted; ) {
        const call = { type: 'layout', epoch: last?.epoch, createdAtMs: last?.active[0]?.createdAtMs } as const;
        const answer = await post(formatCopyCall(topic, call), signal).catch((error: unknown) => {
          if (!signal.aborted)
            throw new Error(`the layout of ${cluster} could not be read from ${url.host}: ${describe(error)}`);
        });
        if (answer === undefined) continue;
        last = parseLayout(answer);
        known = last;
        yield { cluster, epoch: last.epoch, active: last.active, segments: last.segments };
      }
    },
    open: async (source, segmentId, onResult) => {
      const lane = { ...laneOf(source, segmentId), producer: randomUUID() };
      const answer = await post(formatCopyCall(topic, { type: 'open', ...lane })).catch(failureOf);
      const opened = withWatermark<OpenResult>(answer);
      return opened.type === 'opened' ? { ...opened, producer: producerOf(lane, onResult) } : opened;
    },
    watermark: async (source, segmentId) => {
      const call = { type: 'watermark', ...laneOf(source, segmentId) } as const;
      return withWatermark<WatermarkResult>(await post(formatCopyCall(topic, call)).catch(failureOf));
    },
    readBack: withoutReadBack,
  };
}

class CallError extends Error {
  constructor(
    readonly type: 'unauthorized' | 'unavailable',
    message: string,
  ) {
    super(message);
  }
}

function failureOf(error: unknown): { type: CallError['type']; reason: string } {
  return { type: error instanceof CallError ? error.type : 'unavailable', reason: describe(error) };
}

function callLength(waiting: readonly Send[], maxBytes: number): number {
  let bytes = 0;
  const end = waiting.slice(0, CALL_ENTRIES).findIndex(({ buffers: { head, payload } }, i) => {
    bytes += head.length + payload.length;
    return i > 0 && bytes > maxBytes;
  });
  return end === -1 ? Math.min(waiting.length, CALL_ENTRIES) : end;
}

function resultsOf(answer: unknown, length: number): SendResult[] {
  if (Array.isArray(answer) && answer.length === length) return answer as SendResult[];
  throw new Error(`the answer has not one result for each of ${length} entries`);
}

function withWatermark<Result>(answer: unknown): Result {
  if (!isRecord(answer)) throw new Error('the answer is not an object');
  const { watermark } = answer;
  return (watermark === undefined ? answer : { ...answer, watermark: readPosition(watermark) }) as Result;
}

/** Returns only the fields that identify a segment, because the caller may pass an object with more fields. */
function identityOf({ segmentId, createdAtMs }: SegmentIdentity): SegmentIdentity {
  return { segmentId, createdAtMs };
}

function withoutReadBack(): never {
  throw new IsthmusError('invalidOperation', 'this remote keeps dedup windows, so it is not read back');
}
