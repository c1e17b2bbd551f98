/**
 * Lets the subscriptions of one topic that the brokers replicate follow their consumers: every few seconds, from the cluster that
 * has consumers to those that have none. Each cluster is polled separately, so that a lost one does not delay the others.
 */
import { messageOf } from '../../core/errors.js';
import { type ConcurrencyLimit, sharedAbortController, sleepOrAbort } from '../../platform/index.js';
import type { Clock, Random, TwinSubscription, TwinTopic } from '../../ports/index.js';
import type { FollowedSubscription } from './follower.js';
import { NotReplicated, type Planned, type Shown, sumOf, TwinDirection } from './twin-direction.js';

export interface TwinFollowerOptions {
  readonly topics: readonly TwinTopic[];
  readonly subscriptions: readonly string[];
  /** False if another process follows from this cluster. This only saves work: several followers are safe. */
  readonly leads: (cluster: string) => boolean;
  /** Limits the partitions that are read at once in one direction. */
  readonly turns: (from: string, to: string) => ConcurrencyLimit;
  /** Called when a subscription begins to follow in a direction. */
  readonly onBegun: (subscription: string, from: string, to: string) => void;
  readonly clock: Clock;
  readonly random: Random;
}

const ROUND_MS = 3_000;
/** In a steady state, only one of this many rounds asks where the consumers are. */
const LOOK_EVERY = 5;
/** A round that takes longer makes the last number too low. */
const LATE_MS = 30_000;
export const LACKS_POSITIONS =
  'copies lack the position of their originals, which brokers write from 3.0.11, 3.3.6 and 4.0.4 on';

/** The last answer of a cluster. It has no `subscriptions` if the topic is missing. */
interface Answer {
  readonly subscriptions?: ReadonlyMap<string, TwinSubscription> | undefined;
  readonly failure?: string;
  /** The last subscriptions that the cluster has shown. */
  readonly before?: Answer['subscriptions'];
}

interface Direction {
  readonly from: string;
  readonly to: string;
  readonly transfers: TwinDirection;
  readonly lines: Map<string, Partial<FollowedSubscription> & { readonly atMs: number }>;
  /** The running round, and those that wait for it. */
  due: number;
  /** Of the last round, if it had anything to follow. `changed`: it has failed, or others have moved the standby. */
  outcome?: 'steady' | 'changed' | undefined;
}

export class TwinFollower {
  private readonly answers = new Map<string, Answer>();
  /** By subscription: the cluster that has had consumers last. It stays the source, so that their last acknowledgements follow. */
  private readonly homes = new Map<string, string>();
  private readonly directions: Direction[] = [];
  private readonly stopping = sharedAbortController();

  constructor(private readonly options: TwinFollowerOptions) {
    for (const from of options.topics) {
      for (const to of options.topics.filter((other) => other !== from)) {
        const turns = options.turns(from.cluster, to.cluster);
        const transfers = new TwinDirection({ from, to, signal: this.stopping.signal, isImpatient: true }, turns);
        this.directions.push({ from: from.cluster, to: to.cluster, transfers, lines: new Map(), due: 0 });
      }
      void this.watch(from);
    }
  }

  /** True if all clusters have said that they lack the topic. */
  get isGone(): boolean {
    const answers = this.options.topics.map(({ cluster }) => this.answers.get(cluster));
    return answers.every((one) => one !== undefined && (one.failure ?? one.subscriptions) === undefined);
  }

  follows(subscriptions: readonly string[]): boolean {
    return !this.isGone && JSON.stringify(subscriptions) === JSON.stringify(this.options.subscriptions);
  }

  stop(): void {
    this.stopping.abort();
  }

  lines(): readonly FollowedSubscription[] {
    return this.directions.flatMap(({ from, to, lines }) =>
      [...lines].flatMap(([subscription, { atMs, repeats, failure }]) => {
        const ageMs = this.options.clock.now() - atMs;
        const late = ageMs > LATE_MS ? `${to} has not caught up for more than ${LATE_MS / 1_000} s` : undefined;
        const line = {
          subscription,
          from,
          to,
          repeats,
          ageMs,
          failure: this.answers.get(from)?.failure ?? failure ?? late,
        };
        return this.isSource(from, subscription) ? line : [];
      }),
    );
  }

  private isSource(cluster: string, name: string): boolean {
    const isUnused = this.options.topics.every((other) => !this.hasConsumers(other.cluster, name));
    const isHome = isUnused ? this.homes.get(name) === cluster : this.hasConsumers(cluster, name);
    return isHome && this.options.leads(cluster);
  }

  private hasConsumers(cluster: string, name: string): boolean {
    return this.answers.get(cluster)?.subscriptions?.get(name)?.hasConsumers === true;
  }

  private async watch(topic: TwinTopic): Promise<void> {
    const { clock, random } = this.options;
    const { signal } = this.stopping;
    // Neither the rounds of many topics nor their requests for statistics may come together.
    const offset = random.next() * LOOK_EVERY;
    await sleepOrAbort(clock, (offset % 1) * ROUND_MS, signal);
    for (let count = Math.floor(offset); !signal.aborted; count++) {
      const next = sleepOrAbort(clock, ROUND_MS, signal);
      const outcomes = this.directions.map(({ outcome }) => outcome);
      const isSteady = outcomes.includes('steady') && !outcomes.includes('changed');
      // Statistics cost a broker much, so a steady round does not wait for them. Consumers that arrive on a standby show in it too.
      const looking = isSteady && count % LOOK_EVERY > 0 ? undefined : this.look(topic);
      if (!isSteady) await looking;
      const isAnswered = this.answers.get(topic.cluster)?.failure === undefined;
      for (const one of this.directions) if (one.from === topic.cluster && isAnswered) void this.startRound(one);
      await Promise.all([next, looking]);
    }
  }

  private async look(topic: TwinTopic): Promise<void> {
    const { before } = this.answers.get(topic.cluster) ?? {};
    try {
      const subscriptions = await topic.subscriptions();
      for (const [name, { hasConsumers, activity }] of subscriptions ?? []) {
        const wasUsed = before !== undefined && activity > (before.get(name)?.activity ?? 0);
        if (hasConsumers || wasUsed) this.homes.set(name, topic.cluster);
      }
      this.answers.set(topic.cluster, { subscriptions, before: subscriptions });
    } catch (error) {
      this.answers.set(topic.cluster, { before, failure: messageOf(error) });
      for (const one of this.directions) if (one.from === topic.cluster) one.outcome = undefined;
    }
  }

  /** A round that is due while another one runs begins after it. */
  private async startRound(direction: Direction): Promise<void> {
    if (direction.due++ > 0) return;
    for (; direction.due > 0 && !this.stopping.signal.aborted; direction.due = Math.min(1, direction.due - 1)) {
      const wasSteady = direction.outcome === 'steady';
      await this.round(direction);
      if (wasSteady && direction.outcome === 'changed') for (const topic of this.options.topics) void this.look(topic);
    }
  }

  private async round(direction: Direction): Promise<void> {
    const { from, to, transfers, lines } = direction;
    const [atMs, standby] = [this.options.clock.now(), this.answers.get(to)];
    const note = (name: string, failure: string | undefined) => lines.set(name, { atMs, ...lines.get(name), failure });
    const followed = this.options.subscriptions.flatMap((name): Shown[] => {
      const source = this.answers.get(from)?.subscriptions?.get(name);
      if (source === undefined || !this.isSource(from, name)) lines.delete(name);
      else if (standby?.failure !== undefined) note(name, standby.failure);
      else if (this.hasConsumers(to, name)) note(name, `consumers are connected on ${from} and on ${to}`);
      else if (standby?.subscriptions === undefined) lines.delete(name);
      else return [{ name, source, destination: standby.subscriptions.get(name) }];
      return [];
    });
    if (followed.length === 0) direction.outcome = undefined;
    if (followed.length === 0) return;
    for (const { name } of followed) if (!lines.has(name)) note(name, undefined);
    try {
      const all = await transfers.plan(followed);
      await transfers.apply(all, 'brief');
      direction.outcome = all.some(({ isChanged }) => isChanged) ? 'changed' : 'steady';
      for (const one of followed) {
        const own = all.filter(({ name }) => name === one.name);
        const repeats = sumOf(own, 'messages') + sumOf(own, 'unproven');
        if (lines.get(one.name)?.repeats === undefined) this.options.onBegun(one.name, from, to);
        lines.set(one.name, { atMs, repeats, failure: failureOf(own, one, direction) });
      }
    } catch (error) {
      // Of three clusters, two need not replicate with each other.
      const isUnrelated = error instanceof NotReplicated && this.options.topics.length > 2;
      direction.outcome = isUnrelated ? undefined : 'changed';
      for (const { name } of followed) isUnrelated ? lines.delete(name) : note(name, messageOf(error));
    }
  }
}

function failureOf(plans: readonly Planned[], { source }: Shown, { from, to }: Direction): string | undefined {
  if (plans.length < source.marks.size) return `${from} or ${to} does not report all partitions`;
  if (plans.some(({ lacksPositions }) => lacksPositions)) return LACKS_POSITIONS;
  if (plans.some(({ isBlocked }) => isBlocked)) return `an open transaction on ${to} holds the later messages back`;
  if (!plans.some(({ skips }) => skips)) return undefined;
  return `a failover would skip messages: they are open on ${from}, but acknowledged, deleted or missing on ${to}`;
}
