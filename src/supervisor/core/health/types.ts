import type { ProblemCode, ProblemSeverity } from './codes.js';

/** Where a problem is. A direction has `topic`, `from` and `to`. A problem of the whole process has no member. */
export interface ProblemPlace {
  readonly cluster?: string;
  readonly namespace?: string;
  readonly topic?: string;
  readonly from?: string;
  readonly to?: string;
  readonly segmentId?: number;
  readonly subscription?: string;
  readonly process?: string;
}

/** Something that is wrong at the moment. It becomes a problem when it has lasted long enough for its code. */
export interface Condition {
  readonly code: ProblemCode;
  readonly place: ProblemPlace;
  readonly cause: string;
  /** Default: the general remedy of the code. */
  readonly remedy?: string;
  /** The arguments of an `isthmus` command that helps, not quoted, such as `['resume', 'shop/eu/orders']`. */
  readonly command?: readonly string[];
  /** @internal How long the condition must last, in milliseconds, in place of the time of its code. */
  readonly afterMs?: number;
  /** @internal What to say if many topics of the namespace have the condition, without the figures of this one. */
  readonly common?: { readonly cause: string; readonly remedy: string };
}

/** The code and the place identify a problem. Its cause can change while it lasts. */
export interface Problem extends Condition {
  readonly severity: ProblemSeverity;
  readonly remedy: string;
  /** When this process first saw the condition, in milliseconds since the epoch. */
  readonly sinceMs: number;
  /** Present if the problem of a namespace stands for the same finding about these topics. */
  readonly topics?: readonly string[];
}

/** All that is needed to say whether replication is well. */
export interface Health {
  /** The worst first. */
  readonly problems: readonly Problem[];
  /** The lag of each direction of which the process replicates a segment, or should, or whose replicator in Pulsar it watches. */
  readonly lags: readonly DirectionLag[];
  readonly audits: readonly DirectionAudit[];
  /** One for each pair of clusters with directions that are behind although nothing blocks them. Absent if there is none. */
  readonly catchUps?: readonly {
    readonly from: string;
    readonly to: string;
    /** The number of entries that are left. Absent if unknown. */
    readonly backlog?: number;
    /** Their size, estimated from the entries of the last minute. */
    readonly backlogBytes?: number;
    /** The rate of the last minute. Absent in the first seconds. */
    readonly bytesPerSecond?: number;
    /** The estimated time until the backlog is gone. Absent unless it shrinks. */
    readonly remainingMs?: number;
    /** What most segments wait for. `link` can also be a slow destination. */
    readonly limitedBy: 'link' | 'rate' | 'memory' | 'rebatching' | 'cpu' | 'source';
  }[];
  /** The clusters that have stopped answering. Absent if there is none. */
  readonly outages?: readonly {
    readonly cluster: string;
    /** When that was noticed, in milliseconds since the epoch. */
    readonly sinceMs: number;
    /** What the cluster had not replicated when it last answered: one for each direction of a classic or sleeping topic, and for each segment of another. */
    readonly lastKnown: readonly {
      readonly topic: string;
      readonly to: string;
      readonly segmentId?: number;
      /** When the figures were taken, in milliseconds since the epoch. */
      readonly atMs: number;
      /** Of a classic topic: the messages that the destination lacks. Of another: the backlog of a move. */
      readonly messages?: number | undefined;
      /** True if `messages` was estimated from a number of entries. */
      readonly isEstimate?: boolean | undefined;
      /** Of a segment or a sleeping topic: its backlog. */
      readonly entries?: number | undefined;
      /** As in the lag. */
      readonly completeBeforeMs?: number | undefined;
    }[];
    /** The last known state of each standby of the subscriptions that were active on the cluster. */
    readonly standbys?: readonly {
      readonly topic: string;
      readonly subscription: string;
      readonly to: string;
      /** When the state was last seen, in milliseconds since the epoch. */
      readonly atMs: number;
      readonly state: 'mirror' | 'waiting' | 'stopped';
      /** The last count of the messages that a failover would skip. */
      readonly skips?: number | undefined;
      /** True if it had the problem `failoverAtRisk`. */
      readonly isAtRisk?: boolean | undefined;
    }[];
  }[];
  /** Present if topics can sleep. */
  readonly totals?: {
    /** The numbers of replicated topics and of their directions, in all processes. */
    readonly topics: number;
    readonly directions: number;
    /** The numbers of sleeping directions that `lags` leaves out, by their state. */
    readonly unlisted: { readonly upToDate: number; readonly unknown: number };
    /** The value of `after` for the next page. Absent on the last one. */
    readonly next?: string;
  };
}

/** How far one direction of a topic is behind, by the figures of its source. */
export interface DirectionLag {
  readonly topic: string;
  readonly from: string;
  readonly to: string;
  /** `upToDate`: the source has answered when it was last asked, no entry has waited for more than 15 seconds, and no loss stands. */
  readonly state: 'upToDate' | 'behind' | 'unknown';
  /** Present while a loss stands that no operator has accepted. The state is then `behind`, or `unknown` for a possible loss. */
  readonly loss?: 'certain' | 'possible';
  /** The age of the oldest entry that the destination lacks. In the state `unknown`, it is absent or a lower bound. */
  readonly lagMs?: number;
  /** The number of entries that the source keeps for the destination. Absent if unknown. */
  readonly backlog?: number;
  /**
   * Every entry that the source stored before this time is replicated, unless it was skipped or reported as lost. In milliseconds
   * since the epoch. Absent until that is known for some time.
   */
  readonly completeBeforeMs?: number;
  /** The segments that the figures leave out, because another process measures them. */
  readonly elsewhere: readonly number[];
}

/** The messages that the consumers of a subscription would not get after a failover. */
export interface FailoverEffect {
  /** The unacknowledged messages that the standby does not have. Absent if unknown. */
  readonly misses?: number | undefined;
  /** On a scalable topic: those of the `misses` that a move has brought, and that no replicator sends on. Absent if there is none. */
  readonly movedMisses?: number | undefined;
  /** The age of the oldest missed message; 0 if there is none. Absent if unknown. */
  readonly recoveryPointMs?: number | undefined;
  /** The unacknowledged messages that are acknowledged on the standby. Absent if unknown. */
  readonly skips?: number | undefined;
  /** True if `misses` or `skips` was estimated from a number of entries. */
  readonly isEstimate?: boolean | undefined;
}

/** Whether the standby of a subscription gets its acknowledgements. */
export interface StandbyStatus {
  /** Only a `mirror` gets them. `waiting` can end by itself, and `stopped` ends only with a command. */
  readonly state?: 'mirror' | 'waiting' | 'stopped' | undefined;
  /** What to do. A mirror has it only if the setting `active` names another cluster than the stored role. */
  readonly advice?: { readonly remedy: string; readonly command?: readonly string[] } | undefined;
  /** About how many messages the standby keeps that consumers on the active cluster will not get. Absent if none is known. */
  readonly surplus?: number | undefined;
  /** On a classic topic: the unacknowledged entries of the standby. Absent if unknown. */
  readonly backlog?: number | undefined;
  /** True if the backlog of the standby is near a quota. For a mirror without a `surplus`, only a quota that blocks producers counts. */
  readonly isNearQuota?: boolean | undefined;
  /** On a scalable topic: why the latest read of the quota, the backlogs or the subscriptions has failed. A split can cause that briefly. */
  readonly readFailure?: string | undefined;
}

/** The state of the continuous comparison of one direction. */
export interface DirectionAudit {
  readonly topic: string;
  readonly from: string;
  readonly to: string;
  /** The messages between these times were compared, in milliseconds since the epoch. Absent before the first comparison. */
  readonly verifiedSinceMs?: number;
  readonly verifiedUpToMs?: number;
  /** Numbers of messages, since the audit began. */
  readonly compared?: number;
  readonly notCompared?: number;
  /** Present with `audit: positions`: of the contents, only a sample is compared. */
  readonly isSampled?: true;
  /** Messages that Pulsar's replicator has stored twice on a destination without deduplication. They are no `difference`. */
  readonly duplicates?: number;
  /** What differs between the clusters. Absent if nothing does. */
  readonly difference?: string;
  /** Why some messages were never compared: the source has deleted them first. Absent if that is not known to have happened. */
  readonly unverified?: string;
  /** Why the comparison does not continue. */
  readonly failure?: string;
}
