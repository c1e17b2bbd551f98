/** The ports with which a move is compared and cut over. They work from any process that reaches both clusters. */
import { IsthmusError } from '../../../core/errors.js';
import { PARTITION_HASHES } from '../../../core/ring/index.js';
import type { Move } from '../../../core/selection/index.js';
import type { AuditPorts, CutoverPorts, CutoverRecord, RepairPorts } from '../../../ports/index.js';
import { durableOnly } from '../admin/durable.js';
import { type AdminResult, isClassic, objectOf, type PulsarAdmin, type TopicSubscription } from '../admin/index.js';
import { type AuditedCluster, auditedTopic, repairPorts } from '../cluster/audited.js';
import { directionNames, keeperOf, labelOf } from '../direction-names.js';
import { required, topicRequests } from '../requests.js';
import { pulsarSubscriptions } from '../subscriptions/cluster.js';
import { whyUnfenced } from './fence.js';
import { type Begun, isSameTopic, MoveRecords } from './record.js';
import { producerRights, setProducing } from './rights.js';
import { findTopic, partitionsOf } from './topics.js';

type Direction = Pick<Move, 'topic' | 'from' | 'to' | 'as'>;

/** The two ends of a move that has begun. */
export interface MoveEnds {
  readonly move: Direction;
  readonly from: AuditedCluster;
  readonly to: AuditedCluster;
  readonly subscriptionPrefix: string;
}

/** Reads the record of a move, and returns its ports. Rejects if it has not begun, or if one of its topics is another one now. */
export async function movePorts(
  ends: MoveEnds,
): Promise<{ compared: AuditPorts; repair: RepairPorts; cutover: CutoverPorts }> {
  const { move, from, to, subscriptionPrefix } = ends;
  const begun = await new MoveRecords(to.state, directionNames(subscriptionPrefix, move).store).begun();
  if (begun === undefined) throw new IsthmusError('invalidOperation', 'the move has not begun');
  for (const [{ admin }, mark] of [
    [from, begun.source],
    [to, begun.destination],
  ] as const) {
    const found = await findTopic(admin, mark.topic);
    if (found === undefined || !isSameTopic(mark, found) || partitionsOf(found) !== mark.partitions) {
      throw new IsthmusError(
        'invalidOperation',
        `${mark.topic} was deleted or has more partitions since the move began`,
      );
    }
  }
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
    move: { hash: PARTITION_HASHES.find((hash) => hash === begun.partitioner) },
  };
}

export function cutoverPorts(ends: MoveEnds, begun: Begun): CutoverPorts {
  const { move, from, to, subscriptionPrefix } = ends;
  const [source, destination] = [begun.source.topic, begun.destination.topic];
  const { origin, store } = directionNames(subscriptionPrefix, move);
  const records = new MoveRecords(to.state, store);
  const ofApplications = () => applicationSubscriptions(from.admin, source, subscriptionPrefix);
  return {
    source: pulsarSubscriptions({ ...clientsOf(from), cluster: origin, topic: source, subscriptionPrefix }),
    destination: {
      ...pulsarSubscriptions({
        ...clientsOf(to),
        cluster: labelOf(move.to, move.as),
        topic: destination,
        subscriptionPrefix,
      }),
      cursorsFrom: () => to.state.cursors(store).load(),
      pausedFrom: () => to.state.paused(store),
    },
    compared: comparedPorts(ends, begun),
    subscriptions: async () =>
      Array.from(await ofApplications(), ([name, { consumers, backlogs }]) => ({
        name,
        consumers,
        backlog: [...backlogs.values()].reduce((sum, backlog) => sum + backlog, 0),
      })).sort((a, b) => a.name.localeCompare(b.name)),
    async createSubscription(name) {
      if (isClassic(destination)) return topicRequests(to.admin, destination).ensureSubscription(name);
      const known = required(await to.admin.subscriptions(destination), destination).get(name);
      const { type } = known ?? (await ofApplications()).get(name) ?? {};
      required(await to.admin.putSubscription(destination, name, type), `subscription ${name}`);
    },
    load: () => records.cutover(),
    enter: (record) => enter(ends, begun, records, record),
    async warnings() {
      if (!isClassic(source) || (await producerRights(from.admin, source)) !== undefined) return [];
      return [
        'the credentials may not read the rights on the source, so none is taken. Producers are stopped only while the move runs',
      ];
    },
    whyUnfenced: () => whyUnfenced(from, source, subscriptionPrefix),
  };
}

function clientsOf({ client, admin, state }: AuditedCluster) {
  return { client, admin, state };
}

/** Leaves out the subscriptions of isthmus and of the brokers, and those of readers. */
async function applicationSubscriptions(
  admin: PulsarAdmin,
  topic: string,
  prefix: string,
): Promise<ReadonlyMap<string, TopicSubscription>> {
  const all = required(await admin.subscriptions(topic), `the subscriptions of ${topic}`);
  const [unavailable] = [...all.values()].flatMap((one) => one.unavailable);
  if (unavailable !== undefined) throw new Error(`the brokers do not report segment ${unavailable} of ${topic} now`);
  const foreign = new Map([...all].filter(([name]) => !name.startsWith(`${prefix}.`) && !name.startsWith('__')));
  if (isClassic(topic)) return foreign;
  return durableOnly(foreign, async (segmentId) =>
    required(await admin.readTopic(topic, `/segments/${segmentId}/stats`, objectOf), topic),
  );
}

/** The record is stored before rights are revoked, and removed after they are restored. So a repeated call completes this one. */
async function enter(
  { move, from, to, subscriptionPrefix }: MoveEnds,
  begun: Begun,
  records: MoveRecords,
  record: CutoverRecord | undefined,
): Promise<void> {
  const keeper = keeperOf(subscriptionPrefix, move);
  const requests = topicRequests(to.admin, begun.destination.topic);
  const stored = await records.cutover();
  const taken = stored?.rights ?? [];
  if (record === undefined) {
    await requests.ensureSubscription(keeper);
    await setProducing(from.admin, taken, true);
    return records.setCutover(undefined);
  }
  const { topic } = begun.source;
  const found = (await producerRights(from.admin, topic)) ?? [];
  const rights = [
    ...taken.filter((old) => !found.some(({ topic, role }) => topic === old.topic && role === old.role)),
    ...found,
  ];
  await records.setCutover({ ...record, rights });
  await setProducing(from.admin, found, false);
  if (record.stage !== 'fencing' && (await requests.hasSubscription(keeper)))
    await requests.deleteSubscription(keeper, []);
  if (record.stage !== 'terminated') return;
  const result = await terminate(from.admin, begun.source);
  // The first request is refused if any is, so nothing was terminated.
  if (result.type === 'unauthorized' && stored?.stage === 'done')
    await records.setCutover({ ...record, stage: 'done', rights });
  required(result, `terminating ${topic}`);
}

async function terminate(admin: PulsarAdmin, { topic, partitions }: Begun['source']): Promise<AdminResult<void>> {
  if (partitions !== undefined) return admin.classic.terminate(topic, partitions > 0);
  for (const segment of required(await admin.layout(topic), `the layout of ${topic}`).active) {
    const result = await admin.terminateSegment(topic, segment);
    if (result.type !== 'ok') return result;
  }
  return { type: 'ok', value: undefined };
}
