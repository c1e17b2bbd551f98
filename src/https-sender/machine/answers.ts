/** Builds requests to a target server and parses its responses. A response in an unknown format is attributed to a proxy. */
import { isRecord } from '../../modules/errors.js';
import type { HttpAnswer, HttpOutcome, SenderRequest } from './ports.js';

const PRODUCE_ANSWER_BYTES = 64 * 1024;
const READ_ANSWER_BYTES = 1024 * 1024;

const GO_NOT_FOUND = '404 page not found\n';

const decoder = new TextDecoder('utf-8', { ignoreBOM: true });

export function produceRequest(
  topic: string,
  body: Uint8Array,
  pool: SenderRequest['pool'],
  encoding?: 'zstd',
): SenderRequest {
  const path = `/v1/topics/${topic}/produce/batch`;
  const request = { method: 'POST', path, body, authorized: true, pool, answerBytes: PRODUCE_ANSWER_BYTES } as const;
  return encoding === undefined ? request : { ...request, encoding };
}

export function readRequest(path: string, authorized = true): SenderRequest {
  return { method: 'GET', path, authorized, pool: 'side', answerBytes: READ_ANSWER_BYTES };
}

export const listingRequest = (topic: string): SenderRequest => readRequest(`/v1/topics/${topic}/children`);

export const describeRequest = (topic: string, authorized = true): SenderRequest =>
  readRequest(`/v1/topics/${topic}`, authorized);

/** The `error` text of a JSON answer in the target server's format; undefined for any other answer. */
export function errorText(answer: HttpAnswer): string | undefined {
  const error = jsonObject(answer)?.error;
  return typeof error === 'string' ? error : undefined;
}

/** True if the target server itself refuses the size of a request. The limit of a proxy says nothing about the records. */
export function isBodyTooLarge(outcome: HttpOutcome): boolean {
  return outcome.type === 'answer' && outcome.status === 413 && errorText(outcome) === 'request body too large';
}

/** True for the responses of a rate limit: 429, and 503, which nginx uses by default. */
export function mayBeRateLimit(outcome: HttpOutcome): boolean {
  return outcome.type === 'answer' && (outcome.status === 429 || outcome.status === 503);
}

export function isGoNotFound({ status, contentType, body }: HttpAnswer): boolean {
  return (
    status === 404 &&
    contentType === 'text/plain; charset=utf-8' &&
    body.length === GO_NOT_FOUND.length &&
    decoder.decode(body) === GO_NOT_FOUND
  );
}

export function acceptedCount({ body }: HttpAnswer): number | undefined {
  const accepted = parseObject(body)?.accepted;
  return typeof accepted === 'number' ? accepted : undefined;
}

export function jsonObject({ contentType, body }: HttpAnswer): Record<string, unknown> | undefined {
  const mediaType = (contentType ?? '').split(';')[0] ?? '';
  return mediaType.trim().toLowerCase() === 'application/json' ? parseObject(body) : undefined;
}

function parseObject(body: Uint8Array): Record<string, unknown> | undefined {
  try {
    const value: unknown = JSON.parse(decoder.decode(body));
    return isRecord(value) ? value : undefined;
  } catch {
    return undefined;
  }
}

export interface ChildrenListing {
  readonly hasRemoteChild: boolean;
  /** The target topic's ID; empty if the topic has none, undefined if the target server does not support topic IDs. */
  readonly topicId: string | undefined;
}

export function childrenListing(outcome: HttpOutcome): ChildrenListing | undefined {
  if (outcome.type !== 'answer' || outcome.status !== 200) return undefined;
  const listing = jsonObject(outcome);
  if (listing === undefined || typeof listing.parent !== 'string' || !Array.isArray(listing.children)) return undefined;
  const children: readonly unknown[] = listing.children;
  return {
    hasRemoteChild: children.some((child) => isRecord(child) && child.remote !== undefined && child.remote !== null),
    topicId: typeof listing.parent_id === 'string' ? listing.parent_id : undefined,
  };
}

export type ReadClass = NonNullable<ReturnType<typeof readClass>>;

/** Classifies the failure of a request that carries no records; undefined for HTTP 200. */
export function readClass(outcome: HttpOutcome) {
  if (outcome.type === 'refused') return 'destination_refused';
  if (outcome.type === 'tls') return 'tls_failed';
  if (outcome.type !== 'answer') return 'unavailable';
  const { status } = outcome;
  if (status === 200) return undefined;
  if (status >= 300 && status < 400) return 'redirect_refused';
  if (status === 429) return 'throttled';
  if (status >= 500 || status === 408) return 'unavailable';
  if (errorText(outcome) === undefined) return 'edge';
  if (status === 401) return 'auth_failed';
  if (status === 403) return 'forbidden';
  return status === 404 ? 'target_missing' : 'unknown';
}
