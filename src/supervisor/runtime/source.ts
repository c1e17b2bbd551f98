/**
 * The source as the replicator sees it. A host may implement any of the optional members of `EntrySource`. Only this file asks which
 * ones it has: a member that selects an algorithm becomes a capability, and one that has a neutral answer gets it as its default.
 * A member that prevents a loss is derived from the required ones.
 */

import type { SourcePosition } from '../../modules/entry/index.js';
import { systemClock } from '../../platform/index.js';
import type { CursorRecord } from '../core/replication/index.js';
import type { Clock, EntrySource, StoredEntry } from '../ports/index.js';
import type { LeftEntries, NoteStore } from '../ports/private/index.js';
import { DerivedMembers } from './derived-members.js';

// `EntrySource` describes each member. The published declarations lack its private ones, so their signatures are repeated here.
type Has<Name extends keyof EntrySource> = { readonly [One in Name]-?: NonNullable<EntrySource[One]> };
type MayHave<Name extends keyof EntrySource> = { readonly [One in Name & string]: EntrySource[One] };

export interface Source
  extends Has<'cluster' | 'identity' | 'layouts' | 'release'>,
    Has<'read' | 'lastPosition' | 'acknowledge' | 'acknowledged' | 'backlog'>,
    MayHave<'segmentHash'> {
  /** Several processes share the segments. Without it, this process replicates all of them. */
  readonly claims: Claims | undefined;
  /** Any source can be restored, so each read and each acknowledgement is checked. */
  readonly history: Has<'holds'>;
  /** A restored remote gets the acknowledged entries that the source has kept. */
  readonly retention: Retention;
  /** Each cursor is also stored on the source, so a restore shows even after the entries are deleted. */
  readonly notes: NoteStore | undefined;
  /** A time to live or a quota can delete unacknowledged entries, so a cursor records when it had last caught up. */
  readonly limits: Has<'discardRules'> | undefined;
  /** For entries that a read never returns. A source can have either member without the other. */
  readonly markers: MayHave<'hasOnlyMarkers' | 'watchMarkers'>;
  /** Saves requests while a topic has little or no traffic. Without `whileIdle`, the backlog is always polled. */
  readonly idleness: Idleness;
  prepare(): Promise<void>;
  /** The source keeps acknowledged entries until a check has found their copies. */
  readonly checked: ((cursors: ReadonlyMap<number, CursorRecord>, agoMs: number) => Promise<void>) | undefined;
  /**
   * The replicator keeps the entries for a failover of the remote, by acknowledging them late. A source with `checked` keeps them
   * itself. A source with claims relies on its retention, because its processes see each other's progress by the subscription.
   */
  readonly needsLateAcknowledgements: boolean;
  /** An operator can clear the subscription without a trace, so a process that stops leaves one entry unacknowledged. */
  readonly leftEntries: LeftEntries | undefined;
  /** An earlier cursor, which can show that a restored remote has the entries that the source has deleted. */
  lastedCursor(segmentId: number): Promise<Pick<CursorRecord, 'settled' | 'lastCopies'> | undefined>;
  /** Publish times show which entries a restored source had before its restore. Without it, its backlog counts as new. */
  readonly setsPublishTimes: boolean;
}

interface Claims extends Has<'claim'>, MayHave<'startAtEnd'> {
  readonly readAhead: ((segmentId: number, after: SourcePosition | undefined) => void) | undefined;
}

interface Retention extends Has<'deletedUpTo'> {
  /** Like `read`, for acknowledged entries. It reports a gap for the deleted ones. */
  readonly readAgain: EntrySource['read'];
  readonly entryAt: ((segmentId: number, position: SourcePosition) => Promise<StoredEntry | undefined>) | undefined;
}

interface Idleness extends Has<'waitsAfter'>, MayHave<'whileIdle'> {
  emptyAtMs(segmentId: number, after: SourcePosition | undefined): number | undefined;
  lastReadable(segmentId: number): Promise<SourcePosition | undefined>;
  hasBacklogRoom(segmentId: number): boolean;
  renewSubscription(maxAgeMs: number): Promise<boolean>;
}

type MethodName = Exclude<keyof EntrySource, 'cluster' | 'segmentHash' | 'notes' | 'leftEntries' | 'setsPublishTimes'>;
type Method<Name extends MethodName> = NonNullable<EntrySource[Name]>;

/** Looks each member up when it is used, because a host may add or wrap one after it has created the replicator. */
export function withCapabilities(port: EntrySource, clock: Clock = systemClock): Source {
  const derived = new DerivedMembers(port, clock);
  function method<Name extends MethodName>(name: Name, neutral?: Method<Name>): Method<Name> {
    const call = (...args: unknown[]): unknown => Reflect.apply((port[name] ?? neutral) as () => unknown, port, args);
    return call as Method<Name>;
  }
  const optional = <Name extends MethodName>(name: Name) => (port[name] ? method(name) : undefined);
  return {
    cluster: port.cluster,
    get segmentHash() {
      return port.segmentHash;
    },
    identity: method('identity', async () => undefined),
    prepare: method('prepare', async () => undefined),
    layouts: method('layouts'),
    release: method('release'),
    read: method('read'),
    lastPosition: method('lastPosition'),
    acknowledge: method('acknowledge'),
    acknowledged: method('acknowledged'),
    backlog: method('backlog'),
    get claims() {
      const claim = optional('claim');
      return claim && { claim, startAtEnd: optional('startAtEnd'), readAhead: optional('readAhead') };
    },
    history: { holds: method('holds', (...call) => derived.holds(...call)) },
    retention: {
      deletedUpTo: method('deletedUpTo', (segmentId) => derived.deletedUpTo(segmentId)),
      readAgain: (...call) => (port.deletedUpTo ? port.read(...call) : derived.readAgain(...call)),
      get entryAt() {
        return optional('entryAt');
      },
    },
    get notes() {
      return port.notes;
    },
    get limits() {
      const discardRules = optional('discardRules');
      return discardRules && { discardRules };
    },
    get checked() {
      return optional('checked');
    },
    get needsLateAcknowledgements() {
      return port.checked === undefined && port.claim === undefined;
    },
    get leftEntries() {
      return port.leftEntries;
    },
    lastedCursor: method('lastedCursor', async () => undefined),
    setsPublishTimes: port.setsPublishTimes === true,
    get markers() {
      return { hasOnlyMarkers: optional('hasOnlyMarkers'), watchMarkers: optional('watchMarkers') };
    },
    idleness: {
      get whileIdle() {
        return optional('whileIdle');
      },
      waitsAfter: method('waitsAfter', async () => true),
      emptyAtMs: method('emptyAtMs', () => undefined),
      lastReadable: method('lastReadable', async () => undefined),
      hasBacklogRoom: method('hasBacklogRoom', () => false),
      renewSubscription: method('renewSubscription', async () => true),
    },
  };
}
