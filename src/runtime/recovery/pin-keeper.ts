/**
 * The pin is a subscription on the remote topic. It stops the remote from deleting entries that a replicator may have to read
 * after a restart. This code moves the pin forward when such entries are not needed any more, and releases it when none is.
 */
import { comparePositions } from '../../core/dedup/index.js';
import type { SourcePosition } from '../../core/entry/index.js';
import type { Layout, Segment } from '../../core/layout/index.js';
import { isPinUnused, pinPlan } from '../../core/replication/index.js';
import type { CursorStore, RemotePin, RemoteTopic, RemoteTopicLayout } from '../../ports/index.js';
import { finalRecords } from './fencing.js';
import { endWithoutSearch } from './search.js';

export class PinKeeper {
  private readonly movedTo = new Map<number, SourcePosition>();
  /** The sealed segments whose pins are at the end. */
  private readonly finished = new Set<number>();

  constructor(
    private readonly pin: Pick<RemotePin, 'move' | 'release'>,
    private readonly cursors: CursorStore,
    /** Only for a pin with `release`. */
    private readonly remote?: RemoteTopic,
  ) {}

  /**
   * Advances the pin as far as the stored cursors allow. Rejects as soon as the signal aborts, because the remote topic may have
   * been recreated, and positions from the old topic must not move the new topic's pin.
   */
  async move(source: Layout, remote: RemoteTopicLayout, signal: AbortSignal): Promise<void> {
    const records = finalRecords(await this.cursors.load());
    const { places, unneeded } = pinPlan(source, remote, records, this.remote !== undefined);
    for (const [segmentId, place] of places) {
      const moved = this.movedTo.get(segmentId);
      if (moved !== undefined && comparePositions(place, moved) <= 0) continue;
      signal.throwIfAborted();
      await this.pin.move(segmentId, place);
      this.movedTo.set(segmentId, place);
    }
    for (const id of [...this.movedTo.keys()]) if (!remote.segments.has(id)) this.movedTo.delete(id);
    for (const id of this.finished) if (!remote.segments.has(id)) this.finished.delete(id);
    for (const segment of unneeded) await this.finish(segment, signal);
  }

  private async finish(segment: Segment, signal: AbortSignal): Promise<void> {
    const { remote, cursors } = this;
    if (remote === undefined || this.finished.has(segment.segmentId)) return;
    const end = await endWithoutSearch({ remote, cursors }, { segment, checkpoint: undefined, signal });
    signal.throwIfAborted();
    if (end !== undefined) await this.pin.move(segment.segmentId, end);
    this.finished.add(segment.segmentId);
  }

  /** Removes the pin if the stored cursors allow it. Returns true if it is gone. `mayTerminate` is as in `isPinUnused`. */
  async release(source: Layout, mayTerminate = false): Promise<boolean> {
    const isUnused = async () => isPinUnused(source, finalRecords(await this.cursors.load()), mayTerminate);
    if ((await this.pin.release?.(isUnused)) !== true) return false;
    this.movedTo.clear();
    return true;
  }
}
