/** Resets or removes the subscriptions, cursors and pauses of one direction of a topic. */
import { resetChanges } from '../../../core/replication/index.js';
import type { CursorRecord } from '../../../ports/index.js';
import type { PulsarAdmin } from '../admin/index.js';
import { storeOf, subscriptionsOf } from '../direction-names.js';
import { PulsarLayouts } from '../layout/index.js';
import { reasonOf } from '../protocol/index.js';
import { topicRequests } from '../requests.js';
import { pulsarSource } from '../source/index.js';
import { segmentTopicsOf } from '../subscriptions/segments.js';
import type { PulsarConnection } from './connection.js';

type End = Pick<PulsarConnection, 'admin' | 'client' | 'state'>;

export interface StoredDirectionOptions {
  /** The name of the topic, `tenant/namespace/name`. */
  readonly topic: string;
  readonly from: string;
  readonly to: string;
  readonly subscriptionPrefix: string;
  /** The clusters that may be contacted. Other clusters are not changed. */
  readonly clusters: ReadonlyMap<string, End>;
}

function removals(records: ReadonlyMap<number, CursorRecord>): ReadonlyMap<number, CursorRecord | undefined> {
  return new Map(Array.from(records.keys(), (segmentId) => [segmentId, undefined]));
}

/** No process may replicate the direction while it is reset or removed. Both are safe to repeat after a failure. */
export class StoredDirection {
  private readonly source: End | undefined;
  private readonly destination: End | undefined;
  private readonly subscription: string;
  private readonly pin: string;
  /**
   * The subscription that keeps the source's entries while the replicator's own is deleted and created again. It has the name of
   * the source's start mark, so the next replicator deletes it if a crash leaves it behind.
   */
  private readonly keeper: string;

  constructor(private readonly options: StoredDirectionOptions) {
    const { from, to, subscriptionPrefix, clusters } = options;
    const { subscription, pinSubscription } = subscriptionsOf(subscriptionPrefix, from, to);
    this.source = clusters.get(from);
    this.destination = clusters.get(to);
    this.subscription = subscription;
    this.pin = pinSubscription;
    this.keeper = `${subscription}.starting`;
  }

  /** The number of entries that the source keeps for this direction; `none` if it has no subscription for it. */
  async backlog(): Promise<number | 'none' | 'unknown'> {
    const found = await this.source?.admin.subscriptions(this.options.topic);
    if (found === undefined || found.type === 'notFound') return 'none';
    if (found.type !== 'ok') return 'unknown';
    const own = found.value.get(this.subscription);
    if (own === undefined) return 'none';
    return own.unavailable.length > 0 ? 'unknown' : [...own.backlogs.values()].reduce((sum, one) => sum + one, 0);
  }

  /** Forgets what was sent. Without `start`, the subscription on the source keeps its position. */
  async reset(start?: 'earliest' | 'latest'): Promise<void> {
    const { source } = this;
    if (start === undefined || source === undefined) return this.forget([], resetChanges);
    // A broker may delete the entries of a segment as soon as no subscription needs them.
    if (start === 'earliest') await this.subscribeAtStart(source, this.keeper);
    await this.forget([this.subscription], resetChanges);
    await (start === 'earliest' ? this.subscribeAtStart(source, this.subscription) : this.subscribeAtEnd(source));
    await this.unsubscribe(source.admin, this.keeper);
  }

  async remove(): Promise<void> {
    await this.forget([this.subscription, this.keeper], removals);
    if (this.destination === undefined) return;
    const { state } = this.destination;
    const { store } = this;
    await state.audit(store).save(undefined);
    for (const segmentId of await state.paused(store)) await state.resume(store, segmentId);
    for (const name of [...(await state.loadSubscriptions(store)).keys()]) await state.writeSubscription(store, name);
  }

  private get store() {
    const { topic, from, to } = this.options;
    return storeOf(topic, from, to);
  }

  /** Deletes the pin, the given subscriptions of the source, and the cursors. */
  private async forget(subscriptions: readonly string[], changesOf: typeof removals): Promise<void> {
    const { source, destination, store } = this;
    if (destination !== undefined) await this.unsubscribe(destination.admin, this.pin);
    if (source !== undefined) for (const name of subscriptions) await this.unsubscribe(source.admin, name);
    if (destination === undefined) return;
    // The cursors go last: after a failure, the next call needs them to find this direction.
    await destination.state.deleteUnreadable(store);
    const cursors = destination.state.cursors(store);
    const { type } = await cursors.write(changesOf(await cursors.load()));
    if (type === 'fenced') throw new Error('another reset of this direction runs at the same time. Run it again');
  }

  private async unsubscribe(admin: PulsarAdmin, subscription: string): Promise<void> {
    const { topic } = this.options;
    const layout = await admin.scalableLayout(topic);
    if (layout.type === 'notFound') return;
    if (layout.type !== 'ok') throw new Error(`subscription ${subscription} cannot be deleted: ${layout.reason}`);
    const legacy = [...layout.value.segments.values()].flatMap(({ legacyTopicName }) => legacyTopicName || []);
    await topicRequests(admin, `topic://${topic}`).deleteSubscription(subscription, legacy);
  }

  /** The admin REST API subscribes only to active segments. A consumer creates the subscription on each of the others. */
  private async subscribeAtStart({ admin, client }: End, subscription: string): Promise<void> {
    const { topic } = this.options;
    const requests = topicRequests(admin, `topic://${topic}`);
    await requests.ensureSubscription(subscription);
    for (const [segmentId, name] of await segmentTopicsOf({ admin, client, topic })) {
      const events = { onEntry: () => undefined, onClosed: () => undefined };
      const startsAtEnd = (await requests.isSealedEmpty?.(segmentId)) === true;
      const result = await client.subscribe({ topic: name, subscription, durable: true, startsAtEnd }, events);
      if (result.type !== 'subscribed') throw new Error(`segment ${segmentId}: ${reasonOf(result)}`);
      await result.consumer.close();
    }
  }

  private async subscribeAtEnd({ admin, client }: End): Promise<void> {
    const { subscription, options } = this;
    const topic = `topic://${options.topic}`;
    const layouts = new PulsarLayouts({ client, topic });
    const requests = topicRequests(admin, topic);
    const source = pulsarSource({ client, cluster: options.from, topic, subscription, requests, layouts });
    await source.startAtEnd?.().finally(() => Promise.all([source.close(), layouts.close()]));
  }
}
