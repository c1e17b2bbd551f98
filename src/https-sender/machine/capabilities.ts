/**
 * Detects a target server's capabilities with invalid requests that store nothing. A batch of 101 messages without payloads
 * reveals the batch size limit. A compressed empty batch reveals whether the server supports compression.
 */
import { errorText, isGoNotFound, produceRequest, readClass } from './answers.js';
import type { Compress } from './chunk.js';
import type { HttpOutcome, SenderRequest } from './ports.js';

export interface Capabilities {
  readonly maxMessages: number;
  readonly zstd: boolean;
}

export const DEFAULT_CAPABILITIES: Capabilities = Object.freeze({ maxMessages: 100, zstd: false });

/** The maximum messages per request for target servers that support large batches. Other servers are limited to 100. */
export const LARGE_BATCH = 1_000;

const encoder = new TextEncoder();
const EMPTY_BATCH = encoder.encode('{"messages":[]}');
const OVERFULL_BATCH = encoder.encode(`{"messages":[${Array(101).fill('{}').join(',')}]}`);

/**
 * Builds an empty batch as a test request. If the target server complains only that the batch is empty, then authentication,
 * authorization and the endpoint work. If `compress` is given, this also proves that the server can decompress.
 */
export function emptyBatchRequest(topic: string, compress?: Compress): SenderRequest {
  if (compress === undefined) return produceRequest(topic, EMPTY_BATCH, 'side');
  return produceRequest(topic, compress(EMPTY_BATCH), 'side', 'zstd');
}

/** Classifies the response to an empty test batch. Returns undefined for the expected error, "messages required". */
export function emptyBatchClass(outcome: HttpOutcome): ReturnType<typeof readClass> | 'no_batch_produce' {
  if (refusal(outcome) === 'messages required') return undefined;
  if (outcome.type === 'answer' && isGoNotFound(outcome)) return 'no_batch_produce';
  return readClass(outcome) ?? 'unknown';
}

/** Whether the target server can decode a compressed batch; undefined if the answer does not show it. */
export function decodesZstd(outcome: HttpOutcome): boolean | undefined {
  if (refusal(outcome) === 'messages required') return true;
  const isUndecoded = outcome.type === 'answer' && outcome.status === 415;
  return isUndecoded || refusal(outcome)?.startsWith('invalid json') ? false : undefined;
}

export function overfullBatchRequest(topic: string): SenderRequest {
  return produceRequest(topic, OVERFULL_BATCH, 'side');
}

/** Infers the server's limit of messages per request from its response to a test batch of 101; undefined if inconclusive. */
export function maxMessagesOf(outcome: HttpOutcome): number | undefined {
  const error = refusal(outcome);
  if (error === 'message 0: message required') return LARGE_BATCH;
  return error?.startsWith('too many messages') ? DEFAULT_CAPABILITIES.maxMessages : undefined;
}

function refusal(outcome: HttpOutcome): string | undefined {
  return outcome.type === 'answer' && outcome.status === 400 ? errorText(outcome) : undefined;
}
