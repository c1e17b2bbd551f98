/** Checks the options of a topic. No message shows `client`, because it holds secrets. */
import { IsthmusError, isRecord, show } from '../../../modules/errors.js';
import type { KafkaForwardOptions, KafkaTopicOptions } from '../types.js';
import { parseSource, sourceOf } from './positions.js';

const NAMES = ['topic', 'client', 'onError', 'group', 'from', 'acceptLoss', 'restartAt', 'newIdIsNewTopic'];

export interface Settings extends Pick<KafkaTopicOptions, 'topic' | 'client' | 'onError'> {
  readonly groupId: string | undefined;
  readonly fromTimeMs: number | undefined;
  readonly fromOffsets: ReadonlyMap<number, bigint>;
  readonly acceptLoss: boolean;
  readonly restartAt: ReadonlyMap<string, bigint>;
  readonly newIdIsNewTopic: boolean;
}

export function refuse(name: string, value: unknown, rule: string): never {
  throw new IsthmusError('invalidArgument', `${name} is ${show(value)}: ${rule}`);
}

export function settingsOf(options: KafkaTopicOptions, nowMs: number): Settings {
  if (!isRecord(options as unknown)) refuse('the type of the options', typeof options, 'must be an object');
  const { topic, client, onError, group, from = 'earliest', restartAt = {} } = options;
  const { acceptLoss = false, newIdIsNewTopic = false } = options;
  const unknown = Object.keys(options).find((name) => !NAMES.includes(name));
  if (unknown !== undefined) refuse('an option', unknown, `must be one of ${NAMES.join(', ')}`);
  if (typeof topic !== 'string' || !/^[\w.-]{1,249}$/.test(topic))
    refuse('topic', topic, 'must have 1 to 249 letters, digits, dots, underscores or hyphens');
  const brokers = client?.bootstrapBrokers;
  if (!Array.isArray(brokers) || brokers.length === 0 || !brokers.every(isAddress))
    throw new IsthmusError(
      'invalidArgument',
      'client.bootstrapBrokers must be a list such as ["one:9092", "two:9092"]',
    );
  if (typeof onError !== 'function') refuse('onError', onError, 'must be a function');
  if (group !== undefined && (typeof group !== 'string' || group.length < 1 || group.length > 249))
    refuse('group', group, 'must have 1 to 249 characters');
  if (typeof acceptLoss !== 'boolean') refuse('acceptLoss', acceptLoss, 'must be true or false');
  if (typeof newIdIsNewTopic !== 'boolean') refuse('newIdIsNewTopic', newIdIsNewTopic, 'must be true or false');
  const start = checkedFrom(from, nowMs);
  if (newIdIsNewTopic && start.fromOffsets.size > 0)
    refuse(
      'newIdIsNewTopic',
      newIdIsNewTopic,
      'from must then have no offsets, because they would skip records of each new topic. Give a Date, or keep the offsets and leave this option out',
    );
  // A group of its own for each topic disturbs neither the other topics nor other consumers with this name.
  const groupId = group === undefined ? undefined : `${group}.${topic}`;
  return {
    topic,
    client,
    onError,
    groupId,
    ...start,
    acceptLoss,
    restartAt: checkedRestarts(restartAt),
    newIdIsNewTopic,
  };
}

export function checkForwardOptions({ signal, onStatus, untilEnd }: KafkaForwardOptions, { groupId }: Settings): void {
  if (signal !== undefined && typeof signal?.addEventListener !== 'function')
    refuse('signal', signal, 'must be an AbortSignal');
  if (onStatus !== undefined && typeof onStatus !== 'function') refuse('onStatus', onStatus, 'must be a function');
  if (untilEnd !== undefined && typeof untilEnd !== 'boolean') refuse('untilEnd', untilEnd, 'must be true or false');
  if (untilEnd && groupId !== undefined)
    refuse('untilEnd', untilEnd, 'the topic must then have no group, because a member reads only some partitions');
}

function isAddress(broker: unknown): boolean {
  const text = isRecord(broker) ? `[${broker.host ?? ''}]:${broker.port}` : broker;
  const match = typeof text === 'string' ? /^(?:[\w.-]+|\[[\w.:%-]+\])(?::(\d+))?$/.exec(text) : null;
  return match !== null && Number(match[1] ?? 0) <= 0xffff;
}

/** Unlike `instanceof`, this also works for the values of another realm. */
function isOfClass(value: unknown, name: 'Date' | 'Object'): boolean {
  return Object.prototype.toString.call(value) === `[object ${name}]`;
}

function checkedFrom(from: unknown, nowMs: number): Pick<Settings, 'fromTimeMs' | 'fromOffsets'> {
  const fromOffsets = new Map<number, bigint>();
  if (from === 'earliest') return { fromTimeMs: undefined, fromOffsets };
  if (isOfClass(from, 'Date')) {
    const fromTimeMs = Number(from);
    if (!(fromTimeMs >= 0 && fromTimeMs <= nowMs)) refuse('from', from, 'must be a valid time between 1970 and now');
    return { fromTimeMs, fromOffsets };
  }
  if (!isOfClass(from, 'Object') && !Array.isArray(from))
    refuse('from', from, 'must be "earliest", a Date, or offsets such as { 0: 4900 }. For "latest", give a fixed Date');
  for (const [partition, offset] of Object.entries(from as object)) {
    if (!/^\d+$/.test(partition)) refuse('a key of from', partition, 'must be the number of a partition');
    fromOffsets.set(Number(partition), checkedOffset(`from[${partition}]`, offset));
  }
  return { fromTimeMs: undefined, fromOffsets };
}

function checkedRestarts(restartAt: object): Map<string, bigint> {
  if (!isOfClass(restartAt, 'Object')) refuse('restartAt', restartAt, 'must be a plain object');
  const offsets = new Map<string, bigint>();
  for (const [key, offset] of Object.entries(restartAt)) {
    const id = parseSource(key);
    if (id === undefined || sourceOf(id) !== key)
      refuse('a key of restartAt', key, 'must be TOPIC_ID/PARTITION, as in the report of the stop');
    offsets.set(key, checkedOffset(`restartAt[${show(key)}]`, offset));
  }
  return offsets;
}

function checkedOffset(name: string, given: unknown): bigint {
  const offset = Number.isSafeInteger(given) ? BigInt(given as number) : given;
  if (typeof offset === 'bigint' && offset >= 0n && offset < 2n ** 63n) return offset;
  return refuse(name, given, 'must be an offset: an integer of 0 or more');
}
