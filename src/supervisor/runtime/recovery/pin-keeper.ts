/**
 * The pin is a subscription on the remote topic. It stops the remote from deleting entries that a replicator may have to read
 * after a restart. The keeper derives from the stored cursors where the pin should be, and states that goal until it is reached.
 * It releases the pin when no entry is needed.
 */

import { hasReached, type SegmentPlace, type SourcePosition } from '../../../modules/entry/index.js';
import type { Layout, Segment } from '../../../modules/layout/index.js';
import { isPinUnused, pinPlan } from '../../core/replication/index.js';
import type { CursorStore, RemotePin, RemoteTopic, RemoteTopicLayout } from '../../ports/index.js';
import { endWithoutSearch } from './search.js';
import { finalRecords } from './sessions.js';

export class PinKeeper {
  /**
   * By remote segment: the last goal that the pin has reached. A goal is not stated again, because after a restore of the remote it
   * would acknowledge other entries.
   */
  private readonly reached = new Map<number, SegmentPlace>();

  constructor(
    private readonly pin: Pick<RemotePin, 'move' | 'release' | 'isDisconnected'>,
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
    for (const id of this.reached.keys()) if (!remote.segments.has(id)) this.reached.delete(id);
    const goals = [...places, ...unneeded.map(({ segmentId }) => [segmentId, 'end'] as const)];
    const failures: unknown[] = [];
    for (const [segmentId, goal] of goals) {
      // A segment that keeps failing must not hold back the others.
      await this.moveOne(segmentId, goal, remote, signal).catch((error: unknown) => failures.push(error));
      signal.throwIfAborted();
    }
    if (failures.length > 0) throw failures[0];
  }

  private async moveOne(
    segmentId: number,
    goal: SegmentPlace,
    remote: RemoteTopicLayout,
    signal: AbortSignal,
  ): Promise<void> {
    if (hasReached(this.reached.get(segmentId), goal)) return;
    const place = goal === 'end' ? await this.endOf(remote.segments.get(segmentId), signal) : goal;
    signal.throwIfAborted();
    if (place !== undefined) await this.pin.move(segmentId, place);
    if (!this.pin.isDisconnected?.(segmentId)) this.reached.set(segmentId, goal);
  }

  private async endOf(segment: Segment | undefined, signal: AbortSignal): Promise<SourcePosition | undefined> {
    const { remote, cursors } = this;
    return remote && segment && endWithoutSearch({ remote, cursors }, { segment, checkpoint: undefined, signal });
  }

  /** Removes the pin if the stored cursors allow it. Returns true if it is gone. `mayTerminate` is as in `isPinUnused`. */
  async release(source: Layout, mayTerminate = false): Promise<boolean> {
    const isUnused = async () => isPinUnused(source, finalRecords(await this.cursors.load()), mayTerminate);
    return (await this.pin.release?.(isUnused)) === true;
  }
}
