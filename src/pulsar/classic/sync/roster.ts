/** Resolves the setting `subscriptions` of one classic topic, from the statistics that its follower reads anyway. */
import { coverOf, listedSubscriptions, unlistedSubscriptions } from '../../../supervisor/core/selection/index.js';
import { type ClassicSubscription, hasMirrorRole } from '../decide/index.js';
import type { ClassicPartition, FollowedTopic } from '../ports/index.js';

/** The usual names of readers. Such a cursor is not worth a request. */
const READER = /[rR]eader-[0-9a-f]{10}$/;

export class Roster {
  /**
   * The names that match on any cluster, and those of all mirrors. `Roles` leaves out those that a pattern finds only on a standby.
   *
   * The follower shares this list, so it takes up a new subscription without forgetting the consumers of the others. The list only
   * grows. A cluster adds a name when it first shows it, so a cluster without facts about a name has lacked it at its last reading.
   */
  readonly names: string[];
  /** Those of the `names` that the setting does not select. They are watched, but not synced. */
  readonly unselected = new Set<string>();
  /** By cluster. One that does not answer keeps its last list. */
  private readonly found = new Map<string, readonly string[]>();
  /** By cluster: the cursors of the last reading. */
  private readonly cursors = new Map<string, ReadonlySet<string>>();

  constructor(private readonly entries: readonly string[]) {
    this.names = listedSubscriptions(entries);
  }

  get unlisted(): readonly string[] {
    return unlistedSubscriptions(this.entries, [...this.found.values()].flat());
  }

  isFor(entries: readonly string[]): boolean {
    return JSON.stringify(entries) === JSON.stringify(this.entries);
  }

  /** `durable` must come from the statistics. The list of cursors also has readers. */
  note(topic: FollowedTopic, durable: ReadonlyMap<string, ClassicSubscription>): void {
    const found = [...durable.keys()].filter((name) => topic.isSelectable?.(name) !== false);
    this.found.set(topic.cluster, found);
    const known = new Set(this.names);
    const mirrors = [...durable].flatMap(([name, one]) =>
      hasMirrorRole(one) && coverOf(this.entries, name) !== 'listed' ? name : [],
    );
    for (const name of mirrors) this.unselected.add(name);
    this.names.push(...[...listedSubscriptions(this.entries, found), ...mirrors].filter((name) => !known.has(name)));
  }

  /** True once for a cursor that may be a new subscription. The statistics of a calm topic are read only about once a minute. */
  hasNewCursor(topic: FollowedTopic, partitions: Iterable<ClassicPartition>): boolean {
    const before = this.cursors.get(topic.cluster);
    const now = new Set<string>();
    for (const { acknowledged } of partitions) for (const name of acknowledged.keys()) now.add(name);
    this.cursors.set(topic.cluster, now);
    const isUnknown = (name: string) =>
      topic.isSelectable?.(name) !== false && !READER.test(name) && !this.found.get(topic.cluster)?.includes(name);
    return [...now].some((name) => !before?.has(name) && isUnknown(name));
  }
}
