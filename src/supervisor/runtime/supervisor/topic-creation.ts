/**
 * Creates missing topics with the segments that they have on another cluster, and reports the clusters that have them. Other
 * processes and operators may create a topic at the same time. Nothing is deleted.
 */

import { ConcurrencyLimit } from '../../../platform/index.js';
import { newCounters } from '../../core/replication/index.js';
import type { CreationReason } from '../../core/topic-creation/index.js';
import type { TopicAdmin, TopicLookUps, TopicName } from '../../ports/index.js';
import { createTopicCreator, type TopicCreator, type TopicCreatorEvent } from '../topic-creator.js';
import type { Context } from './context.js';
import { explainAttributes, explainCreation } from './creation-obstacles.js';
import type { Obstacle } from './types.js';

/** Number of topics that are looked up or created concurrently, because a namespace may have thousands. */
const AT_ONCE = 8;
/** Time limit of one look-up or creation of a topic, in milliseconds. */
const CALL_LIMIT_MS = 10_000;
/** The pauses after which a created topic gets the new subscriptions of its source. Pulsar keeps a ledger open for ten minutes. */
const SUBSCRIPTION_PAUSES_MS = [10_000, 290_000];

export interface TopicCreationOptions {
  readonly admins: ReadonlyMap<string, TopicAdmin>;
  /** Returns the directions in which a topic is replicated. The topic is created only on their destination clusters. */
  readonly directions: (topic: string) => readonly (readonly [from: string, to: string])[];
  /** True if the topic is selected by its exact name. Such a topic stays tracked even when no source cluster has it. */
  readonly isNamed: (topic: string) => boolean;
  /** Wraps the admin with which a topic is created on a cluster. */
  readonly creating?: (admin: TopicAdmin, topic: string, cluster: string) => TopicAdmin;
  /** Reports that the topic and all its segments exist on a cluster. May be called repeatedly for the same cluster. */
  readonly onFound: (topic: string, cluster: string) => void;
  /** True if a newly created topic gets the subscriptions, properties and policies of the source topic. */
  readonly copiesAttributes: (topic: string) => boolean;
}

interface Direction {
  readonly from: string;
  readonly to: string;
  readonly copyAttributes: boolean;
  readonly creator: TopicCreator;
}

export class TopicCreation {
  private readonly wanted = new Map<string, readonly Direction[]>();
  private readonly stopping = new Set<Promise<unknown>>();
  private readonly calls = new ConcurrencyLimit(AT_ONCE);

  constructor(
    private readonly context: Pick<Context, 'clock' | 'random' | 'emit'>,
    private readonly options: TopicCreationOptions,
  ) {}

  has(topic: string): boolean {
    return this.wanted.has(topic);
  }

  /** True if every cluster was seen to have the topic. */
  isDone(topic: string): boolean {
    const directions = this.wanted.get(topic);
    return directions !== undefined && isReady(directions);
  }

  /** Registers the topic `tenant/namespace/name`, and creates it on the destination clusters that lack it. */
  want(topic: string): void {
    const known = this.wanted.get(topic);
    for (const direction of known ?? []) {
      if (isRunning(direction)) for (const end of [direction.from, direction.to]) this.options.onFound(topic, end);
      else direction.creator.check();
    }
    if (known !== undefined) return;
    const directions = this.options.directions(topic).flatMap(([from, to]) => this.direction(topic, from, to));
    this.wanted.set(topic, directions);
    for (const direction of directions) {
      void this.report(topic, direction);
      direction.creator.start();
    }
  }

  /** Reports all existing topics to `onFound` again. Call this when a previously unusable cluster becomes usable. */
  findAgain(): void {
    for (const topic of [...this.wanted.keys()]) this.want(topic);
  }

  /** Stops tracking topics whose directions or creation settings have changed. Call `want` to register them again. */
  refresh(): void {
    const { admins, directions, copiesAttributes } = this.options;
    for (const [topic, present] of this.wanted) {
      const pairs = directions(topic).filter((pair) => pair.every((cluster) => admins.has(cluster)));
      const now = pairs.map((pair) => [...pair, copiesAttributes(topic)]);
      const before = present.map(({ from, to, copyAttributes }) => [from, to, copyAttributes]);
      if (String(now) !== String(before)) this.forget(topic);
    }
  }

  forget(topic: string): void {
    const stopped = Promise.allSettled(this.wanted.get(topic)?.map(({ creator }) => creator.stop()) ?? []);
    this.stopping.add(stopped);
    void stopped.then(() => this.stopping.delete(stopped));
    this.wanted.delete(topic);
  }

  async stop(): Promise<void> {
    for (const topic of this.wanted.keys()) this.forget(topic);
    await Promise.all(this.stopping);
  }

  /** Returns the reasons why missing topics have not been created yet, or not completely. */
  obstacles(): readonly Obstacle[] {
    return Array.from(this.wanted, ([topic, directions]) => {
      const checked = directions.map(({ from, to, creator }) => ({ from, to, ...creator.status().creation }));
      return [...(isReady(directions) ? [] : explainCreation(topic, checked)), ...explainAttributes(topic, checked)];
    }).flat();
  }

  *creators(): Iterable<{ readonly cluster: string; readonly topic: string; readonly creator: TopicCreator }> {
    for (const [topic, directions] of this.wanted) {
      for (const { from, creator } of directions) yield { cluster: from, topic, creator };
    }
  }

  private direction(topic: string, from: string, to: string): readonly Direction[] {
    const [source, destination] = [this.options.admins.get(from), this.options.admins.get(to)];
    // Ignore clusters that a namespace policy lists, but that are unknown here.
    if (source === undefined || destination === undefined) return [];
    const copyAttributes = this.options.copiesAttributes(topic);
    const creator = createTopicCreator(
      {
        local: () => scalableOnly(source),
        remote: () => this.options.creating?.(destination, topic, to) ?? destination,
        // A stub replicator that copies nothing. The topic creator starts it once both clusters have the topic.
        replicator: () => ({
          start: () => {
            if (this.has(topic)) this.want(topic);
          },
          stop: async () => undefined,
          status: () => ({ remote: to, state: 'running', segments: [], counters: newCounters(), pinnedSegments: [] }),
        }),
        inTurn: (work) => this.calls.run(work),
        clock: this.context.clock,
        random: this.context.random,
      },
      {
        topic: nameOf(topic),
        cluster: to,
        copyAttributes,
        subscriptionPausesMs: SUBSCRIPTION_PAUSES_MS,
        callLimitMs: CALL_LIMIT_MS,
        watchMs: Number.POSITIVE_INFINITY,
      },
    );
    return [{ from, to, copyAttributes, creator }];
  }

  /** Reports topic creation events, and stops tracking the topic when no source cluster has it. */
  private async report(topic: string, { from, to, creator }: Direction): Promise<void> {
    let reported = '';
    for await (const event of creator) {
      const directions = this.wanted.get(topic) ?? [];
      const isGone = directions.every((each) => reasonOf(each.creator) === 'localMissing');
      const hasOpposite = directions.some((each) => each.from === to && each.to === from);
      const oppositeReports = !isGone && hasOpposite && reasonOf(creator)?.startsWith('local');
      const message = oppositeReports ? reported : textOf(event);
      if (message !== reported && message !== '')
        this.context.emit({ type: 'creation', topic, from, to, event, message });
      reported = message;
      if (isGone && !this.options.isNamed(topic)) this.forget(topic);
    }
  }
}

/** True if every cluster has the topic. The state of a direction is `running` only if both of its clusters have it. */
function isReady(directions: readonly Direction[]): boolean {
  const having = new Set(directions.filter(isRunning).flatMap(({ from, to }) => [from, to]));
  return directions.every(({ from, to }) => having.has(from) && having.has(to));
}

function isRunning({ creator }: Direction): boolean {
  return creator.status().creation.state === 'running';
}

function reasonOf(creator: TopicCreator): CreationReason | undefined {
  return creator.status().creation.decision?.reason;
}

function textOf(event: TopicCreatorEvent): string {
  if (event.type === 'created') {
    // Log nothing for a conflict, because another process may have created the same topic at the same time.
    if (event.answer.startsWith('conflict')) return '';
    return event.answer === 'done' ? 'created' : `creation ${event.answer}`;
  }
  if (event.type === 'failed') return `failed: ${String(event.error)}`;
  const { outcome, reason, message } = event.change;
  return ['wait', 'stop', 'hold'].includes(outcome) ? `${reason}: ${message}` : '';
}

/** Wraps the topic look-ups of a cluster to hide classic topics, which the supervisor does not replicate. */
export function scalableOnly({ lookUps }: TopicAdmin): Pick<TopicAdmin, 'lookUps'> {
  const classic: Pick<TopicLookUps, 'partitions' | 'names'> = {
    partitions: async () => ({ type: 'missing' }),
    names: async () => ({ type: 'found', value: [] }),
  };
  return { lookUps: { ...lookUps, ...classic } };
}

export function nameOf(topic: string): TopicName {
  const [tenant = '', namespace = '', ...name] = topic.split('/');
  return { tenant, namespace, name: name.join('/') };
}
