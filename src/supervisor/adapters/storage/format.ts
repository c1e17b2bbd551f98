/** The records that a broker keeps in its storage, and their keys. Each value is JSON. */
import type { DedupSnapshot } from '../../../modules/dedup-keys/index.js';
import { IsthmusError, show } from '../../../modules/errors.js';
import type { DeletedTimes } from '../../core/replication/index.js';

/** The version of the records in this file. Their optional members are absent in what earlier releases have written. */
export const FORMAT = 1;
export const MAX_NAME_BYTES = 200;

/** The key of a record, with the type of its value. */
export type Key<Value> = string & { readonly value?: Value };

export interface BrokerRecord {
  readonly format: number;
  readonly cluster: string;
  readonly topics: readonly string[];
  /** The generation of the newest topic. */
  readonly generation: number;
  /** The deleted topics of which entries or records are left. */
  readonly deleting?: readonly string[] | undefined;
  /** Absent until a topic is deleted. It names no topic, so that the record does not grow. */
  readonly deletedTimes?: DeletedTimes | undefined;
}

/** A record of one topic. Its generation is the creation time of the topic, so a topic that is created again has another one. */
interface OfTopic {
  readonly generation: number;
}

/** Consumers and replicators have separate names. The name of a replicator's subscription is that of the remote cluster. */
export type SubscriptionKind = 'consumers' | 'remotes';

export interface TopicRecord extends OfTopic, Readonly<Record<SubscriptionKind, readonly string[]>> {
  readonly layout: unknown;
  /** Counts the changes of the subscriptions, so that pruning notices one that was removed and added again. */
  readonly revision?: number | undefined;
  /** The number of entries that the pruned segments had. A consumer compares it with what it has received of them. */
  readonly prunedEntries?: number | undefined;
  /** For each migrated source whose name lacks its creation time: the earliest publish time of its last copies. */
  readonly undated?: Readonly<Record<string, number>> | undefined;
}

/** A log has the key of this record as its name, and is written only while the record is locked. */
export interface LogRecord {
  /** The index of the first entry that is not deleted. */
  readonly start: number;
  /** The index of the next entry. */
  readonly end: number;
}

export interface SegmentRecord extends OfTopic, LogRecord {
  readonly sealed: boolean;
  readonly window: DedupSnapshot;
  /** For each old source of the window that will be forgotten: a time since which it has stored nothing. */
  readonly idleSinceMs?: Readonly<Record<string, number>> | undefined;
  /** As in the layout. A storage that has gone back in time can give the id of this segment to another one. */
  readonly createdAtMs?: number | undefined;
  /** A random number that each append replaces. While it and `end` stay the same, the log has the same entries. */
  readonly mark?: number | undefined;
  /** Names the last transaction with unnumbered sends of each of the last processes that have written here, the oldest first. */
  readonly receipts?: readonly string[];
}

/** The first delivery of a consumer that has acknowledged only later ones. */
export interface LeftDelivery {
  readonly segmentId: number;
  /** The index of its first entry. */
  readonly from: number;
}

export interface SubscriptionRecord extends OfTopic {
  /** As of the latest acknowledgement of a consumer. */
  readonly left?: LeftDelivery | undefined;
  /** How often consumers have advanced it. */
  readonly acknowledgements?: number;
  /** True if the topic had deleted entries before the subscription was created. */
  readonly startedLate?: true;
  /** By segment id: the index of the first entry that is not acknowledged. */
  readonly next: Readonly<Record<number, number>>;
  /** Only for a remote cluster, by segment id. Absent until a replicator has checked that cluster. */
  readonly checked?: Readonly<Record<number, CheckedCopies>> | undefined;
}

/** For each remote segment that has copies: its id, its creation time, the index after the original of its last copy, and its range. */
export type LastCopies = readonly (readonly [
  segmentId: number,
  createdAtMs: number,
  next: number,
  start: number,
  end: number,
])[];

/** The results of the checks of a remote cluster, for one segment. Each index is that of the first entry that is not covered. */
export interface CheckedCopies {
  /** The remote has had the copies before this index for `maxReplicaLagMs`, and a check has then found them. */
  readonly lasted: number;
  /** The last copies of the cursor that stood at `lasted`. */
  readonly copies?: LastCopies | undefined;
  /** Since when the remote has had the copies before an index, the oldest first. */
  readonly marks: readonly {
    readonly next: number;
    readonly sinceMs: number;
    readonly copies?: LastCopies | undefined;
  }[];
  /** The time of the latest restore that the cursor knew. Copies that are sent again are new, and must wait again. */
  readonly restoredAtMs?: number | undefined;
}

/** The hashes of one block of consecutive numbered sends. A send of an earlier release has none. */
export interface FingerprintRecord extends OfTopic {
  /**
   * The number of the block. Release 0.10.0 calls this field `block`, and its hashes include times and properties. With
   * two names, each version takes the records of the other for outdated, and never compares the two kinds of hash.
   */
  readonly contentBlock?: number;
  readonly sends: readonly (string | null)[];
  /** The hashes of the name's first sends, once a later block has taken the record of block 0. */
  readonly first?: readonly (string | null)[];
  /** In the first record of a name: the hashes of its last sends before a silence, which end at the number `last`. */
  readonly tail?: { readonly last: number; readonly sends: readonly (string | null)[] } | undefined;
  /** In the first record of a name: its last number at the time when it last sent other messages under a used number. */
  readonly reusedUpTo?: number | undefined;
  /** When pruning first saw this last sequence number of the name. The next send into this record removes the field. */
  readonly seen?: { readonly last: number; readonly atMs: number };
}

export type LastSequences = readonly (readonly [producer: string, sequence: number])[];

/** Cursor records, by segment id. */
export type StoredCursors = Readonly<Record<number, unknown>>;

export interface LeaseRecord {
  readonly term: number;
  /** Counts the renewals, so that other processes see that the holder is alive. */
  readonly renewals: number;
  /** How long a renewal is valid, in milliseconds; 0 after a release. */
  readonly validMs: number;
}

export const BROKER: Key<BrokerRecord> = 'broker';

/** A counter that rises after other records have changed. Only brokers with many topics write it. */
export const CHANGES: Key<number> = 'changes';

/** The record of what a switch has acknowledged after the position of a subscription. */
export const aheadKey = (subscription: string): string => `${subscription}/ahead`;

export const isLeaseKey = (key: string): boolean => key.startsWith('lease/');

export const leaseKey = (name: string): Key<LeaseRecord> => `lease/${encodeName('lease', name)}`;

export class TopicKeys {
  readonly topic: Key<TopicRecord>;
  /** The record of the topic while it is being deleted. `sequences` names the producers that have fingerprints. */
  readonly deleted: Key<TopicRecord & { readonly sequences?: LastSequences | undefined }>;
  /** Its log has the names of the producers whose sequence number is in a record of its own. */
  readonly producers: Key<LogRecord & Partial<OfTopic>>;
  /** The last sequence number of each of the first producers that number their sends. */
  readonly sequences: Key<LastSequences>;
  /** When pruning last searched for producer names that are silent. */
  readonly namesSearchedAtMs: Key<number>;

  constructor(name: string) {
    this.topic = `topic/${encodeName('topic', name)}`;
    this.sequences = `${this.topic}/sequences`;
    this.namesSearchedAtMs = `${this.topic}/names-searched`;
    this.producers = `${this.topic}/producers`;
    this.deleted = `${this.topic}/deleted`;
  }

  /** The last sequence number of a producer that is not in `sequences`. */
  sequence(producer: string): Key<number> {
    return `${this.producers}/${encodeName('producer', producer)}`;
  }

  fingerprints(producer: string, slot: number): Key<FingerprintRecord> {
    return `${this.sequence(producer)}/${slot}`;
  }

  segment(segmentId: number): Key<SegmentRecord> {
    return `${this.topic}/segments/${segmentId}`;
  }

  subscription(kind: SubscriptionKind, name: string): Key<SubscriptionRecord> {
    return `${this.topic}/${kind}/${encodeName(kind === 'remotes' ? 'cluster' : 'subscription', name)}`;
  }

  prunedCursors(remote: string): Key<StoredCursors> {
    return `${this.topic}/pruned/${encodeName('cluster', remote)}`;
  }

  cursors(remote: string): Key<StoredCursors> {
    return `${this.topic}/cursors/${encodeName('cluster', remote)}`;
  }
}

export function isName(name: unknown): name is string {
  const isText = typeof name === 'string' && name !== '' && !/\p{Surrogate}/u.test(name);
  return isText && Buffer.byteLength(name) <= MAX_NAME_BYTES;
}

export function checkName(what: string, name: string): string {
  if (isName(name)) return name;
  throw new IsthmusError('invalidArgument', `${what} is ${show(name)}: must be a text of 1..${MAX_NAME_BYTES} bytes`);
}

const encodeName = (what: string, name: string): string => encodeURIComponent(checkName(what, name));
