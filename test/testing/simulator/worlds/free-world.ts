/** Simulates clusters without layout controllers. Only the events of the schedule change the layouts. */

import { equalShapes, joinShapes, shapeOf } from '../../../../src/modules/join-lattice/index.js';
import { applyShape } from '../../../../src/replication/layout-changes/index.js';
import { checkComplete, settle } from '../checks/settling.js';
import { ReplicationWorld } from './replication-world.js';

/** A time that is longer than any network delay, in milliseconds. */
const HEARD_MS = 200;

export class FreeWorld extends ReplicationWorld {
  /** Runs until all entries are replicated. Then gives all clusters the same boundaries, and checks replication again. */
  async settle(): Promise<void> {
    await settle(this);
    checkComplete(this);
    this.meet();
    // Wait until all processes know the new layouts.
    await this.timeline.advance(HEARD_MS);
    await settle(this);
    checkComplete(this);
  }

  /** Changes every cluster's layout to the union of all clusters' segment and bucket boundaries. */
  private meet(): void {
    for (const [i] of this.topics.entries()) this.migrate(i, 2);
    const shape = this.topics.map(({ layout }) => shapeOf(layout)).reduce((a, b) => joinShapes(a, b));
    for (const [i] of this.topics.entries()) {
      this.change(i, 'meet', (layout, nowMs) => applyShape(layout, shape, { nowMs }));
    }
    if (!this.topics.every(({ layout }) => equalShapes(shape, shapeOf(layout)))) {
      throw new Error('the layouts are not equal');
    }
  }
}
