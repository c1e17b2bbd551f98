/**
 * Counts the round trips in a row that an application waits for. Both clusters are one round trip away, each packet takes the same
 * time, and brokers answer at once. So the count is the waiting time divided by that of a round trip, and includes fixed pauses.
 *
 * All situations have the steps of a waking, with these round trips:
 * - 1: read the statistics of the source. Beside it: the cursors, the layouts, the identity of both topics.
 * - 1: register the subscription. It waits because afterwards, nothing shows that it was missing. Beside it: look up the brokers,
 *   and connect.
 * - 1: lock the segment. It waits because the consumer would create a missing subscription without a check.
 * - 2: read the sessions, and store a higher one. It waits because only the owner may do that, and the cursor counts only after
 *   earlier owners are fenced. Beside it: open the reader at the last known cursor, and ask where it stands.
 * - 1: compare the cursor with the source-side cursor and the subscription. It waits because a restored source needs another
 *   cursor. Beside it: get the entry, which is used only if the cursor is the expected one.
 * - 1: create the pin on the segments. It waits because a direction without an entry has none. Beside it: the statistics of the
 *   destination.
 * - 1: open the producer. It waits because it could create a deleted topic, which the pin's consumer cannot. Beside it: register
 *   the pin on the topic.
 * - 2: check the last copy. It waits because only a restore after the producer has opened closes it. Beside it: ask for the end of
 *   the source, if a search follows.
 * - 1: store a barrier. It waits because it could take the position of a lost copy, and the pin must keep it.
 * - 1: store a cursor with its position. It waits because a successor searches from there.
 * - 1: send the copy. It waits because a successor must be able to find it.
 * The other situations add these steps:
 * - A process needs 5 round trips to connect and to check the clusters, and 3 to read their state topics. Meanwhile it reads the
 *   policies and checks the topic. It connects to a state topic only after the checks, because exchanged URLs would lead it to that
 *   of another cluster. A first start also creates the state topics.
 * - After a crash, the process searches the destination for copies.
 * - A takeover begins when the stopping process has deleted its pin, so that it does not delete the one of its successor.
 *   Before that, 3 round trips confirm the entry that it has left unacknowledged, and store that.
 * - After a split, 9 round trips show that the parent has ended and that both clusters still have its entries, and store that. Only
 *   then may a child send, which keeps each key in order. The child then needs up to 5 to rule out that its first ledger was
 *   deleted. Pulsar also halves the buckets at a split, and isthmus restores their number, which replaces the new segments once
 *   more. Pulsar has no request that does both. A busy producer writes into both generations, which are then replicated one after
 *   the other.
 */
import { Loop } from './machine/loop.js';
import { withSimulatedNode } from './machine/replace-node.js';
import type { Mix } from './plan/mix.js';
import { at, PLAIN, TOPIC } from './plan/plain.js';
import { World } from './world.js';

export const ROUND_TRIP_MS = 160;
const LIMIT_MS = 120_000;

interface Situation {
  readonly mix?: Partial<Mix>;
  /** Returns at the moment from which the application waits for the copy of a new message. */
  begin(world: World): Promise<void>;
}

const send = (world: World) => world.producer('a').sendToEachSegment(TOPIC);

/** Starts the processes one after the other, and lets them replicate a message. */
async function warmUp(world: World): Promise<void> {
  for (const program of world.programs) {
    program.start();
    await world.loop.run(20_000);
  }
  send(world);
  await world.loop.run(20_000);
}

function restart(how: 'stopped' | 'killed'): Situation {
  return {
    async begin(world) {
      await warmUp(world);
      world.program('p1').restart(how, Number.POSITIVE_INFINITY);
      await world.loop.run(40_000);
      world.program('p1').start();
    },
  };
}

export const SITUATIONS = {
  'a first start': { begin: async (world) => world.program('p1').start() },
  'a restart': restart('stopped'),
  'a restart after a crash': restart('killed'),
  'a takeover': {
    mix: { processes: ['p1', 'p2'] },
    async begin(world) {
      await warmUp(world);
      const isLocked = () =>
        world.broker('a').controller.segmentsOf(TOPIC)[0]?.subscriptions.get('isthmus.b')?.consumers.size;
      world.program('p1').restart('stopped', Number.POSITIVE_INFINITY);
      await world.loop.run(LIMIT_MS, () => !isLocked());
    },
  },
  'a split': {
    async begin(world) {
      await warmUp(world);
      world.happen(at(0, 'split', 'a'));
      await world.loop.run(LIMIT_MS, () => world.broker('a').disk.scalables.get(TOPIC)?.segments.size === 3);
    },
  },
  'a waking': {
    mix: { sleepAfterMs: 5_000 },
    async begin(world) {
      await warmUp(world);
      await world.loop.run(20_000);
    },
  },
} satisfies Record<string, Situation>;

const isAboutTopic = (line: string) => line.includes(' /admin/') && line.includes(TOPIC);

/** Returns the requests to the admin interfaces with which a topic without messages starts in both directions, and falls asleep. */
export async function requestsOfIdleTopic(): Promise<readonly string[]> {
  const steps: string[] = [];
  const directions = [
    ['a', 'b'],
    ['b', 'a'],
  ] as const;
  const mix = { directions, selectsByPattern: true, sleepAfterMs: 60_000 };
  const world = distantWorld(new Loop(1, (line) => steps.push(line)), mix);
  await withSimulatedNode(world.network, async () => {
    world.program('p1').start();
    await world.loop.run(20_000);
  });
  return steps.filter(isAboutTopic);
}

function distantWorld(loop: Loop, mix: Partial<Mix> | undefined): World {
  const broker = { ...PLAIN.broker, entriesPerLedger: 50_000, workMs: 1 };
  const world = new World(loop, { ...PLAIN, convergeLayouts: true, broker, ...mix });
  for (const process of world.mix.processes) {
    for (const cluster of world.mix.clusters) world.network.route(process, cluster).delayMs = () => ROUND_TRIP_MS / 2;
  }
  return world;
}

export interface Count {
  readonly roundTrips: number;
  /** The requests to the admin interfaces that name the topic. */
  readonly adminRequests: number;
  /** The steps of the brokers meanwhile. Each line begins with the number of its round trip. */
  readonly steps: readonly string[];
}

export async function countRoundTrips({ mix, begin }: Situation): Promise<Count> {
  let steps: string[] = [];
  let fromMs = 0;
  const elapsed = () => (loop.nowMs - fromMs) / ROUND_TRIP_MS;
  const loop: Loop = new Loop(1, (line) => steps.push(`${elapsed().toFixed(1)} ${line.replace(/^ *\S+ /, '')}`));
  const world = distantWorld(loop, mix);
  const copies = () => world.broker('b').disk.history.flatMap(({ entry }) => entry.payloads).length;
  await withSimulatedNode(world.network, async () => {
    await begin(world);
    const before = copies();
    [fromMs, steps] = [loop.nowMs, []];
    send(world);
    await loop.run(LIMIT_MS, () => copies() > before);
  });
  const adminRequests = steps.filter(isAboutTopic).length;
  return { roundTrips: Math.round(elapsed()), adminRequests, steps };
}
