/** The ports with which a move is compared and cut over. They work from any process that reaches both clusters. */

import { IsthmusError } from '../../../modules/errors.js';
import { PARTITION_HASHES } from '../../../modules/ring/index.js';
import { allEnded, detached, pollUntil, sharedAbortController, systemClock } from '../../../platform/index.js';
import { isFault } from '../../../supervisor/core/health/index.js';
import type { Move, Moves, Selection } from '../../../supervisor/core/selection/index.js';
import type { AuditPorts, CutoverPorts, CutoverRecord, RepairPorts } from '../../../supervisor/ports/index.js';
import { type AdminResult, isClassic, type PulsarAdmin } from '../admin/index.js';
import { type AuditedCluster, auditedTopic, repairPorts } from '../connection/index.js';
import { ClassicPositions, pulsarSubscriptions, ScalablePositions } from '../subscriptions/index.js';
import { directionNames, keeperOf, labelOf, required, topicRequests } from '../topic/index.js';
import { CompactedView } from './compacted.js';
import { stallFindings } from './destination-stalls.js';
import { detach } from './detach.js';
import {
  exclusiveProducers,
  type Fenced,
  hasWaiters,
  producersOf,
  whyUnfenceable,
  whyUnfenced,
} from './fence-checks.js';
import { applicationSubscriptions, unusedSinceLoad } from './fence-consumers.js';
import { keepsPartitions, MoveInventory, withInventory } from './inventory/index.js';
import { type Begun, isSameTopic, MoveRecords } from './record.js';
import { producerRights, setProducing } from './rights.js';
import { findTopic, partitionsOf } from './topics.js';

/** How long an undo waits for the running process to lift the fence, in milliseconds. */
const LIFT_MS = 30_000;
/** The leader drops the waiters of the fence at a check, which comes every 5 s. */
const SETTLE_MS = 12_000;

type Direction = Pick<Move, 'topic' | 'from' | 'to' | 'as' | 'accept' | 'copyAttributes'>;

/** The two ends of a move that has begun. */
export interface MoveEnds {
  readonly move: Direction;
  /** Returns all configured moves. */
  readonly moves?: (() => Moves) | undefined;
  /** Returns the settings that say whether the destination is replicated. */
  readonly selection?: (() => Selection) | undefined;
  readonly from: AuditedCluster;
  readonly to: AuditedCluster;
  /** The clusters in which the standbys of the destination are looked for. */
  readonly clusters?: ReadonlyMap<string, AuditedCluster> | undefined;
  readonly subscriptionPrefix: string;
  /** True if `stopKeeping` is certain to follow the stage `done`. The applications then need not wait until the keeper is deleted. */
  readonly stopsKeepingLater?: boolean;
}

/** Reads the record of a move, and returns its ports. Rejects if it has not begun, or if one of its topics is another one now. */
export async function movePorts(
  ends: MoveEnds,
): Promise<{ compared: AuditPorts; repair: RepairPorts; cutover: CutoverPorts }> {
  const { from, to, subscriptionPrefix } = ends;
  const begun = await checkedBegun(ends);
  const options = {
    topic: begun.source.topic,
    destination: begun.destination.topic,
    name: verifierName(subscriptionPrefix),
  };
  return {
    compared: comparedPorts(ends, begun),
    repair: repairPorts(from, to, options),
    cutover: cutoverPorts(ends, begun),
  };
}

export async function begunOf({ move, to, subscriptionPrefix }: MoveEnds): Promise<Begun> {
  const begun = await new MoveRecords(to.state, directionNames(subscriptionPrefix, move).store).begun();
  if (begun === undefined) throw new IsthmusError('invalidOperation', 'the move has not begun');
  return begun;
}

export async function checkedBegun(ends: MoveEnds): Promise<Begun> {
  const { move, from, to } = ends;
  const begun = await begunOf(ends);
  for (const [{ admin }, cluster, mark] of [
    [from, move.from, begun.source],
    [to, move.to, begun.destination],
  ] as const) {
    const found = await findTopic(admin, mark.topic);
    if (found === undefined || !isSameTopic(mark, found) || partitionsOf(found) !== mark.partitions) {
      throw new IsthmusError(
        'invalidOperation',
        `on ${cluster}, ${mark.topic} was deleted or has more partitions since the move began`,
      );
    }
  }
  return begun;
}

function verifierName(subscriptionPrefix: string): string {
  return `${subscriptionPrefix}.verify`;
}

function comparedPorts({ move, from, to, subscriptionPrefix }: MoveEnds, begun: Begun): AuditPorts {
  const { origin, store } = directionNames(subscriptionPrefix, move);
  const name = verifierName(subscriptionPrefix);
  return {
    source: { ...auditedTopic(from, { topic: begun.source.topic, name }), cluster: origin },
    destination: { ...auditedTopic(to, { topic: begun.destination.topic, name }), cluster: labelOf(move.to, move.as) },
    cursors: to.state.cursors(store),
    store: to.state.audit(store),
    verifyStore: to.state.progress(store, 'verified'),
    move: {
      hash: PARTITION_HASHES.find((hash) => hash === begun.partitioner),
      usesMovedPosition: begun.usesMovedPosition,
    },
  };
}

export function cutoverPorts(ends: MoveEnds, begun: Begun): CutoverPorts {
  const inventory = new MoveInventory(ends);
  const ports = withInventory(messagePorts(ends, begun), inventory, begun);
  const positionsOn = (cluster: AuditedCluster, side: 'source' | 'destination') => {
    const options = { ...clientsOf(cluster), cluster: ports[side].cluster, topic: begun[side].topic };
    if (isClassic(options.topic)) return new ClassicPositions(options);
    return new ScalablePositions({ ...options, readerName: verifierName(ends.subscriptionPrefix) });
  };
  return {
    ...ports,
    positions: {
      source: positionsOn(ends.from, 'source'),
      destination: positionsOn(ends.to, 'destination'),
      create: (names, onCreated) => inventory.createSubscriptions(begun, names, onCreated),
    },
  };
}

function messagePorts(ends: MoveEnds, begun: Begun): Omit<CutoverPorts, 'createSubscription'> {
  const { move, from, to, subscriptionPrefix } = ends;
  const [source, destination] = [begun.source.topic, begun.destination.topic];
  const { origin, store } = directionNames(subscriptionPrefix, move);
  const records = new MoveRecords(to.state, store);
  const fenced = { cluster: from, topic: source, subscriptionPrefix };
  const ofApplications = () => applicationSubscriptions(from.admin, source, subscriptionPrefix);
  const staysPartial = keepsPartitions(begun.source.partitions, begun.destination.partitions);
  return {
    source: pulsarSubscriptions({
      ...clientsOf(from),
      cluster: origin,
      topic: source,
      subscriptionPrefix,
      staysPartial,
    }),
    destination: {
      ...pulsarSubscriptions({
        ...clientsOf(to),
        cluster: labelOf(move.to, move.as),
        topic: destination,
        subscriptionPrefix,
        staysPartial,
      }),
      cursorsFrom: () => to.state.cursors(store).load(),
      pausedFrom: () => to.state.paused(store),
    },
    compared: comparedPorts(ends, begun),
    preparation: to.state.progress(store, 'prepared'),
    subscriptions: async () =>
      Array.from(await ofApplications(), ([name, { consumers, backlogs }]) => ({
        name,
        consumers,
        backlog: [...backlogs.values()].reduce((sum, backlog) => sum + backlog, 0),
      })).sort((a, b) => a.name.localeCompare(b.name)),
    unusedSinceLoad: () => unusedSinceLoad(from.admin, source),
    stopKeeping: () => topicRequests(to.admin, destination).deleteSubscription(keeperOf(subscriptionPrefix, move), []),
    detach: () => detach(ends, destination),
    load: () => records.cutover(),
    enter: (record) => enter(ends, begun, records, detached(record)),
    warnings: () => warningsOf(fenced, records),
    whyUnready: () => whyUnready(ends, begun),
    async whyNotTerminate(signal) {
      const watched = { move, to, clusterNamed: (name: string) => ends.clusters?.get(name) };
      const stall = isClassic(destination) ? (await stallFindings(watched, signal)).find(isFault) : undefined;
      return stall && `${stall.what}. Remedy: ${stall.remedy}`;
    },
    whyUnfenceable: () => whyUnfenceable(fenced),
    whyUnfenced: () => whyUnfenced(fenced),
  };
}

function viewOf({ move, from, to, subscriptionPrefix }: MoveEnds, { source, destination }: Begun): CompactedView {
  const names = directionNames(subscriptionPrefix, move);
  return new CompactedView({ cluster: from, topic: source.topic }, { cluster: to, topic: destination.topic }, names);
}

async function whyUnready(ends: MoveEnds, begun: Begun): Promise<string | undefined> {
  const { from, to, subscriptionPrefix } = ends;
  const [here, there, uncopied] = await Promise.all([
    applicationSubscriptions(from.admin, begun.source.topic, subscriptionPrefix),
    applicationSubscriptions(to.admin, begun.destination.topic, subscriptionPrefix),
    viewOf(ends, begun).whyUncopied(),
  ]);
  const [used] = [...there].find(([name, { consumers }]) => consumers > 0 && here.has(name)) ?? [];
  return used === undefined
    ? uncopied
    : `consumers use ${used} on the destination before the cut-over. Stop them first`;
}

async function warningsOf(source: Fenced, records: MoveRecords): Promise<readonly string[]> {
  const { cluster, topic, subscriptionPrefix } = source;
  const warnings: string[] = [];
  if (isClassic(topic) && (await producerRights(cluster.admin, topic)) === undefined) {
    warnings.push(
      'the credentials may not read the permissions on the source, so none is taken. Producers are stopped only while the move runs',
    );
  }
  for (const name of await exclusiveProducers(source)) {
    warnings.push(`the fence ends the exclusive producer ${name} for good. After an undo, it has to be restarted`);
  }
  if (((await records.cutover())?.stage ?? 'fencing') === 'fencing') return warnings;
  for (const [name, { consumers }] of await applicationSubscriptions(cluster.admin, topic, subscriptionPrefix)) {
    if (consumers > 0)
      warnings.push(`consumers still use ${name} on the source. Give them the address of the destination`);
  }
  return warnings;
}

function clientsOf({ client, admin, state }: AuditedCluster) {
  return { client, admin, state };
}

/** The record is stored before rights are revoked, and removed after they are restored. So a repeated call completes this one. */
async function enter(
  ends: MoveEnds,
  begun: Begun,
  records: MoveRecords,
  record: CutoverRecord | undefined,
): Promise<void> {
  const { move, from, to, subscriptionPrefix, stopsKeepingLater } = ends;
  const keeper = keeperOf(subscriptionPrefix, move);
  const requests = topicRequests(to.admin, begun.destination.topic);
  const { topic } = begun.source;
  const [stored, found = []] = await Promise.all([records.cutover(), record && producerRights(from.admin, topic)]);
  const taken = stored?.rights ?? [];
  const fenced = { cluster: from, topic, subscriptionPrefix };
  if (record === undefined) {
    if (stored !== undefined && stored.stage !== 'fencing') await requests.ensureSubscription(keeper);
    await setProducing(from.admin, taken, true);
    await records.setCutover(undefined);
    return untilLifted(fenced);
  }
  const [endedProducers] = await Promise.all([
    stored?.endedProducers ?? exclusiveProducers(fenced),
    stored === undefined && viewOf(ends, begun).finish(),
  ]);
  const rights = [
    ...taken.filter((old) => !found.some(({ topic, role }) => topic === old.topic && role === old.role)),
    ...found,
  ];
  const storing = records.setCutover({ ...record, rights, endedProducers });
  await allEnded(record.stage === 'done' ? [storing, records.removePreparation()] : [storing]);
  await setProducing(from.admin, found, false);
  // The policies that are carried last could count the backlog of the keeper.
  if (record.stage === 'fencing' || (record.stage === 'done' && stopsKeepingLater && !move.copyAttributes)) return;
  // The keeper is there while the fence is set, and the applications would wait for the question.
  if (stored?.stage === 'fencing' || (await requests.hasSubscription(keeper)))
    await requests.deleteSubscription(keeper, []);
  if (record.stage !== 'terminated') return;
  await untilSettled(fenced);
  const result = await terminate(from.admin, begun.source);
  // The first request is refused if any is, so nothing was terminated.
  if (result.type === 'unauthorized' && stored?.stage === 'done')
    await records.setCutover({ ...record, stage: 'done', rights, endedProducers });
  required(result, `terminating ${topic}`);
}

async function untilLifted(source: Fenced): Promise<void> {
  const isLifted = async () => {
    const found = await findTopic(source.cluster.admin, source.topic);
    const producers = found === undefined ? [] : [...(await producersOf(source, found.layout)).values()].flat();
    return !producers.some(({ isFence }) => isFence);
  };
  const { signal } = sharedAbortController();
  if (await pollUntil(systemClock, isLifted, { intervalMs: 100, timeoutMs: LIFT_MS, signal })) return;
  throw new Error('the cut-over is undone, but a process of isthmus still holds the fence. Restart that process');
}

/** Waiters only change the error that producers get, so the termination does not depend on this. */
async function untilSettled(source: Fenced): Promise<void> {
  const { signal } = sharedAbortController();
  const isSettled = async () => !(await hasWaiters(source).catch(() => false));
  await pollUntil(systemClock, isSettled, { intervalMs: 100, timeoutMs: SETTLE_MS, signal });
}

async function terminate(admin: PulsarAdmin, { topic, partitions }: Begun['source']): Promise<AdminResult<void>> {
  if (partitions !== undefined) return admin.classic.terminate(topic, partitions > 0);
  for (const segment of required(await admin.layout(topic), `the layout of ${topic}`).active) {
    const result = await admin.terminateSegment(topic, segment);
    if (result.type !== 'ok') return result;
  }
  return { type: 'ok', value: undefined };
}
