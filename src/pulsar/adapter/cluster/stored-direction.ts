/** Resets or removes the subscriptions, cursors and pauses of one direction of a topic. */

import type { SourcePosition } from '../../../modules/entry/index.js';
import { orUndefined, RETRY, retry, systemClock, systemTimer, within } from '../../../platform/index.js';
import { leftEntryOf, resetChanges } from '../../../supervisor/core/replication/index.js';
import type { CursorRecord } from '../../../supervisor/ports/index.js';
import type { KeptBacklog } from '../../../supervisor/ports/private/index.js';
import type { PulsarAdmin } from '../admin/index.js';
import { isClassic, nameObstacle } from '../admin/index.js';
import type { PulsarConnection } from '../connection/index.js';
import { ClassicLayouts, PulsarLayouts } from '../layout/index.js';
import { findTopic, MoveRecords, quotaFaults, setProducing } from '../move/index.js';
import { type Consumer, isTaken, type PulsarClient, reasonOf } from '../protocol/index.js';
import { entryAt, lastEntryOf } from '../reading/index.js';
import { type PulsarSource, pulsarSource } from '../source/index.js';
import type { StoreName } from '../state/index.js';
import { segmentTopicsOf } from '../subscriptions/index.js';
import { directionNames, keeperOf, required, rewindSubscription, startMarkOf, topicRequests } from '../topic/index.js';

type End = Pick<PulsarConnection, 'admin' | 'client' | 'state'>;
type TopicNames = { readonly source: string; readonly destination: string };
type LeftEntry = { readonly segmentId: number; readonly position: SourcePosition; readonly record: CursorRecord };

/** The time that a split, a merge or a change of buckets gets to complete. A broker does not show one that is in progress. */
const LAYOUT_CHANGE_MS = 1_000;
/** A count of the backlog does not wait longer for the cursors on the destination. */
const CURSORS_MS = 5_000;

interface DirectionRecordsOptions {
  /** The name of the topic, `tenant/namespace/name`. */
  readonly topic: string;
  readonly from: string;
  readonly to: string;
  /** Only for a move: the name of the destination. */
  readonly as?: string | undefined;
  readonly subscriptionPrefix: string;
  /** The clusters that may be contacted. Other clusters are not changed. */
  readonly clusters: ReadonlyMap<string, End>;
}

function removals(records: ReadonlyMap<number, CursorRecord>): ReadonlyMap<number, CursorRecord | undefined> {
  return new Map(Array.from(records.keys(), (segmentId) => [segmentId, undefined]));
}

function isBusy(result: Awaited<ReturnType<PulsarClient['subscribe']>>): boolean {
  return result.type !== 'subscribed' && isTaken(result);
}

/** No process may replicate the direction while it is reset or removed. Both are safe to repeat after a failure. */
export class DirectionRecords {
  private readonly source: End | undefined;
  private readonly destination: End | undefined;
  private readonly subscription: string;
  private readonly pin: string;
  private readonly store: StoreName;
  /** The temporary subscription that an interrupted start at the end leaves. */
  private readonly startMark: string;

  constructor(private readonly options: DirectionRecordsOptions) {
    const { from, to, subscriptionPrefix, clusters } = options;
    const { subscription, pinSubscription, store } = directionNames(subscriptionPrefix, options);
    this.store = store;
    this.source = clusters.get(from);
    this.destination = clusters.get(to);
    this.subscription = subscription;
    this.pin = pinSubscription;
    this.startMark = startMarkOf(subscription);
  }

  /** The number of unreplicated entries that the source keeps for this direction; `none` if it has no subscription for it. */
  async backlog(): Promise<KeptBacklog> {
    const found = await this.source?.admin.subscriptions((await this.topics()).source);
    if (found === undefined || found.type === 'notFound') return 'none';
    if (found.type !== 'ok') return 'unknown';
    const own = found.value.get(this.subscription);
    if (own === undefined) return 'none';
    if (own.unavailable.length > 0) return 'unknown';
    const left = await orUndefined(() => within(systemClock, CURSORS_MS, () => this.leftEntries(own.backlogs)));
    return [...own.backlogs.values()].reduce((sum, one) => sum + one, 0) - (typeof left === 'object' ? left.length : 0);
  }

  /** The replicated entries that stopped processes have left in the backlog. */
  private async leftEntries(backlogs: ReadonlyMap<number, number>): Promise<readonly LeftEntry[]> {
    if (this.destination === undefined || [...backlogs.values()].every((entries) => entries === 0)) return [];
    return [...(await this.destination.state.cursors(this.store).load())].flatMap(([segmentId, record]) => {
      const position = backlogs.get(segmentId) ? leftEntryOf(record) : undefined;
      return position === undefined ? [] : { segmentId, position, record };
    });
  }

  /** Without their cursors, these entries would be sent again if the destination has deleted their copies. */
  private async acknowledgeLeftEntries(end: End, topic: string): Promise<void> {
    const found = await end.admin.subscriptions(topic);
    if (found.type === 'notFound') return;
    const left = await this.leftEntries(
      required(found, 'the statistics').get(this.subscription)?.backlogs ?? new Map(),
    );
    if (left.length === 0) return;
    await this.withSource(end, topic, async (source) => {
      for (const { segmentId, position, record } of left) {
        // After a restore, or in a new topic, the position can be that of an entry that was never copied.
        if (record.lastRead && (await source.holds?.(segmentId, record.lastRead)))
          await source.acknowledge(segmentId, position);
      }
    });
  }

  /** True if a replicator reads through the subscription on the source. */
  async hasConsumers(): Promise<boolean> {
    const requests = this.source && topicRequests(this.source.admin, (await this.topics()).source);
    return (await requests?.hasConsumers?.(this.subscription)) === true;
  }

  /** Forgets what was sent. Without `start`, the subscription on the source keeps its position. */
  async reset(start?: 'earliest' | 'latest'): Promise<void> {
    const { source } = this;
    const topics = await this.topics();
    if (start === undefined || source === undefined) {
      if (source !== undefined) await this.acknowledgeLeftEntries(source, topics.source);
      await this.unsubscribeAll(topics, []);
      return this.forget(resetChanges);
    }
    if (start === 'earliest') await this.resetToStart(source, topics);
    else {
      await this.unsubscribeAll(topics, [this.subscription]);
      await this.forget((records) => resetChanges(records, true));
      await this.subscribeAtEnd(source);
    }
    await this.unsubscribe(source.admin, topics.source, this.startMark);
  }

  /**
   * Rewinds the subscription, and never deletes it: a broker may delete the entries of a segment as soon as no subscription needs
   * them. A temporary subscription could not keep them, because a process or another reset may delete that at any moment.
   */
  private async resetToStart(source: End, topics: TopicNames): Promise<void> {
    if (this.options.as !== undefined) await this.checkQuota(source);
    await this.whileSubscribed(source, topics.source, async () => {
      await this.unsubscribeAll(topics, []);
      await this.forget(resetChanges);
      // This closes the consumers, so it comes last. A process that reads afterwards finds no old cursor.
      await rewindSubscription(source.admin, topics.source, this.subscription);
    });
  }

  async remove(only?: 'subscriptions'): Promise<void> {
    const topics = await this.topics();
    const unsubscribe = async () => {
      await this.unsubscribeAll(topics, [this.subscription, this.startMark]);
      if (only !== undefined || this.options.as === undefined || this.destination === undefined) return;
      const keeper = keeperOf(this.options.subscriptionPrefix, this.options);
      await this.unsubscribe(this.destination.admin, topics.destination, keeper);
    };
    await unsubscribe();
    // A segment that is being created has inherited the subscriptions. A deletion reaches it only when the layout names it.
    await new Promise<void>((end) => systemTimer(LAYOUT_CHANGE_MS, end));
    await unsubscribe();
    if (only !== undefined) return;
    // A repeated call would not find the topic by its roles.
    if (this.options.as === undefined) await this.removeRoles();
    await this.forget(removals);
    if (this.destination === undefined) return;
    const { state } = this.destination;
    const { store } = this;
    await state.audit(store).save(undefined);
    for (const kind of ['prepared', 'verified'] as const) await state.progress(store, kind).save(undefined);
    for (const segmentId of await state.paused(store)) await state.resume(store, segmentId);
    for (const name of [...(await state.loadSubscriptions(store)).keys()]) await state.writeSubscription(store, name);
    if (this.options.as === undefined) return;
    const records = new MoveRecords(state, store);
    const cutover = await records.cutover();
    // The applications have not left the source, so they need their rights again.
    if (cutover?.stage === 'fencing' && this.source) await setProducing(this.source.admin, cutover.rights, true);
    await records.remove();
  }

  /** They stay after the loss of a cluster. Otherwise the setting `active` would make that cluster the active one again. */
  private async removeRoles(): Promise<void> {
    const { source, destination } = this;
    const { topic } = this.options;
    for (const { state } of source && destination ? [source, destination] : []) {
      for (const name of (await state.loadRoles(topic)).keys()) await state.writeRoles(topic, name, undefined);
    }
  }

  /** Throws if the history of a moved topic would exceed a quota as the backlog of the move. */
  private async checkQuota(source: End): Promise<void> {
    const { from, subscriptionPrefix } = this.options;
    const found = await findTopic(source.admin, (await this.topics()).source);
    const { admin, client, state } = source;
    const cluster = { name: from, admin, client, state };
    const [fault] = found === undefined ? [] : await quotaFaults(cluster, found, `${subscriptionPrefix}.check`);
    if (fault !== undefined) throw new Error(`${fault.what}. Remedy: ${fault.remedy}`);
  }

  /** The names of both topics with their schemes. The record of a move says which kind each is. */
  private async topics(): Promise<TopicNames> {
    const { topic, as } = this.options;
    if (as === undefined) return { source: `topic://${topic}`, destination: `topic://${topic}` };
    const begun = this.destination && (await new MoveRecords(this.destination.state, this.store).begun());
    return {
      source: begun?.source.topic ?? `${(await this.isOnScalable()) ? 'topic' : 'persistent'}://${topic}`,
      destination: begun?.destination.topic ?? `persistent://${as}`,
    };
  }

  /** Without the record of a move, only its subscription shows which kind of topic the source is. */
  private async isOnScalable(): Promise<boolean> {
    if (nameObstacle(this.options.topic) !== undefined) return false;
    const found = await this.source?.admin.subscriptions(`topic://${this.options.topic}`);
    if (found === undefined || found.type === 'notFound') return false;
    return required(found, `the subscriptions of ${this.options.topic}`).has(this.subscription);
  }

  /** Deletes the notes on the source, and changes the cursors. */
  private async forget(changesOf: typeof removals): Promise<void> {
    const { source, destination, store } = this;
    await source?.state.notes(store).remove();
    if (destination === undefined) return;
    // The cursors go last: after a failure, the next call needs them to find this direction.
    await destination.state.deleteUnreadable(store);
    const cursors = destination.state.cursors(store);
    const { type } = await cursors.write(changesOf(await cursors.load()));
    if (type === 'fenced') throw new Error('another reset of this direction runs at the same time. Run it again');
  }

  /** Deletes the pin on the destination, and the given subscriptions on the source. */
  private async unsubscribeAll(topics: TopicNames, subscriptions: readonly string[]): Promise<void> {
    const { source, destination } = this;
    if (destination !== undefined) await this.unsubscribe(destination.admin, topics.destination, this.pin);
    if (source !== undefined)
      for (const name of subscriptions) await this.unsubscribe(source.admin, topics.source, name);
  }

  private async unsubscribe(admin: PulsarAdmin, topic: string, subscription: string): Promise<void> {
    const layout = await admin.layout(topic);
    if (layout.type === 'notFound') return;
    if (layout.type !== 'ok') throw new Error(`subscription ${subscription} cannot be deleted: ${layout.reason}`);
    const legacy = [...layout.value.segments.values()].flatMap(({ legacyTopicName }) => legacyTopicName || []);
    await topicRequests(admin, topic).deleteSubscription(subscription, legacy);
  }

  /**
   * Runs `work` as the only consumer of the subscription, so that no process reads or acknowledges meanwhile. The consumers also
   * create the subscription on the sealed segments that lack it, because the admin REST API reaches only the active ones.
   */
  private async whileSubscribed({ admin, client }: End, topic: string, work: () => Promise<void>): Promise<void> {
    const { subscription } = this;
    const requests = topicRequests(admin, topic);
    const events = { onEntry: () => undefined, onClosed: () => undefined };
    const consumers: Consumer[] = [];
    await requests.ensureSubscription(subscription);
    try {
      for (const [segmentId, name] of await segmentTopicsOf({ admin, client, topic })) {
        const startsAtEnd = (await requests.isSealedEmpty?.(segmentId, subscription)) === true;
        const subscribe = () => client.subscribe({ topic: name, subscription, durable: true, startsAtEnd }, events);
        const result = await retry(subscribe, RETRY.moment, { isFailure: isBusy });
        if (isBusy(result)) {
          const what = `a consumer is still connected to subscription ${subscription} on segment ${segmentId}`;
          throw new Error(`${what}. End its process, and try again`);
        }
        if (result.type !== 'subscribed') throw new Error(`segment ${segmentId}: ${reasonOf(result)}`);
        consumers.push(result.consumer);
      }
      await work();
    } finally {
      await Promise.all(consumers.map((consumer) => consumer.close()));
    }
  }

  private async subscribeAtEnd(end: End): Promise<void> {
    const { subscription } = this;
    const { admin, client } = end;
    const { source: topic } = await this.topics();
    await this.withSource(end, topic, async (source) => {
      await source.startAtEnd?.();
      // A process that was not halted in time may have created the subscription again, at the start of the active segments.
      const backlogs = required(await admin.subscriptions(topic), 'the statistics').get(subscription)?.backlogs;
      for (const [segmentId, name] of await segmentTopicsOf({ admin, client, topic })) {
        if (backlogs?.get(segmentId) === 0) continue;
        const last = entryAt(await lastEntryOf(client, name, `${subscription}.read`));
        if (last !== undefined) await source.acknowledge(segmentId, last);
      }
    });
  }

  private async withSource(
    { admin, client }: End,
    topic: string,
    work: (source: PulsarSource) => Promise<void>,
  ): Promise<void> {
    const { subscription, options } = this;
    const layouts = isClassic(topic)
      ? new ClassicLayouts(admin, topic, required(await admin.layout(topic), topic), () => undefined)
      : new PulsarLayouts({ client, topic });
    const requests = topicRequests(admin, topic);
    const source = pulsarSource({ client, cluster: options.from, topic, subscription, requests, layouts });
    try {
      await work(source);
    } finally {
      await Promise.all([source.close(), layouts.close()]);
    }
  }
}
