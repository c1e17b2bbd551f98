/**
 * Computes the current state from the records of a state topic: how far each segment was replicated, which processes are alive,
 * and what operators have paused. For each segment, the record with the highest session number is valid. So the result does not
 * depend on the order of the records, which compaction changes. A record that this process cannot read, for example one of a
 * later version, affects only the topic and remote in its key.
 */
import { IsthmusError } from '../../../core/errors.js';
import { formatCursor, parseCursor } from '../../../core/replication/index.js';
import { getOrCreate } from '../../../platform/index.js';
import type { Clock, CursorRecord, CursorWrite } from '../../../ports/index.js';
import type { StateCalls } from './calls.js';
import type { LogFollower } from './log.js';
import {
  type Bundle,
  cursorKey,
  cursorStoreOf,
  type Heartbeat,
  parseBundle,
  parseCall,
  parseHeartbeat,
  parseKey,
  parseStoreKey,
  parseSubscription,
  parseValue,
  type RecordKey,
  type StoreName,
  type SubscriptionRecord,
} from './records.js';

/** A record that updates the cursors of several segments atomically. It is deleted once each cursor has its own record. */
export interface OpenBundle {
  readonly key: string;
  readonly process: string;
  readonly seenMs: number;
  /** The cursor records that this multi-segment update has not written yet. An undefined value deletes the record. */
  readonly rest: Map<string, object | undefined>;
}

/** A record of the state topic that this process cannot read. */
export interface UnreadableRecord {
  readonly key: string;
  /** The topic and remote that the record belongs to. Undefined for a heartbeat, and for a key that names none. */
  readonly name: StoreName | undefined;
  readonly error: IsthmusError;
}

const WRITTEN: CursorWrite = { type: 'written' };
/** The longest interval between heartbeats that a process can have, in milliseconds. */
const LONGEST_HEARTBEAT_MS = 60_000;

/** A process keeps the stores of all topics, and most have only cursors. So they share these, and copy a collection to change it. */
const [NO_ENTRIES, NO_PAUSES]: [ReadonlyMap<string, never>, ReadonlySet<never>] = [new Map<string, never>(), new Set()];

function withEntry<Value>(
  map: ReadonlyMap<string, Value>,
  key: string,
  value: Value | undefined,
): ReadonlyMap<string, Value> {
  if (value !== undefined) return new Map(map).set(key, value);
  if (!map.has(key)) return map;
  return map.size === 1 ? NO_ENTRIES : new Map([...map].filter(([other]) => other !== key));
}

export class StoreFold {
  /** The cursors of each segment, by session. An unreadable cursor is an error; its key still has the session that fences. */
  private readonly sessions = new Map<number, Map<number, CursorRecord | IsthmusError>>();
  /** Why records cannot be read that may change the cursor of any segment, by key. */
  blockers: ReadonlyMap<string, IsthmusError> = NO_ENTRIES;
  bundles: ReadonlyMap<string, OpenBundle> = NO_ENTRIES;
  /** The ids of the segments that operators have paused. If they have paused the whole topic, the set contains `undefined`. */
  paused: ReadonlySet<number | undefined> = NO_PAUSES;
  private progress: Map<string, SubscriptionRecord> | undefined;
  /** The progress of the continuous audit, which the audit itself parses. */
  audit: unknown;
  /** The records of a move, by their kind. */
  move: ReadonlyMap<string, unknown> = NO_ENTRIES;

  constructor(private readonly store: string) {}

  /** Each subscription's progress on another cluster. The map is replaced on every deletion, so callers can detect deletions. */
  get subscriptions(): Map<string, SubscriptionRecord> {
    this.progress ??= new Map();
    return this.progress;
  }

  get hasCursors(): boolean {
    return this.sessions.size > 0;
  }

  get isEmpty(): boolean {
    return [this.sessions, this.blockers, this.bundles, this.paused, this.progress ?? NO_ENTRIES, this.move].every(
      ({ size }) => size === 0,
    );
  }

  /**
   * Returns the current cursor of each segment: of its stored cursors, the one with the highest session number. Throws if one
   * cannot be read, because an older cursor would send messages again.
   */
  records(): Map<number, CursorRecord> {
    for (const error of this.blockers.values()) throw error;
    const records = new Map<number, CursorRecord>();
    for (const [segmentId, sessions] of this.sessions) {
      const record = sessions.get(Math.max(...sessions.keys()));
      if (record instanceof IsthmusError) throw record;
      if (record !== undefined) records.set(segmentId, record);
    }
    return records;
  }

  /** Returns the keys of all records of a segment, in ascending order of their session numbers. */
  keysOf(segmentId: number): string[] {
    const sessions = [...(this.sessions.get(segmentId)?.keys() ?? [])].sort((a, b) => a - b);
    return sessions.map((session) => cursorKey(this.store, segmentId, session));
  }

  put(segmentId: number, record: CursorRecord): CursorWrite {
    this.writtenOut(cursorKey(this.store, segmentId, record.session));
    const verdict = this.judge(new Map([[segmentId, record]]));
    // Keep the cursors of superseded sessions too. Otherwise, the in-memory state would depend on the order of deletions.
    this.set(segmentId, record.session, record);
    return verdict;
  }

  putUnreadable(segmentId: number, session: number, error: IsthmusError): void {
    this.writtenOut(cursorKey(this.store, segmentId, session));
    this.set(segmentId, session, error);
  }

  removeSubscription(subscription: string): void {
    this.progress = new Map(this.progress);
    this.subscriptions.delete(subscription);
  }

  remove(segmentId: number, session: number): void {
    this.writtenOut(cursorKey(this.store, segmentId, session));
    const sessions = this.sessions.get(segmentId);
    sessions?.delete(session);
    if (sessions?.size === 0) this.sessions.delete(segmentId);
  }

  /** Updates the cursors of several segments atomically: if one update is refused, none is applied. */
  putBundle(bundle: Omit<OpenBundle, 'rest'>, { puts, removed }: Bundle): CursorWrite {
    const verdict = this.judge(puts);
    const rest = new Map<string, object | undefined>();
    this.bundles = withEntry(this.bundles, bundle.key, { ...bundle, rest });
    if (verdict.type === 'fenced') return verdict;
    for (const segmentId of removed) {
      for (const key of this.keysOf(segmentId)) rest.set(key, undefined);
      this.sessions.delete(segmentId);
    }
    for (const [segmentId, record] of puts) {
      rest.set(cursorKey(this.store, segmentId, record.session), formatCursor(record));
      this.set(segmentId, record.session, record);
    }
    return verdict;
  }

  /** Fences old processes: refuses a cursor write if any affected segment has a cursor with a higher session number. */
  private judge(puts: ReadonlyMap<number, CursorRecord>): CursorWrite {
    let latest = -1;
    for (const [segmentId, { session }] of puts) {
      for (const other of this.sessions.get(segmentId)?.keys() ?? [])
        if (other > session) latest = Math.max(latest, other);
    }
    return latest < 0 ? { type: 'written' } : { type: 'fenced', session: latest };
  }

  private set(segmentId: number, session: number, record: CursorRecord | IsthmusError): void {
    getOrCreate(this.sessions, segmentId, () => new Map()).set(session, record);
  }

  /** Removes a cursor record from the remaining writes of every unfinished multi-segment update. */
  private writtenOut(key: string): void {
    for (const { rest } of this.bundles.values()) rest.delete(key);
  }
}

export interface LiveMember extends Pick<Heartbeat, 'intervalMs' | 'near' | 'divides' | 'calls'> {
  /** Stays the same object for as long as the heartbeats of the process are equal. */
  readonly groups: ReadonlySet<string>;
  readonly refused: ReadonlySet<string>;
  /** Time when this process has received the last heartbeat, by its own clock. */
  readonly heardMs: number;
}

function memberOf({ groups, refused, ...rest }: Heartbeat, heardMs: number): LiveMember {
  return { ...rest, groups: new Set(groups), refused: new Set(refused), heardMs };
}

export class StateFold implements LogFollower<CursorWrite> {
  readonly members = new Map<string, LiveMember>();
  /** By store. They outlast a reset, and are called when the records are read again. */
  readonly moveListeners = new Map<string, Set<() => void>>();
  /** The records of changed auto-scale policies, by topic. */
  readonly scalings = new Map<string, unknown>();
  /** How often the state was cleared for a replay of the state topic. */
  resets = 0;
  private readonly stores = new Map<string, StoreFold>();
  private readonly refused = new Map<string, UnreadableRecord>();
  /** The last readable heartbeat of each process. It lists all topics of the process, so an equal one is not parsed again. */
  private readonly heartbeats = new Map<string, Uint8Array>();

  constructor(
    private readonly clock: Clock,
    /** Called after each heartbeat, and with the key of a store when its topic or segment is paused or resumed. */
    private readonly onChange: (store?: string) => void,
    private readonly calls: Pick<StateCalls, 'fold' | 'reset'>,
  ) {}

  store(name: string): StoreFold {
    return getOrCreate(this.stores, name, () => new StoreFold(name));
  }

  /** Returns the key of each (topic, remote) pair that has records in the state topic. */
  storeKeys(): readonly string[] {
    return [...this.stores].filter(([, store]) => !store.isEmpty).map(([key]) => key);
  }

  /** The records that this process cannot read, until they are replaced or deleted. */
  unreadable(): readonly UnreadableRecord[] {
    return [...this.refused.values()];
  }

  reset(): void {
    this.resets++;
    this.stores.clear();
    this.members.clear();
    this.scalings.clear();
    this.heartbeats.clear();
    this.refused.clear();
    this.calls.reset();
  }

  fold(text: string, payload: Uint8Array): CursorWrite | IsthmusError {
    const name = cursorStoreOf(text);
    const store = name === undefined ? undefined : this.store(name);
    this.refused.delete(text);
    if (store !== undefined) store.blockers = withEntry(store.blockers, text, undefined);
    let key: RecordKey | undefined;
    try {
      key = parseKey(text);
      if (key === undefined) return WRITTEN;
      if (key.type === 'member' && this.renew(key.process, payload)) return WRITTEN;
      const verdict = this.apply(text, key, parseValue(payload));
      if (key.type === 'member' && payload.length > 0) this.heartbeats.set(key.process, new Uint8Array(payload));
      // An unreadable bundle may have fenced the writer, so no cursor counts as written while there is one.
      const [blocker] = payload.length === 0 ? [] : (store?.blockers.values() ?? []);
      return blocker ?? verdict;
    } catch (error) {
      if (!(error instanceof IsthmusError)) throw error;
      if (payload.length === 0) return WRITTEN;
      this.setAside(text, key, error);
      return error;
    }
  }

  /** Notes that a process is alive if its heartbeat equals its last one. Returns false for any other heartbeat. */
  private renew(process: string, payload: Uint8Array): boolean {
    const [member, last] = [this.members.get(process), this.heartbeats.get(process)];
    if (member === undefined || last === undefined || Buffer.compare(last, payload) !== 0) return false;
    this.members.set(process, { ...member, heardMs: this.clock.now() });
    this.onChange();
    return true;
  }

  private apply(text: string, key: RecordKey, value: unknown): CursorWrite {
    if (key.type === 'member') {
      this.heartbeats.delete(key.process);
      if (value === undefined) this.members.delete(key.process);
      else this.members.set(key.process, memberOf(parseHeartbeat(value), this.clock.now()));
      this.onChange();
      return WRITTEN;
    }
    if (key.type === 'scaling') {
      if (value === undefined) this.scalings.delete(key.topic);
      else this.scalings.set(key.topic, value);
      return WRITTEN;
    }
    if (key.type === 'call') {
      this.calls.fold(text, value === undefined ? undefined : parseCall(value));
      return WRITTEN;
    }
    const store = this.store(key.store);
    if (key.type === 'audit') {
      store.audit = value;
      return WRITTEN;
    }
    if (key.type === 'move') {
      store.move = withEntry(store.move, key.kind, value);
      for (const listener of this.moveListeners.get(key.store) ?? []) listener();
      return WRITTEN;
    }
    if (key.type === 'pause') {
      const others = [...store.paused].filter((segmentId) => segmentId !== key.segmentId);
      store.paused = new Set(value === undefined ? others : [...others, key.segmentId]);
      this.onChange(key.store);
      return WRITTEN;
    }
    if (key.type === 'subscription') {
      if (value === undefined) store.removeSubscription(key.subscription);
      else store.subscriptions.set(key.subscription, parseSubscription(value));
      return WRITTEN;
    }
    if (key.type === 'cursor') {
      // Take the session number from the record's key, because cursors written by isthmus 0.1 lack it in the value.
      const { segmentId, session } = key;
      if (value !== undefined) return store.put(segmentId, parseCursor({ ...(value as object), session }));
      store.remove(segmentId, session);
      return WRITTEN;
    }
    if (value !== undefined) {
      return store.putBundle({ key: text, process: key.process, seenMs: this.clock.now() }, parseBundle(value));
    }
    store.bundles = withEntry(store.bundles, text, undefined);
    return WRITTEN;
  }

  /** Replaces the earlier value of a key whose record cannot be read, in the way that is safe for its kind. */
  private setAside(text: string, key: RecordKey | undefined, error: IsthmusError): void {
    // Another process may answer the request. If it is the answer to our own request, that request fails.
    if (key?.type === 'call') return this.calls.fold(text, { failure: error.message });
    const store = key !== undefined && 'store' in key ? key.store : cursorStoreOf(text);
    this.refused.set(text, { key: text, name: store === undefined ? undefined : parseStoreKey(store), error });
    // The process counts as alive, so that its record is deleted after it has died.
    if (key?.type === 'member') this.apply(text, key, { groups: [], intervalMs: LONGEST_HEARTBEAT_MS });
    else if (key?.type === 'pause') this.apply(text, key, {});
    // The move refuses a record without members, and does not take it for a missing one.
    else if (key?.type === 'move') this.apply(text, key, {});
    else if (key?.type === 'audit') this.apply(text, key, undefined);
    else if (key?.type === 'subscription') this.store(key.store).removeSubscription(key.subscription);
    else if (key?.type === 'cursor') this.store(key.store).putUnreadable(key.segmentId, key.session, error);
    else if (store !== undefined) this.store(store).blockers = withEntry(this.store(store).blockers, text, error);
  }
}
