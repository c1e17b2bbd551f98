/** Simulates the move of one topic. A scalable end changes its layout, and a classic end keeps its partitions. */
import type { Layout } from '../../../../src/modules/layout/index.js';
import { checkComplete, settle } from '../checks/settling.js';
import { isClassic } from '../cluster/classic-layouts.js';
import { ReplicationWorld } from '../worlds/replication-world.js';

export class MoveWorld extends ReplicationWorld {
  /** The destination keeps all its messages for the cut-over. */
  private keepsCopies = this.schedule.move?.cutsOver === true;

  async settle(): Promise<void> {
    this.keepsCopies = false;
    await settle(this);
    checkComplete(this);
  }

  override change(cluster: number, what: string, mutation: (layout: Layout, nowMs: number) => Layout): void {
    if (this.isScalable(cluster)) super.change(cluster, what, mutation);
  }

  override prune(cluster: number): void {
    if (!this.keepsCopies || this.topicAt(cluster) === this.topicAt(0)) super.prune(cluster);
  }

  override sealEarly(cluster: number, pick: number): void {
    if (this.isScalable(cluster)) super.sealEarly(cluster, pick);
  }

  /** Leaves a classic topic out, because its layout does not show that it is new. The supervisor stops such a move. */
  override recreate(clusters: readonly number[], how?: 'recreated' | 'rebuilt'): void {
    const scalable = clusters.filter((cluster) => this.isScalable(cluster));
    if (scalable.length > 0) super.recreate(scalable, how);
  }

  private isScalable(cluster: number): boolean {
    return !isClassic(this.topicAt(cluster).layout);
  }
}
