/** The one record of a cluster, with its name and its peers: its stored form, and its changes. */
import { checkInteger, checkVersion, IsthmusError, isRecord, messageOf, show } from '../../../modules/errors.js';
import { hashKey } from '../../../modules/ring/index.js';
import { checkOwnerName } from '../store-owner.js';

const VERSION = 1;
/** Limits the senders, and the paused topics of each peer. The record must stay small, because each change writes all of it. */
export const MAX_NAMES = 1_000;
/** Without `replaceState`, only so many processes can write the record at one time without undoing each other's changes. */
const MAX_WRITERS = 8;
const NAME = 'the record of loadState';

/** A join has work to do in each topic. It is stored until that work is done, and a start at `latest` until each replica has it. */
export interface Join {
  /** Differs from the id of each earlier join under this name. */
  readonly id: string;
  readonly startAt: 'earliest' | 'latest';
  /** The topics can have progress from a time before the peer was removed. */
  readonly isRejoin: boolean;
  /** The topics in which the work is not done, if that is known. The peer gets all other topics meanwhile. */
  readonly openTopics?: readonly string[] | undefined;
}

export interface Member {
  readonly name: string;
  readonly join: Join | undefined;
  readonly isPaused: boolean;
  readonly pausedTopics: readonly string[];
  readonly skippedBatches: number;
  readonly losses: number;
}

/** A cluster that sends to this cluster, and is no peer. A former peer counts only if it has joined again since its removal. */
export interface OtherSender {
  readonly name: string;
  /** The time of `now` at which the replication has learned of this sender. It is undefined until the sender is stored. */
  readonly sinceMs: number | undefined;
}

export interface ClusterState {
  readonly cluster: string;
  /** Rises with each write, so that a process notices when a failover of the store has undone one. */
  readonly revision: number;
  /**
   * The ids of the last processes that have written the record, so that each notices a write that knows nothing of its own. With
   * `replaceState`, each write has an id of its own.
   */
  readonly writers: readonly string[];
  readonly peers: readonly Member[];
  /** The names that were removed, and have not joined again. */
  readonly formerPeers: readonly string[];
  readonly otherSenders: readonly OtherSender[];
  /** The names that have been given with `topics`. A name stays after its removal, because its cluster can still send requests. */
  readonly peersWithRule: readonly string[];
  /** Rises when one of several nodes has got messages of this cluster back from a peer. */
  readonly returns: number | undefined;
  /** The senders that a process with `createReceiver` has added since the last write of the replication. */
  readonly notes: readonly string[];
}

export function emptyState(cluster: string): ClusterState {
  return {
    cluster,
    revision: 0,
    writers: [],
    peers: [],
    formerPeers: [],
    otherSenders: [],
    peersWithRule: [],
    returns: undefined,
    notes: [],
  };
}

/** Makes a state the one that a process writes in the place of `stored`. That process is the last of its writers. */
export function asNextWrite(state: ClusterState, stored: ClusterState | undefined, writer: string): ClusterState {
  const others = new Set([...state.writers, ...(stored?.writers ?? [])].filter((one) => one !== writer));
  const revision = Math.max(state.revision, stored?.revision ?? 0) + 1;
  return { ...state, revision, writers: [...others, writer].slice(-MAX_WRITERS) };
}

/** Like `asNextWrite`, for `replaceState`. Two nodes get the same id only for the same write in the same millisecond. */
export function asReplacement(state: ClusterState, stored: ClusterState | undefined, nowMs: number): ClusterState {
  const writers = [...(stored?.writers ?? []), ...state.writers];
  return asNextWrite({ ...state, writers }, stored, `${nowMs}-${hashKey(formatState(state))}`);
}

/** True if `stored` is this write of `replaceState`, or one of the next few writes that build on it. */
export function buildsOn(stored: ClusterState | undefined, write: ClusterState): boolean {
  const id = writerOf(write);
  return stored !== undefined && stored.revision >= write.revision && (id === undefined || stored.writers.includes(id));
}

/** The id of the process that has written this state. */
export function writerOf(state: ClusterState | undefined): string | undefined {
  return state?.writers.at(-1);
}

export function memberOf(state: ClusterState | undefined, name: string): Member | undefined {
  return state?.peers.find((member) => member.name === name);
}

/** A member stays as it is, so `startAt` counts only at the join. */
export function withPeer(state: ClusterState, name: string, startAt: Join['startAt'], nowMs: number): ClusterState {
  if (memberOf(state, name) !== undefined) return state;
  const isRejoin = state.formerPeers.includes(name);
  const join = { id: `${state.revision}-${nowMs}`, startAt, isRejoin };
  const member = { name, join, isPaused: false, pausedTopics: [], skippedBatches: 0, losses: 0 };
  const formerPeers = state.formerPeers.filter((one) => one !== name);
  return { ...withoutSender(state, name), peers: [...state.peers, member], formerPeers };
}

/** A second removal changes nothing. Throws for a name that was never a peer or a sender. */
export function withoutPeer(state: ClusterState, name: string): ClusterState {
  if (state.formerPeers.includes(name)) return isOtherSender(state, name) ? withoutSender(state, name) : state;
  const member = isOtherSender(state, name) ? undefined : knownMember(state, name);
  const peers = state.peers.filter((one) => one !== member);
  return { ...withoutSender(state, name), peers, formerPeers: [...state.formerPeers, name] };
}

/** True if the sender is no peer, is not stored yet, and fits into the record. */
function isNewSender(state: ClusterState, name: string): boolean {
  const isKnown = memberOf(state, name) !== undefined || isOtherSender(state, name);
  return !isKnown && state.otherSenders.length < MAX_NAMES;
}

/** True if the name was removed, and its cluster has not returned. */
export function isRemoved(state: ClusterState, name: string): boolean {
  return state.formerPeers.includes(name) && !isOtherSender(state, name);
}

/** `isBack` says that the sender has joined, or has started after a long silence. An earlier removal then no longer counts. */
export function needsRecord(state: ClusterState, name: string, isBack: boolean): boolean {
  return isNewSender(state, name) && (isBack || !isRemoved(state, name));
}

export function withSender(state: ClusterState, name: string, sinceMs: number): ClusterState {
  return isNewSender(state, name) ? { ...state, otherSenders: [...state.otherSenders, { name, sinceMs }] } : state;
}

function withoutSender(state: ClusterState, name: string): ClusterState {
  return { ...state, otherSenders: state.otherSenders.filter((one) => one.name !== name) };
}

function isOtherSender(state: ClusterState, name: string): boolean {
  return state.otherSenders.some((one) => one.name === name);
}

export function withRules(state: ClusterState, names: readonly string[]): ClusterState {
  const added = names.filter((name) => !state.peersWithRule.includes(name));
  return added.length === 0 ? state : { ...state, peersWithRule: [...state.peersWithRule, ...added] };
}

export function withReturn(state: ClusterState): ClusterState {
  return { ...state, returns: (state.returns ?? 0) + 1 };
}

/** Changes nothing if the peer has been removed. */
export function withMember(state: ClusterState, name: string, change: (member: Member) => Member): ClusterState {
  if (memberOf(state, name) === undefined) return state;
  return { ...state, peers: state.peers.map((member) => (member.name === name ? change(member) : member)) };
}

/** Without `openTopics`, the join ends. Changes nothing if the peer has another join by now. */
export function withOpenTopics(state: ClusterState, name: string, join: Join, openTopics?: string[]): ClusterState {
  if (memberOf(state, name)?.join?.id !== join.id) return state;
  return withMember(state, name, (member) => ({ ...member, join: openTopics && { ...join, openTopics } }));
}

/** A later process then does the work of the join in each topic. Changes nothing if the join has ended. */
export function withAllOpen(state: ClusterState, name: string, join: Join): ClusterState {
  if (memberOf(state, name)?.join?.id !== join.id) return state;
  return withMember(state, name, (member) => ({ ...member, join: { ...join, openTopics: undefined } }));
}

export function withPause(
  state: ClusterState,
  name: string,
  topic: string | undefined,
  isPaused: boolean,
): ClusterState {
  const others = knownMember(state, name).pausedTopics.filter((one) => one !== topic);
  if (topic === undefined) return withMember(state, name, (member) => ({ ...member, isPaused }));
  if (isPaused && others.length >= MAX_NAMES) {
    const rule = `at most ${MAX_NAMES} topics can be paused for one peer. Pause the whole peer instead`;
    throw new IsthmusError('tooLarge', `the topic ${show(topic)} cannot be paused for ${show(name)}: ${rule}`);
  }
  const pausedTopics = isPaused ? [...others, topic] : others;
  return withMember(state, name, (member) => ({ ...member, pausedTopics }));
}

function knownMember(state: ClusterState, name: string): Member {
  const member = memberOf(state, name);
  if (member !== undefined) return member;
  const names = show(state.peers.map((one) => one.name));
  throw new IsthmusError('invalidOperation', `the peer is ${show(name)}: must be one of the peers ${names}`);
}

/**
 * Says what has become of the record that a process knows. The last write of a crashed process can reach the store after the first writes
 * of its successor. It then has the revision of the successor's first write, or a higher one if a failover came before the crash.
 */
export function fateOf(
  known: ClusterState,
  stored: ClusterState | undefined,
  firstWrite: ClusterState | undefined,
): 'kept' | 'overwritten' | 'undone' {
  if (stored === undefined) return 'undone';
  if (firstWrite !== undefined && ignores(stored, firstWrite)) return 'overwritten';
  if (stored.revision >= known.revision) return 'kept';
  // A note has the revision of the record that its process has read.
  return stored.notes.length > 0 ? 'overwritten' : 'undone';
}

/** Like `fateOf`, for `replaceState`, with which only a failover can undo a write. After many writes, nothing proves one. */
export function fateWithReplace(known: ClusterState, stored: ClusterState | undefined): 'kept' | 'undone' {
  const isTooOld = stored !== undefined && stored.revision - known.revision >= MAX_WRITERS;
  return isTooOld || buildsOn(stored, known) ? 'kept' : 'undone';
}

/** True if `stored` is no older than the first write of a process, and does not build on it. */
function ignores(stored: ClusterState, firstWrite: ClusterState): boolean {
  // Two processes that begin in the same millisecond can have the same id.
  if (stored.revision === firstWrite.revision) return formatState(stored) !== formatState(firstWrite);
  return stored.revision > firstWrite.revision && !stored.writers.some((one) => one === writerOf(firstWrite));
}

/** Leaves out the notes, which the replication takes before each write. */
export function formatState({ notes: _, ...state }: ClusterState): string {
  return JSON.stringify({ version: VERSION, ...state });
}

/** Keeps all other fields of the text, also those of a later release. */
export function withNotes(text: string, notes: readonly string[]): string {
  return JSON.stringify({ ...parseObject(text), notes });
}

/** Takes the result of `loadState`. Throws if the record is damaged, has a later version, or belongs to another cluster. */
export function parseState(text: unknown, cluster: string): ClusterState | undefined {
  if (text === undefined || text === null) return undefined;
  const json = unlessDamaged(() => parseObject(text));
  checkVersion(NAME, json.version, VERSION);
  checkOwnerName(json.cluster, cluster);
  return unlessDamaged(() => ({
    cluster: textOf('cluster', json.cluster),
    revision: checkInteger('revision', json.revision),
    writers: namesOf('writers', json.writers ?? []),
    peers: listOf('peers', json.peers).map(parseMember),
    formerPeers: namesOf('formerPeers', json.formerPeers),
    otherSenders: listOf('otherSenders', json.otherSenders ?? []).map(parseSender),
    peersWithRule: namesOf('peersWithRule', json.peersWithRule ?? []),
    returns: json.returns === undefined ? undefined : checkInteger('returns', json.returns),
    notes: namesOf('notes', json.notes ?? []),
  }));
}

function unlessDamaged<Value>(parse: () => Value): Value {
  try {
    return parse();
  } catch (cause) {
    const remedy = 'Restore it, or delete it and give all peers again, without startAt';
    throw new IsthmusError('invalidState', `${NAME} is damaged: ${messageOf(cause)}. ${remedy}`, { cause });
  }
}

function parseObject(text: unknown): Readonly<Record<string, unknown>> {
  const json: unknown = JSON.parse(textOf('its value', text));
  return isRecord(json) ? json : refuse('its value', json, 'a JSON object');
}

function parseMember(json: unknown): Member {
  if (!isRecord(json)) return refuse('a peer', json, 'an object');
  return {
    name: textOf('the name of a peer', json.name),
    join: json.join === undefined ? undefined : parseJoin(json.join),
    isPaused: flagOf('isPaused', json.isPaused),
    pausedTopics: namesOf('pausedTopics', json.pausedTopics),
    skippedBatches: checkInteger('skippedBatches', json.skippedBatches),
    losses: checkInteger('losses', json.losses),
  };
}

function parseSender(json: unknown): OtherSender {
  if (!isRecord(json)) return refuse('a sender', json, 'an object');
  return { name: textOf('the name of a sender', json.name), sinceMs: checkInteger('sinceMs', json.sinceMs) };
}

function parseJoin(json: unknown): Join {
  if (!isRecord(json)) return refuse('join', json, 'an object');
  const { id, startAt, isRejoin, openTopics } = json;
  if (startAt !== 'earliest' && startAt !== 'latest') return refuse('startAt', startAt, '"earliest" or "latest"');
  return {
    id: textOf('the id of a join', id),
    startAt,
    isRejoin: flagOf('isRejoin', isRejoin),
    openTopics: openTopics === undefined ? undefined : namesOf('openTopics', openTopics),
  };
}

function namesOf(name: string, value: unknown): readonly string[] {
  return listOf(name, value).map((one) => textOf(`a name in ${name}`, one));
}

function textOf(name: string, value: unknown): string {
  return typeof value === 'string' ? value : refuse(name, value, 'a string');
}

function flagOf(name: string, value: unknown): boolean {
  return typeof value === 'boolean' ? value : refuse(name, value, 'true or false');
}

function listOf(name: string, value: unknown): readonly unknown[] {
  return Array.isArray(value) ? value : refuse(name, value, 'a list');
}

function refuse(name: string, value: unknown, expected: string): never {
  throw new IsthmusError('invalidState', `${name} is ${show(value)}: must be ${expected}`);
}
