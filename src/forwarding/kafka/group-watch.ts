/** Compares the committed offsets of the group with the windows of this process's destination. */
import { hiddenText, type Watched, watchedAfter } from './decide/hidden.js';
import type { TopicLayout } from './decide/layout.js';
import type { Settings } from './decide/options.js';
import { currentSourceOf, offsetOf, parseSource } from './decide/positions.js';
import type { Reporter } from './reporter.js';
import type { Windows } from './windows.js';
import type { Commit, Coordinator } from './wire/coordinator.js';

export class GroupWatch {
  #watched = new Map<number, Watched>();
  #assigned: readonly number[] | undefined;

  constructor(
    private readonly coordinator: Pick<Coordinator, 'groupId' | 'committed'>,
    private readonly restartAt: Settings['restartAt'],
    private readonly reporter: Reporter,
  ) {}

  /** The partitions of other members that this process must copy too. */
  get adopted(): number[] {
    return [...this.#watched].filter(([, { state }]) => state !== 'served').map(([partition]) => partition);
  }

  /** `assigned` is a new list after each rebalance. */
  async check(layout: TopicLayout, assigned: readonly number[], windows: Windows): Promise<void> {
    if (assigned !== this.#assigned) this.#release();
    this.#assigned = assigned;
    const own = new Set(assigned);
    const commits = await this.#commitsOf(layout);
    const sources = commits.filter(({ partition }) => !own.has(partition)).map(({ source }) => source);
    const positions = await windows.read(sources).catch((error: unknown) => {
      // The destination may come back from a backup, so earlier sightings prove nothing.
      this.#watched = new Map([...this.#watched].filter(([, { state }]) => state !== 'served'));
      throw error;
    });

    const before = this.#watched;
    const hidden: number[] = [];
    this.#watched = new Map();
    for (const { partition, offset, source } of commits) {
      const stored = own.has(partition) ? undefined : offsetOf(positions.get(source) ?? -1n) + 1n;
      const last = before.get(partition);
      const next = watchedAfter(last, { committed: offset, stored });
      this.#watched.set(partition, next);
      if (next.state === 'hidden' && last?.state !== 'hidden') hidden.push(partition);
    }
    if (hidden.length === 0) return;
    const partition = hidden.length === 1 ? hidden[0] : undefined;
    this.reporter.report(hiddenText(this.coordinator.groupId, hidden), { code: 'sharedGroup', partition });
  }

  /** The member with the other destination may have left. */
  #release(): void {
    for (const [partition, { state, committed }] of this.#watched)
      if (state === 'hidden') this.#watched.set(partition, watchedAfter(undefined, { committed, stored: undefined }));
  }

  /** A commit names its window, which differs from ours during the rollout of a `restartAt`. Old releases name none. */
  async #commitsOf({ topicId, leaders }: TopicLayout): Promise<Commit[]> {
    const commits = await this.coordinator.committed([...leaders.keys()]);
    return commits
      .map((commit) => ({
        ...commit,
        source: commit.source || currentSourceOf({ topicId, partition: commit.partition }, this.restartAt),
      }))
      .filter(({ source }) => parseSource(source)?.topicId === topicId)
      .sort((a, b) => a.partition - b.partition);
  }
}
