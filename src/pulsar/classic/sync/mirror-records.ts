/** Keeps the stored list of the topics that have mirrors, so that a topic is still watched after it has left the configuration. */

import { messageOf, NewerVersionError } from '../../../modules/errors.js';
import { ConcurrencyLimit } from '../../../platform/index.js';
import { type Condition, givenUpCondition } from '../../../supervisor/core/health/index.js';
import { hasMirrorRole } from '../decide/index.js';
import type { ClassicCluster } from '../ports/index.js';
import type { ClassicFollower } from './follower.js';

const AT_ONCE = 8;

export class MirrorRecords {
  /** Each cluster and topic that this process has searched for mirrors. */
  private readonly searched = new Set<string>();
  /** The clusters with a running update. A silent cluster must not delay the others. */
  private readonly updating = new Set<string>();
  /** By cluster and topic: the failures of the last update. */
  private readonly failures = new Map<string, ReadonlyMap<string, string>>();

  constructor(
    private readonly clusters: ReadonlyMap<string, ClassicCluster>,
    private readonly leads: (cluster: string) => boolean,
  ) {}

  topics(): ReadonlySet<string> {
    return new Set([...this.clusters.values()].flatMap(({ mirrors }) => [...(mirrors?.topics() ?? [])]));
  }

  /** The losses that no operator has accepted. Each process reports them, so that they outlast a change of the leader. */
  *conditions(): Iterable<Condition> {
    for (const [to, { mirrors }] of this.clusters) {
      try {
        for (const loss of mirrors?.givenUp() ?? []) yield givenUpCondition(to, loss);
      } catch (error) {
        const code = error instanceof NewerVersionError ? 'newerVersion' : 'messagesGivenUp';
        yield { code, place: { cluster: to }, cause: messageOf(error) };
      }
      for (const [topic, failure] of this.leads(to) ? (this.failures.get(to) ?? []) : []) {
        const cause = `a mirror that is not selected may go unwatched, because the mirrors cannot be listed or recorded: ${failure}`;
        yield { code: 'failoverAtRisk', place: { topic, cluster: to }, cause, remedy: 'remove the cause' };
      }
    }
  }

  /**
   * Stores in the background what the followers have found. Those of the `replicated` topics that have no follower are searched once,
   * because a command or an earlier release stores no record of its mirrors. The next call retries what fails.
   */
  update(followers: ReadonlyMap<string, ClassicFollower>, replicated: readonly string[]): void {
    for (const cluster of this.clusters.values()) {
      const { name, mirrors } = cluster;
      if (mirrors === undefined || !this.leads(name) || this.updating.has(name)) continue;
      const stored = mirrors.topics();
      const updateTopic = async (topic: string) => {
        const follower = followers.get(topic);
        if (follower === undefined) return this.search(cluster, topic);
        const hasMirrors = follower.hasMirrorsOn(name);
        if (hasMirrors !== undefined && hasMirrors !== stored.has(topic)) await mirrors.noteTopic(topic, hasMirrors);
      };
      const turns = new ConcurrencyLimit(AT_ONCE);
      const topics = new Set([...followers.keys(), ...replicated]);
      const failures = new Map<string, string>();
      const updates = Array.from(topics, (topic) =>
        turns.run(() => updateTopic(topic).catch((error: unknown) => void failures.set(topic, messageOf(error)))),
      );
      this.updating.add(name);
      void Promise.all(updates).then(() => {
        this.failures.set(name, failures);
        this.updating.delete(name);
      });
    }
  }

  private async search(cluster: ClassicCluster, topic: string): Promise<void> {
    const key = `${cluster.name}/${topic}`;
    if (this.searched.has(key) || !this.leads(cluster.name)) return;
    const subscriptions = await cluster.followedTopic?.(topic).subscriptions();
    if ([...(subscriptions?.values() ?? [])].some(hasMirrorRole)) await cluster.mirrors?.noteTopic(topic, true);
    this.searched.add(key);
  }
}
