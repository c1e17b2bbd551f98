/**
 * Keys and values of the records in a state topic. Compaction keeps the last record of each key. The key of a cursor contains
 * the session number of the process that wrote it. So a late write of an old process cannot replace the record of its
 * successor.
 */

import { IsthmusError, show } from '../../../modules/errors.js';
import {
  bySegment,
  flag,
  integer,
  list,
  type Members,
  map,
  object,
  optional,
  plain,
  record,
  text,
  tuple,
  type Versioned,
  versioned,
} from '../../../supervisor/core/forms/index.js';
import { formatCursor, parseCursor } from '../../../supervisor/core/replication/index.js';
import type { CursorRecord, FailoverRecord } from '../../../supervisor/ports/index.js';

/** The format version of all records except cursors, which have their own. Readers ignore members that they do not know. */
const VERSION = 1;

/** A topic and the remote to which it is replicated. */
export interface StoreName {
  readonly topic: string;
  readonly remote: string;
}

export type RecordKey =
  | { readonly type: 'cursor'; readonly store: string; readonly segmentId: number; readonly session: number }
  | { readonly type: 'bundle'; readonly store: string; readonly process: string; readonly number: number }
  | { readonly type: 'member'; readonly process: string }
  /** Records that an operator has paused replication of a segment, or of the whole topic if `segmentId` is undefined. */
  | { readonly type: 'pause'; readonly store: string; readonly segmentId: number | undefined }
  | { readonly type: 'subscription'; readonly store: string; readonly subscription: string }
  /** The progress of the continuous audit. */
  | { readonly type: 'audit'; readonly store: string }
  /** A record of a move, which the move itself parses. */
  | { readonly type: 'move'; readonly store: string; readonly kind: string }
  /** A note of a direction from this cluster. */
  | { readonly type: 'note'; readonly store: string; readonly kind: string }
  /** The changes that isthmus has made to the auto-scale policy of a topic on this cluster. */
  | { readonly type: 'scaling'; readonly topic: string }
  /** The active cluster of a subscription, and its mirrors. */
  | { readonly type: 'roles'; readonly topic: string; readonly subscription: string }
  /** The last known figures of a cluster that replicates to this one. */
  | { readonly type: 'figures'; readonly from: string }
  /** Updates of many cursors or notes, see shared-records.ts. */
  | { readonly type: 'shared' }
  /** A notice without a value: an active segment of the topic accepts no messages. */
  | { readonly type: 'terminated'; readonly topic: string }
  | { readonly type: 'call' };

/** A request from one process to another, or the reply that overwrites it in the state topic. */
export interface CallRecord {
  readonly question?: unknown;
  readonly answer?: unknown;
  /** Why the responding process failed to handle the request. */
  readonly failure?: string;
}

/** An atomic update of the cursors of several segments. */
export interface Bundle {
  readonly puts: ReadonlyMap<number, CursorRecord>;
  readonly removed: readonly number[];
}

/** The value of a heartbeat, which a process regularly writes to show that it is alive. */
export interface Heartbeat {
  /** The keys of the (topic, remote) pairs that the process replicates. */
  readonly groups: readonly string[];
  /** Milliseconds between two heartbeats. */
  readonly intervalMs: number;
  /** The cluster beside the process; null if it is unknown. Absent if the process shares all segments evenly, wherever it runs. */
  readonly near?: string | null;
  /** The keys of the groups whose source has refused this process for some time. Absent if there are none. */
  readonly refused?: readonly string[];
  /** Present if the process divides the topics with those that have the same value. `groups` then has only its awake topics. */
  readonly divides?: string;
  /** The topics that it wants all processes to run. */
  readonly calls?: readonly string[];
  /** False unless the process is the leader of this cluster. Absent for the leader. */
  readonly leads?: false;
  /** The setting `subscriptions` of the entries under `classicTopics`. Absent until the process has announced it. */
  readonly syncs?: readonly (readonly [entry: string, subscriptions: readonly string[]])[];
  /** Likewise for the setting `audit`. */
  readonly audits?: readonly (readonly [entry: string, isAudited: boolean])[];
}

export function storeKey({ topic, remote }: StoreName): string {
  return `${quote(topic)}|${quote(remote)}`;
}

export function parseStoreKey(store: string): StoreName {
  const [topic = '', remote = ''] = store.split('|');
  return { topic: unquote(topic), remote: unquote(remote) };
}

export function cursorKey(store: string, segmentId: number, session: number): string {
  return `cursor|${store}|${segmentId}|${session}`;
}

export function bundleKey(store: string, process: string, number: number): string {
  return `bundle|${store}|${quote(process)}|${number}`;
}

export function memberKey(process: string): string {
  return `member|${quote(process)}`;
}

export function pauseKey(store: string, segmentId: number | undefined): string {
  return `pause|${store}|${segmentId ?? ''}`;
}

export function subscriptionKey(store: string, subscription: string): string {
  return `subscription|${store}|${quote(subscription)}`;
}

export function auditKey(store: string): string {
  return `audit|${store}`;
}

export function moveKey(store: string, kind: string): string {
  return `move|${store}|${quote(kind)}`;
}

export function noteKey(store: string, kind: string): string {
  return `note|${store}|${quote(kind)}`;
}

export function scalingKey(topic: string): string {
  return `scaling|${quote(topic)}`;
}

export function rolesKey(topic: string, subscription: string): string {
  return `roles|${quote(topic)}|${quote(subscription)}`;
}

export function figuresKey(from: string): string {
  return `figures|${quote(from)}`;
}

export function sharedKey(id: string): string {
  return `shared|${id}`;
}

export function terminatedKey(topic: string): string {
  return `terminated|${quote(topic)}`;
}

export function callKey(id: string): string {
  return `call|${id}`;
}

/** Parses the key of a state topic record; undefined for an unknown record type. Throws `invalidState` for a malformed key. */
export function parseKey(key: string): RecordKey | undefined {
  const parts = key.split('|');
  const [type, first = '', second = '', third = '', fourth = ''] = parts;
  const store = `${first}|${second}`;
  const counts = {
    cursor: 5,
    bundle: 5,
    member: 2,
    pause: 4,
    subscription: 4,
    audit: 3,
    move: 4,
    note: 4,
    call: 2,
    shared: 2,
    scaling: 2,
    terminated: 2,
    roles: 3,
    figures: 2,
  };
  const count = counts[type as keyof typeof counts] as number | undefined;
  if (count === undefined) return undefined;
  if (count !== parts.length) refuse(`key ${show(key)}`, `${count} parts between bars are needed`);
  if (type === 'call' || type === 'shared') return { type };
  if (type === 'scaling' || type === 'terminated') return { type, topic: unquote(first) };
  if (type === 'roles') return { type, topic: unquote(first), subscription: unquote(second) };
  if (type === 'figures') return { type, from: unquote(first) };
  if (type === 'audit') return { type, store };
  if (type === 'move' || type === 'note') return { type, store, kind: unquote(third) };
  if (type === 'member') return { type, process: unquote(first) };
  if (type === 'pause') return { type, store, segmentId: third === '' ? undefined : number(third, key) };
  if (type === 'subscription') return { type, store, subscription: unquote(third) };
  if (type === 'bundle') return { type, store, process: unquote(third), number: number(fourth, key) };
  return { type: 'cursor', store, segmentId: number(third, key), session: number(fourth, key) };
}

/** The (topic, remote) pair to which a cursor or a bundle belongs, even if the rest of its key is malformed. */
export function cursorStoreOf(key: string): string | undefined {
  return /^(?:cursor|bundle)\|([^|]*\|[^|]*)/.exec(key)?.[1];
}

const ENCODER = new TextEncoder();
const DECODER = new TextDecoder('utf-8', { fatal: true });

/** Returns the payload of a record. It is empty for a record that deletes its key. */
export function formatValue(value: object | undefined): Uint8Array {
  return ENCODER.encode(value === undefined ? '' : JSON.stringify({ version: VERSION, ...value }));
}

export function parseValue(payload: Uint8Array): unknown {
  if (payload.length === 0) return undefined;
  try {
    return JSON.parse(DECODER.decode(payload));
  } catch {
    return refuse(`a value of ${payload.length} bytes`, 'JSON is needed');
  }
}

function stored<T>(what: string, members: Members<T>): Versioned<T> {
  return versioned(`${what} in the state topic`, VERSION, record(members));
}

export const { format: formatBundle, parse: parseBundle } = stored<Bundle>('a bundle', {
  puts: bySegment({ format: formatCursor, parse: parseCursor }),
  removed: list(integer),
});

export const { format: formatSubscription, parse: parseSubscription } = stored<FailoverRecord>('a subscription', {
  atMs: integer,
  repeats: optional(integer),
  lacking: optional(integer),
  lackingUpToMs: optional(integer),
  isRewound: optional(flag),
  evidence: plain((json) => json),
});

export const { parse: parseHeartbeat } = stored<Heartbeat>('a heartbeat', {
  groups: list(text),
  intervalMs: integer,
  near: plain((json) => (typeof json === 'string' || json === null ? json : undefined)),
  refused: optional(list(text)),
  divides: plain((json) => (typeof json === 'string' ? json : undefined)),
  calls: optional(list(text)),
  leads: plain((json) => (json === false ? json : undefined)),
  syncs: optional(list(tuple(text, list(text)))),
  audits: optional(list(tuple(text, flag))),
});

export const { format: formatShared, parse: parseShared } = stored<{ readonly updates: ReadonlyMap<string, object> }>(
  'a shared record',
  { updates: map<string, object>(text, object) },
);

export const { parse: parseCall } = stored<CallRecord>('a call', {
  question: optional(object),
  answer: optional(object),
  failure: optional(plain(String)),
});

/** Escapes vertical bars, because they separate the parts of a key. */
function quote(name: string): string {
  return name.replaceAll('%', '%25').replaceAll('|', '%7C');
}

function unquote(part: string): string {
  return part.replaceAll('%7C', '|').replaceAll('%25', '%');
}

function refuse(what: string, rule: string): never {
  throw new IsthmusError('invalidState', `a record of the state topic: ${what}: ${rule}`);
}

function number(digits: string, key: string): number {
  if (!/^(0|[1-9]\d{0,15})$/.test(digits)) refuse(`${show(digits)} in ${show(key)}`, 'a decimal number is needed');
  return integer.parse(Number(digits), `a record of the state topic: ${key}`);
}
