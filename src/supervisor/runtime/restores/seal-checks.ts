/** Remembers which sealed remote segments were checked for one source segment, and reports those that were pruned before that. */
import {
  type SealCheck,
  type SourceLoss,
  sealCheckOf,
  UNCHECKED_PRUNING,
  withLoss,
} from '../../core/replication/index.js';
import type { CursorRecord, RemoteTopicLayout } from '../../ports/index.js';

export class SealChecks {
  private epoch = 0;
  private loss: SourceLoss | undefined;

  constructor(
    public latest: SealCheck | undefined,
    /** Is called when the cursor must be stored. */
    private readonly onChange: () => void,
  ) {}

  /** `layout` is from before the segments were asked. With `uncheckedAtMs`, some of them were pruned unchecked. */
  note(layout: RemoteTopicLayout, sealed: readonly number[], uncheckedAtMs: number | undefined): void {
    // Checks run side by side, and a slow one must not replace the result of a later one.
    if (layout.epoch < this.epoch) return;
    this.epoch = layout.epoch;
    const before = JSON.stringify(this.latest);
    this.latest = sealCheckOf(layout, sealed);
    if (uncheckedAtMs !== undefined)
      this.loss = { certainty: 'possible', atMs: uncheckedAtMs, cause: UNCHECKED_PRUNING };
    if (uncheckedAtMs !== undefined || JSON.stringify(this.latest) !== before) this.onChange();
  }

  addTo(record: CursorRecord): CursorRecord {
    const { latest } = this;
    const losses = this.addToLosses(record.losses);
    if (latest === undefined && losses === record.losses) return record;
    return { ...record, ...(latest && { sealCheck: latest }), ...(losses && { losses }) };
  }

  /** The state machine of the segment does not know the loss that a check has found. */
  addToLosses(losses: CursorRecord['losses']): CursorRecord['losses'] {
    const { loss } = this;
    const isNew = loss && !losses?.some(({ cause, atMs }) => cause === loss.cause && atMs === loss.atMs);
    return isNew ? withLoss(losses, loss) : losses;
  }
}
