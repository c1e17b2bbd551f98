/**
 * The wire format for replicating entries over HTTP. A request body consists of a four-byte header length, a JSON header, and the
 * entries. The response is JSON.
 */

import type { Offer, SegmentIdentity } from '../../../modules/dedup-keys/index.js';
import { joinBuffers } from '../../../modules/entry/index.js';
import { checkInteger, checkVersion, IsthmusError, show } from '../../../modules/errors.js';
import { parseRange } from '../../../modules/ring/index.js';
import { integer, list, object, optional, or, plain, position, record, text } from '../../core/forms/index.js';
import type { Send } from '../../ports/index.js';
import { parseJson } from './body.js';
import type { CallErrorCode } from './messages.js';

export const COPY_CONTENT_TYPE = 'application/octet-stream';

/** The segment that entries are read from (`source`), and the segment that they are written to. */
export interface CopyLane {
  readonly source: SegmentIdentity;
  readonly segmentId: number;
  /** The creation time of the destination segment, as the sender knows it. A recreated topic has another one. */
  readonly createdAtMs?: number | undefined;
}

export type CopyCall =
  /** Requests the remote's layout. Long-polls while the epoch and the creation time of the first active segment are as given. */
  | { readonly type: 'layout'; readonly epoch?: number | undefined; readonly createdAtMs?: number | undefined }
  /** Asks up to which position the destination segment has stored the entries of the source segment. */
  | ({ readonly type: 'watermark' } & CopyLane)
  /** Opens or closes a lane. `producer` is a random id of the calling process; only one process can have the lane open. */
  | ({ readonly type: 'open' | 'close'; readonly producer: string } & CopyLane)
  | ({ readonly type: 'store'; readonly producer: string; readonly sends: readonly CopySend[] } & CopyLane);

export interface CopySend extends Offer {
  readonly bytes: Uint8Array;
}

/** The calls that change nothing and wait for no other call, so that they can share a request. */
export type Question = { readonly type: 'layout' } | ({ readonly type: 'watermark' } & CopyLane);

/** A topic, and the tag of its layout as the sender knows it. */
export type WatchedTopic = readonly [topic: string, tag: string];

export type CopyRequest =
  | { readonly type: 'call'; readonly topic: string; readonly call: CopyCall }
  /** The response has an `Answer` for each question. */
  | {
      readonly type: 'questions';
      readonly topic?: undefined;
      readonly questions: readonly { readonly topic: string; readonly call: Question }[];
    }
  /** Long-polls until a topic has another tag, or fails. The response has the indexes of those topics. */
  | {
      readonly type: 'watch';
      readonly topic?: undefined;
      readonly topics: readonly WatchedTopic[];
      readonly waitMs: number;
    };

/** The largest entry that a topic takes over HTTP, and the option that sets this limit. */
export interface EntryLimit {
  readonly bytes: number;
  readonly option: string;
}

/** Only a layout has `tag` and `limit`. The tag changes with both. */
export type Answer =
  | { readonly result: unknown; readonly tag?: string; readonly limit?: EntryLimit }
  | { readonly error: { readonly code: CallErrorCode; readonly message: string } };

/** JSON needs many times its size in memory, so the header has a limit of its own. */
export const MAX_HEADER_BYTES = 1024 * 1024;
export const MAX_QUESTIONS = 250;
export const MAX_WATCHED = 2_000;
/** The time that a long poll waits, in milliseconds. Proxies commonly end a request after 30 seconds. */
export const WAIT_MS = { least: 5_000, most: 25_000 };
const HEADER_LENGTH_BYTES = 4;
/** The format version of a request, which also determines the format of its response. */
const VERSION = 1;

const upTo = (most: number) => optional(plain((json, where) => checkInteger(where, json, 0, most, 'invalidState')));
const LANE = record<CopyLane>({
  source: record({ segmentId: integer, createdAtMs: integer }),
  segmentId: integer,
  createdAtMs: optional(integer),
});
const SENDS = list(
  record<Offer & { readonly length: number }>({
    length: integer,
    position,
    previous: optional(position),
    completeTo: optional(or(position, null)),
    incomplete: optional(list(position)),
    lowestHash: upTo(0xffff),
    sourceRange: optional(plain((json, where) => parseRange(json, where))),
    checksum: upTo(2 ** 32 - 1),
  }),
);

export function formatCopyCall(topic: string, call: Exclude<CopyCall, { type: 'store' }>): Uint8Array {
  return frame({ topic, ...call }, []);
}

export function formatStoreCall(
  topic: string,
  lane: CopyLane & { producer: string },
  sends: readonly Send[],
): Uint8Array {
  const entries = sends.map(({ buffers }) => joinBuffers(buffers));
  const headers = SENDS.format(sends.map((send, i) => ({ ...send, length: entries[i]?.length ?? 0 })));
  return frame({ topic, type: 'store', ...lane, sends: headers }, entries);
}

export function formatQuestions(questions: readonly { readonly topic: string; readonly call: Question }[]): Uint8Array {
  return frame({ type: 'questions', questions: questions.map(({ topic, call }) => ({ topic, ...call })) }, []);
}

export function formatWatch(topics: readonly WatchedTopic[], waitMs: number): Uint8Array {
  return frame({ type: 'watch', topics, waitMs }, []);
}

function frame(header: object, entries: readonly Uint8Array[]): Uint8Array {
  const json = new TextEncoder().encode(JSON.stringify({ version: VERSION, ...header }));
  const length = new Uint8Array(HEADER_LENGTH_BYTES);
  new DataView(length.buffer).setUint32(0, json.length);
  return Buffer.concat([length, json, ...entries]);
}

/** Parses the body of a replicator's HTTP request. If a field is invalid, throws an `IsthmusError` that names it. */
export function readCopyCall(body: Uint8Array): CopyRequest {
  const view = new DataView(body.buffer, body.byteOffset, body.length);
  const start = HEADER_LENGTH_BYTES + (body.length < HEADER_LENGTH_BYTES ? 0 : view.getUint32(0));
  if (start > body.length) throw invalid('body', `${body.length} bytes`, 'as long as its header says');
  if (start > MAX_HEADER_BYTES) throw invalid('header', `${start} bytes`, `at most ${MAX_HEADER_BYTES}`);
  const header = object.parse(parseJson(body.subarray(HEADER_LENGTH_BYTES, start)), 'header');
  checkVersion('the request', header.version, VERSION);
  if (header.type === 'questions') {
    return { type: 'questions', questions: listOf(header.questions, 'questions', MAX_QUESTIONS).map(readQuestion) };
  }
  if (header.type !== 'watch') return { type: 'call', ...readCall(header, body.subarray(start)) };
  const waitMs = checkInteger('waitMs', header.waitMs, 0, WAIT_MS.most, 'invalidState');
  return { type: 'watch', topics: listOf(header.topics, 'topics', MAX_WATCHED).map(readWatched), waitMs };
}

function listOf(value: unknown, name: string, maxLength: number): readonly unknown[] {
  if (Array.isArray(value) && value.length <= maxLength) return value;
  throw invalid(name, value, `a list of at most ${maxLength}`);
}

function readWatched(value: unknown): WatchedTopic {
  const [topic, tag] = listOf(value, 'a member of topics', 2);
  if (typeof topic === 'string' && typeof tag === 'string') return [topic, tag];
  throw invalid('a member of topics', value, 'a name and a tag');
}

function readQuestion(value: unknown): { readonly topic: string; readonly call: Question } {
  const { topic, call } = readCall(object.parse(value, 'a question'), new Uint8Array());
  if (call.type === 'layout') return { topic, call: { type: 'layout' } };
  if (call.type === 'watermark') return { topic, call };
  throw invalid('the type of a question', call.type, 'layout or watermark');
}

function readCall(
  header: Readonly<Record<string, unknown>>,
  entries: Uint8Array,
): { readonly topic: string; readonly call: CopyCall } {
  const { type } = header;
  const topic = text.parse(header.topic, 'topic');
  const given = (name: string) => optional(integer).parse(header[name], name);
  if (type === 'layout') return { topic, call: { type, epoch: given('epoch'), createdAtMs: given('createdAtMs') } };
  const lane = LANE.parse(header, 'the request');
  if (type === 'watermark') return { topic, call: { type, ...lane } };
  const producer = text.parse(header.producer, 'producer');
  if (type === 'open' || type === 'close') return { topic, call: { type, producer, ...lane } };
  if (type !== 'store') throw invalid('type', type, 'layout, watermark, open, store or close');
  let end = 0;
  const sends = SENDS.parse(header.sends, 'sends').map(({ length, ...offer }) => {
    end += length;
    return { ...offer, bytes: entries.subarray(end - length, end) };
  });
  if (end !== entries.length)
    throw invalid('body', `${entries.length} bytes of entries`, `${end} bytes, the sum of lengths`);
  return { topic, call: { type, producer, ...lane, sends } };
}

function invalid(name: string, value: unknown, expected: string): IsthmusError {
  return new IsthmusError('invalidState', `${name} is ${show(value)}: expected ${expected}`);
}
