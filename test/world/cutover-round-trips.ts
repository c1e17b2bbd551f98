/**
 * Counts the round trips in a row for which a cut-over stops applications, as `round-trips.ts` does for starts. The operator acts
 * at once. A message is sent in each round trip, and the subscriptions acknowledge up to the last moment.
 *
 * A small move with stopped consumers has these round trips:
 * - 5: see that the consumers are gone, and not just reconnecting. It waits because their acknowledgements must be final.
 * - 17: wait until the cursors have passed the ends of the source; they are stored once a second. It waits because only a stored
 *   copy can be acknowledged.
 * - 5: read the subscriptions of the destination, and then those of the source. It waits because the source must know the ledger of
 *   each copy.
 * - 4: lock the subscriptions, and look for transactions and partly acknowledged batches. It waits because only a lock keeps that
 *   answer true.
 * - 5: read the new copies, and work out the positions. It waits because those batches decide which parts are acknowledged.
 * - 3: try a producer on the source. It waits because its backlog may have reached a quota since.
 * - 3: store the stage `fencing`, with the permissions and producers that the fence takes. It waits because no producer is stopped
 *   for a cut-over that cannot end.
 * - 6: the leader opens the fence, and the command sees it. It waits because the leader learns the stage from the state topic.
 * - 20: compare: the ends of both topics, the source, the cursors, the destination. It waits because only the fence lets the source
 *   end.
 * - 8: check the fence, and compare again. It waits because a write can be under way when the fence is set.
 * - 3: check the fence, and then late subscriptions and what is left behind. It waits because the fence must hold after the last
 *   comparison.
 * - 4: store `committing` and `done`, and unlock the subscriptions. It waits because after that, no failure lifts the fence.
 * The inventory and a comparison of the latest messages run beside the steps before the fence. The acknowledgements are sent beside
 * the later ones. With many partitions, reading the subscriptions takes a round trip for each 16 partitions of each topic, and the
 * source's are locked 16 at a time. A switched address needs a second in which no client may come back.
 */
import { groupMember } from '../../src/pulsar/adapter/cluster/index.js';
import { cutOverGroup } from '../../src/supervisor/runtime/index.js';
import { CODECS } from './actors/product.js';
import type { Consumer } from './broker/subscription.js';
import { Loop } from './machine/loop.js';
import { withSimulatedNode } from './machine/replace-node.js';
import { PLAIN, TOPIC } from './plan/plain.js';
import { ROUND_TRIP_MS } from './round-trips.js';
import { World } from './world.js';

const LIMIT_MS = 600_000;
const CLIENT = 'Pulsar-Java-v5.0.1';

export interface Move {
  readonly partitions: number;
  readonly subscriptions: number;
  /** If true, the address of the clients is switched. Otherwise, the consumers are stopped. */
  readonly keepsClients: boolean;
}

/**
 * `statistics` counts the command's requests for those of a whole topic, which cost the most CPU time. `steps` has those of the
 * brokers and of the command. Each line begins with the number of its round trip.
 */
export async function countStop({ partitions, subscriptions, keepsClients }: Move) {
  const steps: string[] = [];
  let [fromMs, toMs]: (number | undefined)[] = [];
  const elapsed = () => ((toMs ?? loop.nowMs) - (fromMs ?? Number.NaN)) / ROUND_TRIP_MS;
  const loop: Loop = new Loop(1, (line) => {
    if (fromMs !== undefined && toMs === undefined)
      steps.push(`${elapsed().toFixed(1)} ${line.replace(/^ *\S+ /, '')}`);
  });
  const world = new World(loop, {
    ...{ ...PLAIN, segments: { a: 1, b: 0 }, features: ['higherIds'] },
    broker: { ...PLAIN.broker, entriesPerLedger: 50_000, workMs: 1 },
    move: { partitions, destination: { partitions } },
  });
  const delay = (process: string) => {
    for (const cluster of world.mix.clusters) world.network.route(process, cluster).delayMs = () => ROUND_TRIP_MS / 2;
  };
  const applications = startApplications(world, partitions, subscriptions);
  const stop = () => {
    fromMs ??= loop.nowMs;
    loop.after(0, applications.stop);
  };
  const onStep = (text: string) => {
    loop.trace(() => `- the cut-over says: ${text}`);
    if (text.startsWith('stop the consumers')) stop();
    if (text.startsWith('start producers and consumers')) toMs ??= loop.nowMs;
  };
  const switchAddress = async (to: string) => {
    if (to === 'closed') {
      stop();
      world.producer('a').lead(TOPIC, undefined, false);
    } else if (to === 'destination') toMs = loop.nowMs;
  };
  const cutOver = async (process: string) => {
    delay(process);
    const member = await groupMember(world.product.endsOf(TOPIC, world.product.connect(process)));
    return cutOverGroup([member], { name: TOPIC, codecs: CODECS, onStep, ...(keepsClients && { switchAddress }) });
  };
  let failure: unknown;
  await withSimulatedNode(world.network, async () => {
    delay('p1');
    world.program('p1').start();
    await loop.run(60_000);
    loop.every(ROUND_TRIP_MS, () => {
      world.producer('a').send(TOPIC, 1, 0);
      applications.acknowledge();
    });
    await loop.run(20_000);
    world.operator.run('cutOver', cutOver, (_, error) => (failure = error), LIMIT_MS);
    await loop.run(LIMIT_MS, () => toMs !== undefined || failure !== undefined);
  });
  if (toMs === undefined) throw new Error(`the cut-over has not ended: ${String(failure)}`);
  const statistics = steps.filter((line) => /cutOver\d+: GET \S+\/partitioned-stats/.test(line)).length;
  return { roundTrips: Math.round(elapsed()), statistics, steps };
}

/** A consumer on each subscription and partition, which acknowledges by position. */
function startApplications(world: World, partitions: number, subscriptions: number) {
  const ignore = () => undefined;
  const all = Array.from({ length: partitions * subscriptions }, (_, i) => {
    const topic = world.broker('a').topic(`persistent://${TOPIC}-partition-${i % partitions}`);
    const subscription = topic?.subscribe(`s${Math.floor(i / partitions)}`, 'earliest');
    if (topic === undefined || typeof subscription !== 'object') throw new Error(`no subscription: ${subscription}`);
    const consumer: Consumer = {
      ...{ clientVersion: CLIENT, address: 'application', permits: 0 },
      ...{ onEntry: ignore, onEndOfTopic: ignore, onClosed: ignore },
    };
    subscription.add(consumer, 'Shared');
    subscription.flowAtMs = world.loop.nowMs;
    return { topic, subscription, consumer };
  });
  return {
    acknowledge() {
      for (const { topic, subscription } of all) {
        const { last } = topic.ledgers;
        if (subscription.consumers.size > 0 && subscription.cursor.markDelete < last)
          subscription.acknowledgeUpTo(last, CLIENT);
      }
    },
    stop() {
      for (const { subscription, consumer } of all.splice(0)) subscription.remove(consumer);
    },
  };
}
