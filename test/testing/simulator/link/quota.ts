/**
 * A backlog quota on the remote. Once a segment has exceeded it, the remote refuses producers until the pin has reached the place
 * at which that happened. Nobody raises the quota, so replication continues only if the pin can move without a producer.
 */

import type { SegmentLog } from '../cluster/log.js';
import { Connection } from './connection.js';
import type { Direction } from './direction.js';

export class Quota {
  /** By remote segment: the number of its entries when it exceeded the quota. */
  private readonly exceeded = new WeakMap<SegmentLog, number>();

  constructor(private readonly link: Direction) {}

  /** Lets a segment exceed the quota, which ends the producers of this direction on it. */
  exceed(log: SegmentLog): void {
    const { link } = this;
    if (link.options.restMs === undefined) return;
    this.exceeded.set(log, log.entries.length);
    for (const holder of log.names.values()) {
      if (!(holder instanceof Connection) || holder.host !== link) continue;
      if (holder.inFlight > 0) link.disturb?.('ambiguous');
      holder.cut(0);
    }
  }

  refuses(log: SegmentLog): boolean {
    const { link } = this;
    const pinned = log.indexAfter(link.remote.pin(link.source.cluster).get(log.segmentId));
    if (pinned >= (this.exceeded.get(log) ?? 0)) return false;
    link.count('quotaRefused');
    return true;
  }
}
