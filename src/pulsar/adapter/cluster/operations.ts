/** Verify, reset and end on Pulsar. They reach the running processes through the state topics, so they work from any machine. */

import { IsthmusError, messageOf } from '../../../modules/errors.js';
import { pollUntil, sharedAbortController, systemClock } from '../../../platform/index.js';
import { moveOf, type Selection } from '../../../supervisor/core/selection/index.js';
import type {
  DirectionOperations,
  NamedDirection,
  Operations,
  StoredDirection,
} from '../../../supervisor/ports/private/index.js';
import { checkClusters } from '../check/index.js';
import type { PulsarConnection } from '../connection/index.js';
import { auditPorts, repairPorts } from '../connection/index.js';
import { PulsarScaling } from '../layout/index.js';
import { movePorts } from '../move/index.js';
import type { StateTopic, StoreName } from '../state/index.js';
import { directionNames, required } from '../topic/index.js';
import { directionsTo, type InventoryCluster, moveSubscriptions } from './inventory.js';
import { withRepairLock } from './repair-lock.js';
import { DirectionRecords } from './stored-direction.js';

export type OperatedCluster = InventoryCluster & Pick<PulsarConnection, 'client' | 'brokerName'>;
type Clusters = ReadonlyMap<string, OperatedCluster>;

/** The longest time for which a reset may stop replication, in milliseconds. */
export const HALT_MS = 60_000;
/** A reset gives up if processes keep starting while it runs. */
const MAX_REPEATS = 3;
/** The time for all processes to stop replicating a direction. It exceeds the 15 seconds needed to detect a killed process. */
const LEAVE = { timeoutMs: 20_000, intervalMs: 500 };
/** Never aborts: an operation that changes a cluster runs to its end. */
const { signal } = sharedAbortController();

export function pulsarOperations(clusters: Clusters, prefix: string): DirectionOperations {
  const directionsOf = async (topic: string) =>
    (await Promise.all(Array.from(clusters.values(), directionsTo))).flat().filter((one) => one.topic === topic);
  return {
    clusters: [...clusters.keys()],
    canRead: async (_, from) => clusters.has(from),
    directionsOf,
    async directionsToLost(topic, to, selection) {
      const found: NamedDirection[] = [];
      const unknown: string[] = [];
      for (const { name: from, admin } of clusters.values()) {
        const direction = { topic, from, to };
        const listed = await admin.subscriptions(`topic://${topic}`);
        const { subscription } = directionNames(prefix, direction);
        if (listed.type !== 'notFound' && required(listed, `the subscriptions of ${topic}`).has(subscription))
          found.push(direction);
        const names = await moveSubscriptions(admin, topic, prefix);
        const moves = movesTo(direction, selection);
        found.push(...moves.filter((move) => names.includes(directionNames(prefix, move).subscription)));
        unknown.push(...names);
      }
      if (found.length > 0 || unknown.length === 0) return found;
      const known = [...(await directionsOf(topic)), ...[configuredMove(selection, topic) ?? []].flat()];
      const name = unknown.find((one) => !known.some((move) => directionNames(prefix, move).subscription === one));
      if (name === undefined) return [];
      const remedy = `If it went to ${to}, put it back under moves for this call, because only its settings name that subscription`;
      throw new IsthmusError('invalidOperation', `the subscription ${name} belongs to an unknown move. ${remedy}`);
    },
    direction: (direction) => storedDirection(clusters, prefix, direction),
    async allowAutomaticMerges(topic, name) {
      const scaling = await PulsarScaling.open(clusterOf(clusters, name), topic);
      return scaling.release().catch((error: unknown) => {
        throw new Error(`${name} does not merge segments by itself yet: ${messageOf(error)}`);
      });
    },
  };
}

function configuredMove({ moves }: Selection, topic: string): NamedDirection | undefined {
  return moves && moveOf(moves, topic);
}

/** The records of a move are lost with its destination. So its name is taken from the settings, or is that of the source. */
function movesTo(direction: NamedDirection, selection: Selection): readonly NamedDirection[] {
  const { topic, from, to } = direction;
  const move = configuredMove(selection, topic);
  const names = new Set([topic, move?.from === from && move.to === to ? move.as : topic]);
  return Array.from(names, (as) => ({ ...direction, as }));
}

function clusterOf(clusters: Clusters, name: string): OperatedCluster {
  const cluster = clusters.get(name);
  if (cluster === undefined) throw new IsthmusError('invalidArgument', `there is no cluster ${name}`);
  return cluster;
}

/** Longer than the time that a topic gets to wake. */
const SELECTS_MS = 12_000;

function storedDirection(clusters: Clusters, subscriptionPrefix: string, direction: NamedDirection): StoredDirection {
  const { topic, from, to, as } = direction;
  const records = new DirectionRecords({ topic, from, to, as, subscriptionPrefix, clusters });
  const { store } = directionNames(subscriptionPrefix, direction);
  const state = () => clusterOf(clusters, to).state;
  // A process halts its own replicator directly.
  const ask = (action: 'halt' | 'release') => askMembers(state(), store, { action, topic, from }, state().process);
  return {
    backlog: () => records.backlog(),
    isRunning: async () =>
      (await membersOf(state(), store, as === undefined)).length > 0 && !(await state().paused(store)).has(undefined),
    async compare(compare) {
      const [source, destination] = [clusterOf(clusters, from), clusterOf(clusters, to)];
      if (as !== undefined) {
        const ends = { move: { topic, from, to, as }, from: source, to: destination, subscriptionPrefix };
        const { compared, repair } = await movePorts(ends);
        return compare(compared, withRepairLock(repair, destination, store));
      }
      const access = { topic, name: `${subscriptionPrefix}.verify` };
      const repair = withRepairLock(repairPorts(source, destination, access), destination, store);
      return compare(await auditPorts(source, destination, access), repair);
    },
    withCursors: (work) => work(state().cursors(store)),
    async whileHalted(work) {
      const halt = async () => {
        const resumesAtMs = systemClock.now() + HALT_MS;
        const answers = (await ask('halt')) as readonly ({ readonly wasRunning?: boolean } | undefined)[];
        return { resumesAtMs, hasFoundOne: answers.some((answer) => answer?.wasRunning) };
      };
      try {
        let { resumesAtMs } = await halt();
        const result = await work();
        // A process that has started meanwhile was not halted, and may have stored a cursor. So the work is repeated without it.
        for (let repeats = 0; systemClock.now() <= resumesAtMs && repeats < MAX_REPEATS; repeats++) {
          const again = await halt();
          if (!again.hasFoundOne) return result;
          resumesAtMs = again.resumesAtMs;
          await work();
        }
        throw new Error('replication resumed before the reset was complete. Run it again');
      } finally {
        // If this request fails, the processes resume by themselves after a minute.
        await ask('release').catch(() => undefined);
      }
    },
    reset: (start) => records.reset(start),
    async untilLeft() {
      const processes = async () => {
        if (clusters.has(to)) {
          const awake = await state().membersOf(store);
          return (awake.length > 0 || as !== undefined ? awake : await sleepersOf(state(), direction)).join(', ');
        }
        // The list of processes is lost with the destination, and a move may still be in their settings.
        return as !== undefined && (await records.hasConsumers()) ? 'a process' : '';
      };
      if (await pollUntil(systemClock, async () => (await processes()) === '', { ...LEAVE, signal })) return;
      throw new Error(
        `${await processes()} still replicates it from ${from} to ${to}. Remove it from that configuration first`,
      );
    },
    remove: (only) => records.remove(only),
  };
}

/** Returns the other processes that select a direction while it sleeps. Only the program answers this, so a host of the library is left out. */
async function sleepersOf(state: StateTopic, { topic, from }: NamedDirection): Promise<readonly string[]> {
  const others = state.dividers().filter((process) => process !== state.process);
  const answers = others.map(async (process) => {
    const late = AbortSignal.timeout(SELECTS_MS);
    const answer = await state.ask({ selects: { process, topic, from } }, late).catch((error: unknown) => {
      if (!late.aborted) throw error;
    });
    return (answer as { readonly isSelected?: boolean } | undefined)?.isSelected ? process : [];
  });
  return (await Promise.all(answers)).flat();
}

/** If the topic `maySleep`, each process that divides topics can wake it at any time. */
async function membersOf(state: StateTopic, store: StoreName, maySleep: boolean): Promise<readonly string[]> {
  return [...new Set([...(await state.membersOf(store)), ...(maySleep ? state.dividers() : [])])];
}

/** Sends a request about a direction to each process that replicates it, but for the one `except`, and returns the answers. */
export async function askMembers(
  state: StateTopic,
  store: StoreName,
  request: object,
  except?: string,
): Promise<readonly unknown[]> {
  const processes = (await membersOf(state, store, true)).filter((process) => process !== except);
  const answers = processes.map(async (process) => {
    try {
      return [await state.ask({ direction: { ...request, process } }, signal)];
    } catch (error) {
      if ((await membersOf(state, store, true)).includes(process)) throw error;
      // The process has ended before it answered, so continue without its answer.
      return [];
    }
  });
  return (await Promise.all(answers)).flat();
}

export function allOperations(clusters: ReadonlyMap<string, PulsarConnection>, subscriptionPrefix: string): Operations {
  return {
    ...pulsarOperations(clusters, subscriptionPrefix),
    check: (selection) => checkClusters(selection, clusters),
  };
}
