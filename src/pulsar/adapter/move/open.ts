/** Opens a move in a running process. At the first time, it creates the destination and the subscriptions. */
import type { Move } from '../../../supervisor/core/selection/index.js';
import type { Finding, MoveContext, OpenedMove, SupervisedTopic } from '../../../supervisor/ports/index.js';
import { isClassic, type PulsarAdmin } from '../admin/index.js';
import type { PulsarConnection } from '../connection/index.js';
import { backlogsOf, connectTopics, type OpenTopic } from '../connection/index.js';
import { ClassicLayouts, PulsarLayouts } from '../layout/index.js';
import { directionNames, keeperOf, required, topicRequests } from '../topic/index.js';
import { CompactedView } from './compacted.js';
import { cutoverPorts } from './cutover.js';
import { keepWritable } from './destination-repair.js';
import { StallWatch } from './destination-stalls.js';
import { Fence } from './fence.js';
import { removeInheritedKeepers } from './inherited-keeper.js';
import { inspectMove, type Shape } from './inspect.js';
import { createByConsumer, MoveInventory } from './inventory/index.js';
import { type Begun, isSameTopic, MoveRecords, markOf } from './record.js';
import { describeTopic, type FoundTopic, findTopic } from './topics.js';

/** See `SupervisedCluster.openMove`. `clusterNamed` finds the standbys of the destination. */
export async function openMove(
  move: Move,
  from: PulsarConnection,
  to: PulsarConnection,
  context: MoveContext,
  clusterNamed: (name: string) => PulsarConnection | undefined = () => undefined,
): Promise<OpenedMove | readonly Finding[]> {
  const { subscriptionPrefix } = from;
  const names = directionNames(subscriptionPrefix, move);
  const records = new MoveRecords(to.state, names.store);
  const earlyFence = await keptFence(move, from, records, context);
  await context.untilTurn?.();
  const { findings, plan } = await inspectMove(move, from, to);
  if (plan === undefined) return findings;
  context.signal.throwIfAborted();
  for (const { what } of findings) context.notify(what);
  const ends = { move, moves: context.moves, selection: context.selection, from, to, subscriptionPrefix };
  const inventory = new MoveInventory(ends);
  const isNew = plan.begun === undefined;
  for (const what of isNew ? await inventory.createNamespace() : []) context.notify(`created ${what}`);
  const source = isNew ? await restored(from.admin, plan.source) : plan.source;
  const properties = () => inventory.firstProperties(source.topic);
  const found = plan.destination ?? (await create(to.admin, move.as, plan.shape, properties, context));
  if (isNew) await restored(to.admin, found);
  const keeper = keeperOf(subscriptionPrefix, move);
  const requests = topicRequests(to.admin, found.topic);
  if (((await records.cutover())?.stage ?? 'fencing') === 'fencing') await requests.ensureSubscription(keeper);
  // Until it has that subscription, a broker can delete the idle destination, and create it again.
  const destination = isNew ? await existing(to.admin, found.topic) : found;
  if (isNew) await subscribe(from, source, names.subscription);
  const view = new CompactedView(
    { cluster: from, topic: source.topic },
    { cluster: to, topic: destination.topic },
    names,
  );
  if (isNew) await view.begin(destination);
  const begun: Begun = {
    source: plan.begun !== undefined && !isClassic(source.topic) ? plan.begun.source : markOf(source),
    destination: plan.begun?.destination ?? markOf(destination),
    partitioner: plan.partitioner,
    usesMovedPosition: isNew || plan.begun?.usesMovedPosition,
  };
  if (isNew) await inventory.alignSchemas(begun);
  if (JSON.stringify(begun) !== JSON.stringify(plan.begun)) await records.begin(begun);
  await inventory.carryFirst(begun);

  const [origin, target] = [watched(from, source, context), watched(to, destination, context)];
  const fence = earlyFence ?? new Fence(origin, move, records, context);
  const cutover = cutoverPorts(ends, begun);
  const watch = inventory.watch(begun, context.isLeader);
  const closing = new AbortController();
  const mayRepair = () => context.isLeader() && (fence.stage ?? 'fencing') === 'fencing';
  void keepWritable(to, destination.topic, mayRepair, { notify: context.notify, signal: closing.signal });
  const stalls = new StallWatch({ move, to, clusterNamed });
  const isWatched = () => context.isLeader() && inventory.isDestinationReplicated;
  if (isClassic(destination.topic)) void stalls.run(isWatched, closing.signal);
  else void removeInheritedKeepers({ keeper, requests, layouts: target.layouts, records }, closing.signal);
  return {
    source: Object.assign(statusOf(origin), {
      connect: (_, notify, nearCluster) =>
        view.connect(() => connectTopics(origin, target, names, notify, nearCluster)),
      backlogs: () => backlogsOf(origin, names.subscription),
      audit: () => ({ ...cutover.compared, store: to.state.audit(names.store) }),
    } satisfies SupervisedTopic),
    destination: statusOf(target),
    cutover,
    usesMovedPosition: begun.usesMovedPosition,
    get stage() {
      return fence.stage;
    },
    get group() {
      const { group, stage } = fence;
      // `undoCutover` and earlier releases leave the record of the group.
      if (group === undefined || (group.phase === 'done' && stage === undefined)) return undefined;
      return { name: group.name, phase: group.phase };
    },
    conditions: () => [...fence.conditions(), ...watch.conditions(), ...stalls.conditions],
    async close() {
      closing.abort();
      watch.close();
      await fence.close();
      await Promise.all([origin.layouts.close(), target.layouts.close()]);
    },
  };
}

/** The fences of `keptFence`. All attempts to open a move have the same signal, until the move is restarted or stopped. */
const keptFences = new WeakMap<AbortSignal, Fence>();

/**
 * Opens the fence of a move that is cut over before anything else, and keeps it until the signal aborts. So the source stays closed
 * while the move cannot be opened, for example because one of its topics has got more partitions.
 */
async function keptFence(
  move: Move,
  from: PulsarConnection,
  records: MoveRecords,
  context: MoveContext,
): Promise<Fence | undefined> {
  const { signal } = context;
  if (keptFences.has(signal) || (await records.cutover()) === undefined) return keptFences.get(signal);
  const mark = (await records.begun())?.source;
  const source = mark && (await findTopic(from.admin, mark.topic));
  if (mark === undefined || source === undefined || !isSameTopic(mark, source)) return undefined;
  signal.throwIfAborted();
  const origin = watched(from, source, context);
  const fence = new Fence(origin, move, records, context);
  keptFences.set(signal, fence);
  signal.addEventListener('abort', () => void fence.close().finally(() => origin.layouts.close()), { once: true });
  return fence;
}

interface WatchedTopic extends OpenTopic {
  readonly layouts: ClassicLayouts | PulsarLayouts;
}

function watched(cluster: PulsarConnection, { topic, layout }: FoundTopic, { onChanged }: MoveContext): WatchedTopic {
  const layouts = isClassic(topic)
    ? new ClassicLayouts(cluster.admin, topic, layout, onChanged)
    : new PulsarLayouts({ client: cluster.client, topic, onRecreated: onChanged });
  return { cluster, topic, layouts };
}

function statusOf({ layouts }: WatchedTopic): SupervisedTopic {
  return {
    get layout() {
      return layouts.latest;
    },
    get failure() {
      return layouts.trouble;
    },
  };
}

async function create(
  admin: PulsarAdmin,
  name: string,
  shape: Shape,
  properties: () => Promise<object>,
  { notify }: MoveContext,
): Promise<FoundTopic> {
  const topic = `${'partitions' in shape ? 'persistent' : 'topic'}://${name}`;
  const created = await ('partitions' in shape
    ? admin.classic.create(topic, shape.partitions)
    : admin.createScalable(topic, shape.segments, await properties()));
  // After a conflict, the next attempt checks the topic that another process has created.
  required(created, `creating ${topic}`);
  const found = await existing(admin, topic);
  notify(`created ${name} with ${describeTopic(found.layout)}`);
  return found;
}

/** Brokers delete idle partitions that have no subscription, and keep the topic. */
async function restored(admin: PulsarAdmin, found: FoundTopic): Promise<FoundTopic> {
  const { topic, layout } = found;
  if (!isClassic(topic)) return found;
  const statistics = await admin.classic.statistics(topic);
  if (statistics.type === 'ok' && statistics.value.partitions.size === layout.active.length) return found;
  required(await admin.classic.restore(topic), `creating the missing partitions of ${topic}`);
  return existing(admin, topic);
}

async function existing(admin: PulsarAdmin, topic: string): Promise<FoundTopic> {
  const found = await findTopic(admin, topic);
  if (found === undefined) throw new Error(`${topic} was deleted while the move began`);
  return found;
}

/**
 * A consumer creates its subscription at the first entry in one step. The admin REST API subscribes at the end and then moves the
 * subscription back, and another process could take that end for lost messages. So it is only used if consumers may not subscribe.
 */
async function subscribe(
  { client, admin }: PulsarConnection,
  { topic, layout }: FoundTopic,
  subscription: string,
): Promise<void> {
  const partitions = isClassic(topic) ? layout.active : [];
  await Promise.all(
    partitions.map(({ legacyTopicName = topic }) => createByConsumer(client, legacyTopicName, subscription)),
  );
  await topicRequests(admin, topic).ensureSubscription(subscription);
}
