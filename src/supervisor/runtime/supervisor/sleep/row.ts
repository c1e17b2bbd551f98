/** All that a process keeps of a topic that is not awake in it. */

import type { Layout } from '../../../../modules/layout/index.js';
import { hashKey } from '../../../../modules/ring/index.js';
import type { Direction, TopicSettings } from '../../../core/selection/index.js';
import type { IdleWatch } from '../../../ports/index.js';

export interface Row {
  readonly name: string;
  plan: Plan;
  /** Undefined unless this process owns a direction that can run. */
  share: Share | undefined;
}

/** Equal plans are one object. */
export interface Plan {
  readonly settings: TopicSettings;
  /** The clusters that have the topic. */
  readonly clusters: readonly string[];
  /** The directions whose source has the topic, and can be read here. */
  readonly wanted: readonly Direction[];
  /** Those of them that this process owns. */
  readonly owned: readonly Direction[];
  /** Those of them whose destination has the topic too. */
  readonly running: readonly Direction[];
  /** The clusters of `running`. */
  readonly watched: readonly string[];
  /** True if a cluster lacks the topic, or the settings lack a direction. */
  readonly isIncomplete: boolean;
}

export interface Share {
  /** In the order of `Plan.watched`. */
  readonly slots: (WatchSlot | undefined)[];
  /** All entries from before this time are replicated, and no watch has ended since. Undefined if that is not proven. */
  provenAtMs: number | undefined;
  /** Since when the topic has had a proof, or has lacked one. */
  sinceMs: number;
  /** By source cluster: the sealed segments that were drained when the topic fell asleep. Undefined if there are none. */
  drained: ReadonlyMap<string, readonly number[]> | undefined;
}

/** The watch of one cluster. It has no members while it opens. */
export interface WatchSlot {
  watch: IdleWatch | undefined;
  stamp: number | undefined;
}

/** Distinguishes a layout from the other ones of its topic, and from those of a topic with the same name. */
export function stampOf({ active }: Pick<Layout, 'active'>): number {
  return hashKey(active.map(({ segmentId, createdAtMs }) => `${segmentId} ${createdAtMs}`).join()) >>> 2;
}
