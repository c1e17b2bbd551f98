/**
 * The facts from which `rewinds` decides. Replication goes on while the clusters are asked, so a finding comes with the cursor that it
 * was compared with.
 */
import type { SourcePosition } from '../../../../modules/entry/index.js';
import type { Layout } from '../../../../modules/layout/index.js';
import type { CursorRecord } from '../cursor/cursor-record.js';
import type { CopyPlace } from '../cursor/restores.js';
import type { FactsFor } from './decision.js';

/** The facts that each check has. */
export interface RewindFacts {
  readonly segmentId: number;
  readonly sourceLayout: Pick<Layout, 'segments'> | undefined;
  /** In milliseconds since the epoch. */
  readonly nowMs: number;
  /** True if the remote has dedup windows, and false if it is read back. */
  readonly hasWindows: boolean;
  /** True if a restore of the remote takes the cursors back too. */
  readonly areCursorsOnRemote?: boolean;
  /** True if the publish times of the source show which of its entries are from before a restore. */
  readonly setsPublishTimes?: boolean;
  /** The clusters that this check covers. */
  readonly withSource: boolean;
  readonly withRemote: boolean;
  /** True if all entries of the segment are settled, although no stored cursor says so yet. */
  readonly isSent: boolean;
  readonly source: FactsFor<'lastRead'>;
  /** The stored cursor before the source was asked, and after it has answered. */
  readonly storedBefore: CursorRecord;
  readonly stored: CursorRecord;
}

/** The facts that cost further requests. Each is absent until `rewinds` has asked for it. */
export interface RewindFindings {
  readonly subscription?: FoundSubscription;
  readonly copies?: FoundLastCopies;
  /** The source position up to which a restored remote has all copies; undefined if that is none. */
  readonly complete?: { readonly upTo: SourcePosition | undefined };
  /** A watermark or floor after the cursor whose entry the source lacks; undefined if there is none. */
  readonly strangeWatermark?: { readonly position: SourcePosition | undefined };
  /** The drained ancestors, up to those that vouch for their own parents. */
  readonly ancestors?: readonly FoundAncestor[];
  /** The state of a copy that the remote has lost of an ancestor which the source has pruned; undefined if there is none to report. */
  readonly prunedAncestors?: { readonly lost: FactsFor<'position'> | undefined };
  /** True if the kept cursors of the pruned ancestors prove that the remote has all their copies. */
  readonly hasPrunedCopies?: boolean;
  /** The last entry that a restored source is known to have had before its restore; undefined if no unsettled entry is. */
  readonly survivors?: { readonly upTo: SourcePosition | undefined };
}

/** Asks for one finding, and has what its requests need. */
export type RewindNeed =
  | { readonly needs: 'subscription' | 'copies' | 'ancestors' | 'prunedAncestors' | 'hasPrunedCopies' }
  | { readonly needs: 'survivors'; readonly record: CursorRecord; readonly after: SourcePosition | undefined }
  | { readonly needs: 'complete'; readonly record: CursorRecord; readonly lost: ReadonlySet<number> }
  | { readonly needs: 'strangeWatermark'; readonly record: CursorRecord };

/** The replicator's subscription on a restored source. */
export interface FoundSubscription {
  /** The stored cursor, with the evidence that was collected since. */
  readonly record: CursorRecord;
  /** How far the segment was read before the restore. */
  readonly reached: SourcePosition | undefined;
  readonly acknowledged: SourcePosition | undefined;
  /** True if the subscription has passed entries that were published after the restore. */
  readonly hasPassedNew: boolean;
}

/** The present state of the last copy in each remote segment. */
export interface FoundLastCopies {
  /** The stored cursor before the remote was asked, with the evidence that was collected since. */
  readonly record: CursorRecord;
  readonly states: readonly { readonly copy: CopyPlace; readonly state: FactsFor<'position'> }[];
  /** When the remote had answered, in milliseconds since the epoch, and the stored cursor at that time. */
  readonly atMs: number;
  readonly stored: CursorRecord;
}

export interface FoundAncestor {
  readonly segmentId: number;
  readonly record: CursorRecord;
  /** The present state of its last copy in each remote segment. */
  readonly states: readonly FactsFor<'position'>[];
}
