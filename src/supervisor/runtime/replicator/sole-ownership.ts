/** This process replicates all segments of the topic. One session number fences all earlier processes. */

import type { Layout, Segment } from '../../../modules/layout/index.js';
import { newRecord, recordAfter, recordOf } from '../../core/replication/index.js';
import type { CursorRecord, CursorStore } from '../../ports/index.js';
import { OwnedCursors } from '../recovery/sessions.js';
import type { Ownership, OwnershipHost } from './ownership.js';

export class SoleOwnership implements Ownership {
  readonly cursors: OwnedCursors;
  readonly unclaimed: ReadonlySet<number> = new Set();
  /** See `CursorRecord.session`. After `load`, it is higher than that of every earlier process. */
  private session = 1;
  /** With `startAt: 'latest'`: the source layout when replication first began. Segments created later are replicated in full. */
  private startLayout: Layout | undefined;

  constructor(
    private readonly host: OwnershipHost,
    cursors: CursorStore,
  ) {
    this.cursors = new OwnedCursors(cursors);
  }

  async load(startsAtEnd: boolean, signal: AbortSignal): Promise<void> {
    const { host, cursors } = this;
    const { records } = host;
    const ends = new Map<number, CursorRecord>();
    // Record the end of each segment before loading the cursors. Loading can be slow, and entries published meanwhile must not
    // be skipped.
    if (startsAtEnd) await host.retry('the source', signal, () => this.readEnds(ends, signal));
    await host.retry('the cursors', signal, async () => {
      this.session = await cursors.own(host.random);
      for (const [id, record] of await cursors.load()) records.set(id, record);
    });
    if (!startsAtEnd || records.size > 0) return;
    for (const [id, record] of ends) records.set(id, { ...record, session: this.session });
    await host.retry('the start position', signal, () => cursors.write(new Map(records)));
  }

  /** Records the last position of each source segment in the given map. A retry keeps the positions already recorded. */
  private async readEnds(ends: Map<number, CursorRecord>, signal: AbortSignal): Promise<void> {
    const { source } = this.host;
    for await (const layout of source.layouts(signal)) {
      this.startLayout ??= layout;
      break;
    }
    for (const segment of this.startLayout?.segments.values() ?? []) {
      const { segmentId, state } = segment;
      if (ends.has(segmentId)) continue;
      const settled = await source.lastPosition(segmentId);
      ends.set(segmentId, { ...recordAfter(segment, settled), drained: state === 'sealed' });
    }
  }

  takeUp(segment: Segment): void {
    const { host, session } = this;
    const record = { ...newRecord(segment, session), ...recordOf(segment, host.records), session };
    host.begin(segment, host.resume(segment, record, host.records, true));
  }
}
