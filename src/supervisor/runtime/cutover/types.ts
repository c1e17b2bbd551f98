import type { Codecs } from '../../../modules/entry/index.js';
import type { InventoryItem } from '../../core/inventory/index.js';
import type { Clock, CutoverStage, MovedSubscription } from '../../ports/index.js';
import type { PlannedTransfer } from '../subscriptions/index.js';

/** The options of `undoCutover`, which `cutOver` has too. */
export interface UndoOptions {
  /** If true, nothing is changed. */
  readonly isDryRun?: boolean;
  /** If true, the call goes on although consumers will or may miss messages. */
  readonly isForced?: boolean;
  readonly clock?: Clock;
  /** Ends the call. */
  readonly signal?: AbortSignal;
}

/** The options of `cutOver`. */
export interface CutoverOptions extends UndoOptions {
  readonly codecs: Codecs;
  /** If true, the source is terminated at the end. That cannot be undone. */
  readonly terminates?: boolean;
  /** How long to wait until the consumers of the source have stopped, in milliseconds; default 10 minutes. */
  readonly consumerWaitMs?: number;
  /** How many entries are prepared between two stored states. @internal */
  readonly sliceEntries?: number;
  /** Called with a sentence for operators when a step begins, or waits for something else than before. */
  readonly onStep?: (text: string) => void;
}

/** What `cutOver` has compared and moved, or would move after a dry run. */
export interface CutoverResult {
  /** The stage before the call. */
  readonly before: CutoverStage | undefined;
  /** The number of messages that were compared. If the cut-over was done before, they have reached the source after it. */
  readonly compared: number;
  /** The subscriptions that were moved, or would be in a dry run. */
  readonly subscriptions: readonly (MovedSubscription & { readonly transfer?: Omit<PlannedTransfer, 'apply'> })[];
  /** How long the producers were stopped until the destination could be used, in milliseconds. Absent if this call has not stopped them. */
  readonly fencedMs?: number;
  /** What the source has and the destination lacks. Absent if the ports do not tell. */
  readonly leftBehind?: readonly InventoryItem[];
  /** The reasons to stop that `isForced` has overridden. */
  readonly overridden: readonly string[];
}
