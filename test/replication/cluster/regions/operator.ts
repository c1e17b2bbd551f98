/** The procedures of an operator after a loss. No other event happens meanwhile. */
import type { SendCopiesOptions, SentCopies } from '../../../../src/replication/index.js';
import type { Host } from './host.js';
import { EMPTY } from './site.js';
import type { World } from './world.js';

const ROUNDS = 20;
const NOTHING_SENT = { isComplete: true, copies: 0, topicsWithGaps: 0, withheldTopics: 0, problems: [] };
/** The longest backoff of a link fits into this time. */
const RECOVERY_MS = 120_000;

export async function sendCopies(
  world: World,
  host: Host,
  origin: string,
  options: SendCopiesOptions,
): Promise<readonly SentCopies[]> {
  const peers = host.links.filter(({ peer }) => (options.peer ?? peer.name) === peer.name);
  const noteGivenUp = (): void => {
    const stored = host.site.stored();
    const lacked = world.messages.filter((message) => message.origin === origin && !stored.has(message));
    for (const { peer } of peers) for (const message of lacked) peer.site.givenUp.add(message);
  };
  world.tell(`${host.name} sends the copies of ${origin} with ${JSON.stringify(options)}`);
  if (options.acceptGaps) {
    noteGivenUp();
    world.openGiveUps.add(noteGivenUp);
  }
  try {
    const results = (await host.replication?.sendCopiesOf(origin, options)) ?? [];
    world.tell(`${host.name} has sent the copies of ${origin}: ${JSON.stringify(results)}`);
    for (const { copies } of results) world.count('copies of sendCopiesOf', copies);
    return results;
  } catch (error) {
    // A restore can have taken all that the cluster knew of this origin.
    const isUnknown = String(error).includes('from which this cluster has received');
    if (!isUnknown || [...host.site.had].some((message) => message.origin === origin)) throw error;
    return peers.map(({ peer }) => ({ ...NOTHING_SENT, peer: peer.name }));
  } finally {
    if (world.openGiveUps.delete(noteGivenUp)) noteGivenUp();
  }
}

/** Makes the call on each cluster until nothing moves. If a gap is left, one cluster accepts it, and all begins again. */
export async function completeSurvivors(world: World, origin: string): Promise<void> {
  const senders = world.survivors.filter(({ name }) => name !== origin);
  const pairs = senders.flatMap((host) =>
    world.survivors.filter((peer) => peer !== host).map(({ name: peer }) => ({ host, peer })),
  );
  for (let round = 0; round < ROUNDS; round++) {
    const { lateArrivals } = world;
    const calls = pairs.map(async (pair) => {
      const [result] = await sendCopies(world, pair.host, origin, { peer: pair.peer });
      return { ...pair, ...(result as SentCopies) };
    });
    const results = await world.settle(Promise.all(calls));
    if (results.some(({ copies }) => copies > 0) || world.lateArrivals > lateArrivals) continue;
    if (results.every((result) => result.isComplete || isFinal(world, result.host, origin, result))) return;
    const stopped = results.find(({ topicsWithGaps }) => topicsWithGaps > 0);
    if (stopped === undefined) continue;
    world.count('accepted gaps');
    if (!world.has('retain')) world.complain(`a false gap in sendCopiesOf: ${stopped.problems}`);
    await world.settle(sendCopies(world, stopped.host, origin, { peer: stopped.peer, acceptGaps: true }));
  }
  world.complain(`the procedure has no end: the copies of ${origin} are not complete after ${ROUNDS} rounds`);
}

/** True if no further call can help: a rule or an unknown peer keeps the topic back, or the origin has written past its lost messages. */
function isFinal(
  world: World,
  host: Host,
  origin: string,
  { peer, problems, withheldTopics, topicsWithGaps }: SentCopies,
): boolean {
  if (withheldTopics > 0) return true;
  if (topicsWithGaps > 0 || !problems.some((problem) => problem.includes('cannot return'))) return false;
  const { site } = host.linkTo(peer)?.peer ?? host;
  const isLacking = [...host.site.had].some((message) => message.origin === origin && !site.had.has(message));
  if (!isLacking) world.complain(`a false loss in sendCopiesOf: ${problems}`);
  return true;
}

/** Ends the faults of the network, joins all survivors, and waits for their links. */
export async function repairLinks(world: World): Promise<void> {
  const { survivors } = world;
  for (const host of survivors) {
    for (const link of host.links) {
      link.route.endFaults();
      if (link.state !== 'out' || !survivors.includes(link.peer)) continue;
      link.state = 'in';
      host.addPeer(link);
    }
  }
  const isRunning = (host: Host, { name }: Host): boolean =>
    host.replication?.status().peers.find(({ peer }) => peer === name)?.state === 'connected';
  const areAllRunning = () =>
    survivors.every((host) => survivors.every((peer) => peer === host || isRunning(host, peer)));
  if (!(await world.passUntil(areAllRunning, RECOVERY_MS))) world.complain('a link does not recover');
}

export function removeLost(world: World, host: Host): void {
  for (const link of host.links) {
    if (link.peer.replication !== undefined) continue;
    host.hadTopicAtRemoval &&= host.site.layout !== undefined;
    const { setbacks, had } = host.site;
    const isKnown =
      link.state !== 'out' ||
      link.removedAfterSetbacks === setbacks ||
      had.values().some(({ origin }) => origin === link.peer.name);
    link.removedAfterSetbacks = isKnown || setbacks === 0 ? setbacks : undefined;
    link.state = 'out';
    link.hasEverExcluded = true;
    world.tell(`${host.name} removes ${link.peer.name}`);
    world.mayFail(host.replication?.removePeer(link.peer.name));
  }
}

/** Starts a cluster with an empty store. The peers that have removed it add it again. */
export function rebuild(world: World, host: Host): void {
  const { site } = host;
  world.tell(`${host.name} is rebuilt`);
  world.count('rebuilt clusters');
  site.goBackTo(EMPTY);
  if (world.dice.oneIn(2)) site.createTopic();
  host.start();
  for (const survivor of world.survivors) {
    const link = survivor.linkTo(host.name);
    if (link?.state !== 'out') continue;
    link.state = 'in';
    survivor.addPeer(link);
  }
}
