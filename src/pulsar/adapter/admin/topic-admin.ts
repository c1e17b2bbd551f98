/**
 * Looks up and creates topics through the admin REST API of Pulsar 5.0.1. Look-ups never create a topic. All requests use the
 * tenant admin's token, which is needed to create a topic and to detect a missing namespace.
 */

import { z } from 'zod';
import { messageOf, show } from '../../../modules/errors.js';
import { parseLayout } from '../../../modules/layout/index.js';
import { detached } from '../../../platform/index.js';
import {
  type Creation,
  type LookUp,
  type LookUpFailure,
  MAX_INITIAL_SEGMENTS,
} from '../../../supervisor/core/topic-creation/index.js';
import type {
  CreationResult,
  ListedSegment,
  TopicAdmin,
  TopicAttributes,
  TopicLookUps,
  TopicName,
} from '../../../supervisor/ports/index.js';
import { COUNT, reader, texts } from './answers.js';
import { addToScalable, giveAttributes, readAttributes } from './attributes.js';
import { AdminHttp, reasonOf, saidIn } from './http.js';
import { isMisread, MISREAD_NAME } from './misread-names.js';
import { isPlainInPath, namespacePath, scalablePath, topicPath } from './paths.js';
import type { AdminCall, AdminOptions } from './types.js';

/**
 * Creates the `TopicAdmin` of a cluster. The replicators' subscriptions, recognised by `subscriptionPrefix` (default `isthmus`),
 * are not copied to new topics. Throws `invalidArgument` for invalid options; calls reject for invalid names.
 */
export function pulsarTopicAdmin(options: AdminOptions & { readonly subscriptionPrefix?: string }): TopicAdmin {
  const http = new AdminHttp(options);
  return {
    lookUps: lookUpsOf(http, `${options.subscriptionPrefix ?? 'isthmus'}.`),
    create: (topic, creation, signal, attributes) =>
      create(http, topic, detached(creation), signal, detached(attributes)),
    async addAttributes(topic, kind, given) {
      const attributes = detached(given);
      if (kind !== 'scalable') return giveAttributes(http, persistent(topic), attributes);
      return asResult(await misreading(http, topic)) ?? addToScalable(http, scalable(topic), attributes);
    },
  };
}

function lookUpsOf(http: AdminHttp, ownPrefix: string): TopicLookUps {
  return {
    namespace: (topic, signal) => askNamespace(http, topic, signal),
    partitions: (topic, signal) => {
      const isMissing = (said: string) => said === `Topic persistent://${plain(topic)} not found`;
      return ask(http, `${persistent(topic)}/partitions`, signal, isMissing, partitionsIn);
    },
    names: (topic, signal) => askNames(http, topic, signal),
    segments: async (topic, signal) => {
      const misread = await misreading(http, topic, signal);
      if (misread?.failure === 'unavailable') return misread;
      if (misread === undefined && isPlainInPath(topic.name)) return askSegments(http, topic, signal);
      const listed = await askListed(http, topic, signal);
      return listed.type === 'failed' ? (misread ?? listed) : listed;
    },
    segment: async (topic, segment, signal) => {
      const path = `${scalable(topic)}/segments/${segment.segmentId}/stats`;
      const [begin, end] = [`Segment topic not found: segment://${plain(topic)}/`, `-${segment.segmentId}`];
      const isMissing = (said: string) => said.startsWith(begin) && said.endsWith(end);
      return (await misreading(http, topic, signal)) ?? ask(http, path, signal, isMissing, () => true);
    },
    attributes: async (topic, kind, signal) =>
      (kind === 'scalable' ? await misreading(http, topic, signal) : undefined) ??
      readAttributes(http, kind === 'scalable' ? scalable(topic) : persistent(topic), kind, ownPrefix, signal),
  };
}

/** Returns why no request may name this scalable topic, if the brokers would or might take it for another one. */
async function misreading(http: AdminHttp, topic: TopicName, signal?: AbortSignal): Promise<Failed | undefined> {
  const misread = await isMisread(http, plain(topic), signal);
  if (misread.type !== 'ok') return failed('unavailable', misread.reason);
  return misread.value ? failed('unsupported', `${show(topic.name)}: ${MISREAD_NAME}`) : undefined;
}

function asResult(found: Failed | undefined): CreationResult | undefined {
  return found && { type: found.failure === 'unavailable' ? 'failed' : 'refused', reason: found.reason };
}

/** Checks whether a namespace exists. If access is denied, falls back to listing its topics, which needs fewer permissions. */
async function askNamespace(http: AdminHttp, topic: TopicName, signal: AbortSignal): Promise<LookUp<true>> {
  const isMissing = (said: string) => /^(Namespace|Tenant) (does not exist|not found)$/.test(said);
  const asked = await ask(http, `namespaces/${namespaceOf(topic)}`, signal, isMissing, (): true => true);
  if (asked.type !== 'failed' || asked.failure !== 'unauthorized') return asked;
  const listed = await askNames(http, topic, signal);
  return listed.type === 'found' ? { type: 'found', value: true } : asked;
}

function askNames(http: AdminHttp, topic: TopicName, signal: AbortSignal): Promise<LookUp<readonly string[]>> {
  const path = `namespaces/${namespaceOf(topic)}/topics?mode=ALL`;
  const isMissing = (said: string) => said === 'Namespace does not exist';
  const prefix = `persistent://${plain({ ...topic, name: '' })}`;
  return ask(http, path, signal, isMissing, (value) => namesIn(value, prefix));
}

function askSegments(
  http: AdminHttp,
  topic: TopicName,
  signal: AbortSignal,
): Promise<LookUp<readonly ListedSegment[]>> {
  const isMissing = (said: string) => said === `Scalable topic not found: topic://${plain(topic)}`;
  return ask(http, scalable(topic), signal, isMissing, segmentsIn);
}

/**
 * Checks whether a scalable topic exists by listing its namespace. This is the fallback for topic names that need URL encoding,
 * which brokers cannot look up directly. If the topic exists, the result is `unsupported`.
 */
async function askListed(http: AdminHttp, topic: TopicName, signal: AbortSignal): Promise<LookUp<never>> {
  const listed = await ask(http, `scalable/${namespaceOf(topic)}`, signal, () => false, texts);
  if (listed.type !== 'found') return listed;
  if (!listed.value.includes(`topic://${plain(topic)}`)) return { type: 'missing' };
  return failed(
    'unsupported',
    `${show(topic.name)} exists, but brokers cannot look up scalable topics with such names`,
  );
}

async function create(
  http: AdminHttp,
  topic: TopicName,
  creation: Creation,
  signal: AbortSignal,
  attributes?: TopicAttributes,
): Promise<CreationResult> {
  const isScalable = creation.type === 'createScalable';
  // Refuse names that must be encoded in a URL. Brokers cannot look up such a topic, so isthmus would try to create it again and
  // again.
  if (isScalable && !isPlainInPath(topic.name)) {
    return { type: 'refused', reason: `${show(topic.name)} cannot be looked up` };
  }
  const misread = isScalable ? asResult(await misreading(http, topic, signal)) : undefined;
  if (misread !== undefined) return misread;
  const path = isScalable ? scalable(topic) : persistent(topic);
  const result = await sendOnce(
    http,
    callFor(isScalable ? `scalable/${topicPath(plain(topic))}` : path, creation, attributes),
    signal,
  );
  return attributes === undefined || result.type !== 'done' ? result : giveAttributes(http, path, attributes);
}

export function callFor(path: string, creation: Creation, attributes?: TopicAttributes): Call {
  switch (creation.type) {
    case 'createPlain':
      return { method: 'PUT', path };
    case 'createPartitioned':
      return { method: 'PUT', path: `${path}/partitions`, body: creation.partitions };
    case 'completePartitions':
      return { method: 'POST', path: `${path}/createMissedPartitions` };
    case 'expandPartitions':
      return { method: 'POST', path: `${path}/partitions`, body: creation.partitions };
    case 'createScalable': {
      const { starts, segments } = creation;
      const count = isEqualWidth(starts) ? starts.length : segments;
      return { method: 'PUT', path: `${path}?numInitialSegments=${count}`, body: attributes?.properties ?? {} };
    }
  }
}

type Call = Pick<AdminCall, 'method' | 'path' | 'body'>;

/** True if a broker can create this layout from a segment count alone: at most 1,024 segments, all of equal width. */
function isEqualWidth(starts: readonly number[]): boolean {
  const width = Math.floor(0x1_0000 / starts.length);
  return starts.length <= MAX_INITIAL_SEGMENTS && starts.every((start, i) => start === i * width);
}

/**
 * Fetches an admin REST resource and parses it with the callback `read`, which throws on invalid data. For a 404 response, the
 * callback `isMissing` decides from the error text whether the resource is really absent.
 */
async function ask<T>(
  http: AdminHttp,
  path: string,
  signal: AbortSignal,
  isMissing: (said: string) => boolean,
  read: (value: unknown) => T,
): Promise<LookUp<T>> {
  const answer = await http.send({ method: 'GET', path, as: 'layout', signal });
  if (answer.type === 'unanswered') return failed(answer.isLate ? 'timedOut' : 'unavailable', answer.reason);
  const { status, text } = answer;
  if (status !== 200) {
    if (status === 404 && isMissing(saidIn(text))) return { type: 'missing' };
    return failed(failureOf(status), `${status} ${reasonOf(text)}`);
  }
  try {
    return { type: 'found', value: read(JSON.parse(text)) };
  } catch (error) {
    return failed('unclear', `the answer to ${path}: ${messageOf(error)}`);
  }
}

async function sendOnce(http: AdminHttp, call: Call, signal: AbortSignal): Promise<CreationResult> {
  const answer = await http.send({ ...call, as: 'layout', isOnce: true, signal });
  if (answer.type === 'unanswered') return { type: 'failed', reason: answer.reason };
  const { status, text } = answer;
  if (status >= 200 && status < 300) return { type: 'done' };
  const reason = `${status} ${reasonOf(text)}`;
  if (status === 409) return { type: 'conflict', reason };
  return { type: isTransient(status) ? 'failed' : 'refused', reason };
}

function failureOf(status: number): LookUpFailure {
  if (status === 401 || status === 403) return 'unauthorized';
  return isTransient(status) ? 'unavailable' : 'refused';
}

function isTransient(status: number): boolean {
  return status >= 500 || status === 429 || status === 408;
}

type Failed = Extract<LookUp<never>, { readonly type: 'failed' }>;

function failed(failure: LookUpFailure, reason: string): Failed {
  return { type: 'failed', failure, reason };
}

export const partitionsIn: (value: unknown) => number = reader(
  z
    .object({ deleted: z.literal(false, 'the topic is being deleted').nullish(), partitions: COUNT })
    .transform(({ partitions }) => partitions),
);

function segmentsIn(value: unknown): readonly ListedSegment[] {
  const { active, deleted } = parseLayout(value);
  if (deleted) throw new Error('the topic is being deleted');
  return active.map(({ segmentId, range }) => ({ segmentId, start: range.start }));
}

function namesIn(value: unknown, prefix: string): readonly string[] {
  return texts(value).flatMap((name) => (name.startsWith(prefix) ? [name.slice(prefix.length)] : []));
}

function plain({ tenant, namespace, name }: TopicName): string {
  return `${tenant}/${namespace}/${name}`;
}

function namespaceOf({ tenant, namespace }: TopicName): string {
  return namespacePath(`${tenant}/${namespace}`);
}

function persistent(topic: TopicName): string {
  return `persistent/${topicPath(plain(topic))}`;
}

function scalable(topic: TopicName): string {
  return `scalable/${scalablePath(plain(topic))}`;
}
