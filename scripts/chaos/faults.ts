/** Carries out the faults of a schedule. */
import { setTimeout as sleep } from 'node:timers/promises';

import { backUp, restore } from './backups.js';
import { admin, NAMESPACE, type Segment, segmentsOf, TOPIC } from './clusters.js';
import type { Fleet } from './fleet.js';
import type { LinkFault, Way } from './link.js';
import { POLICIES } from './policies.js';
import { type Fault, KINDS, type Kind, otherClusters, pick, targetOf } from './schedule.js';
import type { World } from './world.js';

/** A topic gets no more active segments than this, because each one costs CPU on all clusters. */
const MAX_SEGMENTS = 6;
const WAYS: readonly (readonly Way[])[] = [['out'], ['back'], ['out', 'back']];

/** The result of a fault. Times are milliseconds since the epoch. */
export interface Outcome {
  readonly fault: Fault;
  readonly startMs: number;
  readonly endMs: number;
  /** False if a broker or a command has refused, usually because of another fault. */
  readonly isDone: boolean;
  readonly text: string;
}

/** Causes a fault, waits for `lasting`, and removes the fault. Returns a description, or rejects if it was refused. */
export type Action<Place = World> = (world: Place, fault: Fault, lasting: () => Promise<void>) => Promise<string>;

/** The faults that do not depend on the topic. */
export const FLEET_ACTIONS = {
  async killProcess(world, { cluster }, lasting) {
    await world.process(cluster).end('SIGKILL');
    await lasting();
    world.process(cluster).start(world.programs.current);
    return `beside ${cluster}`;
  },
  async hangProcess(world, { cluster }, lasting) {
    world.process(cluster).signal('SIGSTOP');
    await lasting();
    world.process(cluster).signal('SIGCONT');
    return `beside ${cluster}`;
  },
  async killBroker(world, { cluster, choice }, lasting) {
    const broker = pick(world.cluster(cluster).brokers, choice);
    await broker.kill();
    await lasting();
    await broker.restart();
    return `of ${cluster}`;
  },
  async hangBroker(world, { cluster, choice }, lasting) {
    const broker = pick(world.cluster(cluster).brokers, choice);
    broker.pause();
    await lasting();
    broker.resume();
    return `of ${cluster}`;
  },
  cutLink: onLink(() => ({ type: 'cut' })),
  swallowBytes: onLink((ways) => ({ type: 'swallow', ways })),
  holdBytes: onLink((ways) => ({ type: 'hold', ways })),
  async unload(world, { cluster, choice }) {
    const namespace = pick([NAMESPACE, NAMESPACE, 'public/isthmus'], choice);
    await admin(world.cluster(cluster), 'PUT', `namespaces/${namespace}/unload`);
    return `${namespace} on ${cluster}`;
  },
} satisfies Partial<Record<Kind, Action<Fleet>>>;

export const ACTIONS: Record<Kind, Action> = {
  ...FLEET_ACTIONS,
  async previousRelease(world, { cluster }, lasting) {
    const { previous, current } = world.programs;
    if (previous === undefined) throw new Error('the previous release is not installed');
    const process = world.process(cluster);
    await process.end('SIGTERM');
    process.start(previous);
    await lasting();
    await process.end('SIGTERM');
    process.start(current);
    return `beside ${cluster}`;
  },
  /** The applications of the cluster stop for the backup and for the restore, so that it is known which messages it forgets. */
  async restore(world, { cluster }, lasting) {
    const broker = pick(world.cluster(cluster).brokers, 0);
    await world.closeClients(cluster);
    await backUp(broker);
    const backupMs = Date.now();
    await world.openClients(cluster);
    await lasting();
    await world.closeClients(cluster);
    await restore(broker);
    world.history.restored({ cluster, backupMs, restoredMs: Date.now() });
    await world.openClients(cluster);
    return `${cluster}, from a backup that was ${Math.round((Date.now() - backupMs) / 1_000)} s old`;
  },
  async split(world, { cluster, choice }) {
    const active = await activeSegments(world, cluster);
    if (active.length >= MAX_SEGMENTS) throw new Error(`${cluster} has ${active.length} segments already`);
    const { segmentId } = pick(active, choice);
    await admin(world.cluster(cluster), 'POST', `scalable/${TOPIC}/split/${segmentId}`);
    return `segment ${segmentId} of ${cluster}`;
  },
  async rebucket(world, { cluster, choice }) {
    const { segmentId, entryBucketSplits = [] } = pick(await activeSegments(world, cluster), choice);
    const buckets = entryBucketSplits.length < 3 ? 2 * (entryBucketSplits.length + 1) : 1;
    await admin(world.cluster(cluster), 'POST', `scalable/${TOPIC}/rebucket/${segmentId}?bucketCount=${buckets}`);
    return `segment ${segmentId} of ${cluster} to ${buckets} buckets`;
  },
  /** Merges two halves, with `isthmus merge` on all clusters or with the admin REST API on one. */
  async merge(world, { cluster, other, choice }) {
    const active = await activeSegments(world, cluster);
    const pairs = active.flatMap((left, i) => {
      const right = active[i + 1];
      return right !== undefined && areHalves(left, right) ? [[`${left.segmentId}`, `${right.segmentId}`]] : [];
    });
    const ids = pick(pairs, choice);
    if (other === otherClusters(cluster)[0]) return world.command('merge', TOPIC, ...ids, '--cluster', cluster);
    await admin(world.cluster(cluster), 'POST', `scalable/${TOPIC}/merge/${ids.join('/')}`);
    return `segments ${ids.join(' and ')} of ${cluster}`;
  },
  async policy(world, { cluster, choice }, lasting) {
    const { name, set, lift } = pick(POLICIES, choice);
    const ask = ([method, path, body]: typeof set) =>
      admin(world.cluster(cluster), method, `namespaces/${NAMESPACE}/${path}`, body);
    try {
      await ask(set);
      await lasting();
      return `${name} on ${cluster}`;
    } catch (error) {
      // A broker that has hung may still carry out the request, at the same time as the next one.
      await world.retry(() => ask(lift));
      await sleep(5_000);
      throw error;
    } finally {
      await world.retry(() => ask(lift));
    }
  },
  async pause(world, { cluster, other }, lasting) {
    const direction = [TOPIC, '--cluster', cluster, '--to', other];
    try {
      const text = await world.command('pause', ...direction);
      await lasting();
      return text;
    } finally {
      // A command that has failed may have paused the direction all the same.
      await world.retry(() => world.command('resume', ...direction));
    }
  },
  reset: (world, { cluster, other }) => world.command('reset', TOPIC, '--cluster', cluster, '--to', other),
  /** If the command fails, the consumer continues on the cluster where it was. */
  async switch(world, { choice }) {
    const from = world.movingOn;
    const to = pick(otherClusters(from), choice);
    await world.within(world.clients.call('stopConsuming', from, 'moving'), 'the consumer has not stopped');
    try {
      const text = await world.command('switch', TOPIC, 'moving', '--from', from, '--to', to);
      world.movingOn = to;
      return text;
    } finally {
      await world.clients.call('consume', world.movingOn, 'moving');
    }
  },
};

/**
 * Resolves when all faults have ended. A switch of the consumer may still run then, because it waits for the recovery. A fault
 * waits for the one before it on the same target, and is left out if the time for faults has passed by then.
 */
export async function carryOut<Place>(
  world: Place,
  actions: Partial<Record<Kind, Action<Place>>>,
  schedule: readonly Fault[],
  durationMs: number,
  onOutcome: (outcome: Outcome) => void,
): Promise<{ readonly switched: Promise<void> }> {
  const beginMs = Date.now();
  const queues = new Map<string, Promise<void>>();
  const run = async (fault: Fault) => {
    await sleep(Math.max(0, beginMs + fault.atMs - Date.now()));
    const startMs = Date.now();
    const leftMs = () => beginMs + durationMs - Date.now();
    const lasting = () => sleep(Math.max(0, Math.min(fault.forMs, leftMs())));
    const action = actions[fault.kind];
    const result = await (leftMs() < 0 || action === undefined
      ? Promise.reject(new Error(action ? 'its target was busy until the end' : 'this run has no such fault'))
      : action(world, fault, lasting)
    ).then(
      (text) => ({ isDone: true, text }),
      (error) => ({ isDone: false, text: String(error).replaceAll('\n', ' ') }),
    );
    onOutcome({ fault, startMs, endMs: Date.now(), ...result });
  };
  for (const fault of schedule) {
    const before = queues.get(targetOf(fault)) ?? Promise.resolve();
    queues.set(
      targetOf(fault),
      before.then(() => run(fault)),
    );
  }
  const switched = queues.get(KINDS.switch.occupies) ?? Promise.resolve();
  await Promise.all([sleep(durationMs), ...[...queues.values()].filter((queue) => queue !== switched)]);
  return { switched };
}

function onLink(faultOf: (ways: readonly Way[]) => LinkFault): Action<Fleet> {
  return async (world, { cluster, other, choice }, lasting) => {
    const link = world.process(cluster).linkTo(other);
    const fault = faultOf(pick(WAYS, choice));
    link.fail(fault);
    await lasting();
    link.heal();
    return `from the process beside ${cluster} to ${other}${fault.type === 'cut' ? '' : `, ${fault.ways.join(' and ')}`}`;
  };
}

async function activeSegments(world: World, cluster: string): Promise<Segment[]> {
  return (await segmentsOf(world.cluster(cluster))).filter(({ state }) => state === 'ACTIVE');
}

/** True if a split in the middle gives these two ranges. Other merges would make layouts that can never become equal. */
function areHalves({ hashRange: left }: Segment, { hashRange: right }: Segment): boolean {
  const width = left.end - left.start + 1;
  return right.end - right.start + 1 === width && left.start % (2 * width) === 0;
}
