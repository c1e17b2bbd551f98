/** Decides whether a move can begin or go on. Changes nothing, so `check` and the running processes come to the same result. */

import { needsHash } from '../../../modules/fit-checks/internal.js';
import { type Move, namespaceOf } from '../../../supervisor/core/selection/index.js';
import type { Finding } from '../../../supervisor/ports/index.js';
import { isClassic, isHidden, MISREAD_NAME, nameObstacle } from '../admin/index.js';
import { checkDistinct, type PulsarConnection } from '../connection/index.js';
import { directionNames, required } from '../topic/index.js';
import { type Begun, isSameTopic, MoveRecords, type TopicMark } from './record.js';
import { nameFault, sourceFaults } from './source-faults.js';
import { type SourceSurvey, surveySource } from './source-survey.js';
import {
  describeTopic,
  type FoundTopic,
  findTopic,
  firstPages,
  isShadowed,
  partitionsOf,
  topicsNamed,
} from './topics.js';

/** The destination of a move: a classic topic if it has `partitions`, otherwise a scalable one. */
export type Shape = { readonly partitions: number } | { readonly segments: number };

export interface MoveInspection {
  readonly findings: readonly Finding[];
  /** Absent if a finding is a fault. */
  readonly plan?: {
    readonly source: FoundTopic;
    /** Undefined if it has to be created. */
    readonly destination: FoundTopic | undefined;
    readonly shape: Shape;
    readonly partitioner: Begun['partitioner'];
    /** True if each partition of a classic source goes to one partition, so that no batch is opened. */
    readonly isVerbatim: boolean;
    /** Undefined before the move has begun. */
    readonly begun: Begun | undefined;
  };
}

type Note = Pick<Finding, 'what' | 'remedy' | 'code'>;

class MoveRefusal extends Error {
  constructor(readonly notes: readonly Note[]) {
    super(notes[0]?.what);
  }
}

function refuse(what: string, remedy: string): never {
  throw new MoveRefusal([{ what, remedy }]);
}

const BEGIN_AGAIN =
  'to begin again, remove the move from the configuration, run isthmus end, and add it with an empty destination';

const GROWN: Note = {
  what: 'the source has messages from before partitions were added, so newer messages of a key could overtake them',
  remedy: 'wait until those messages are deleted. If the order of keys does not matter, set accept: [grown]',
};

const ENCRYPTED: Note = {
  what: 'the source has encrypted batches. This destination needs them divided by key, and only the consumers can decrypt them',
  remedy: 'give the destination as many partitions as the source has, or a number that divides it',
};

const SHADOWED: Note = {
  what: 'the destination has shadow topics, which would stop for good at the markers that a move writes',
  remedy: 'remove its policy shadowTopics, and set it again when the move has ended',
};

function unreadPolicies({ from }: Move, reason: string): Note {
  return {
    what: `the move has copyAttributes, but the credentials may not read the policies of the source: ${reason}`,
    remedy: `give the cluster ${from} the layoutToken of a tenant admin`,
  };
}

/** Rejects if a cluster does not answer, or refuses the credentials. */
export async function inspectMove(move: Move, from: PulsarConnection, to: PulsarConnection): Promise<MoveInspection> {
  const where = `topic ${move.topic} from ${move.from} to ${move.to}`;
  try {
    const begun = await loadBegun(move, to);
    const { advice = [], ...plan } = await (begun === undefined
      ? planNew(move, from, to)
      : planBegun(move, from, to, begun));
    const isVerbatim = isClassic(plan.source.topic) && plan.partitioner === 'sourcePartition';
    const findings = advice.map((note): Finding => ({ severity: 'advice', code: 'moveAtRisk', where, ...note }));
    return { findings, plan: { ...plan, isVerbatim } };
  } catch (error) {
    if (!(error instanceof MoveRefusal)) throw error;
    return { findings: error.notes.map((note) => ({ severity: 'fault', code: 'moveRefused', where, ...note })) };
  }
}

type Plan = Omit<NonNullable<MoveInspection['plan']>, 'isVerbatim'> & { readonly advice?: readonly Note[] };

/** Does not connect to a state topic that no process has created yet. */
async function loadBegun(
  move: Move,
  { admin, state, stateNamespace, stateTopic, subscriptionPrefix }: PulsarConnection,
) {
  const topics = state.isConnected ? undefined : await admin.persistentTopics(stateNamespace);
  if (topics?.type === 'notFound' || (topics?.type === 'ok' && !topics.value.includes(stateTopic))) return undefined;
  return new MoveRecords(state, directionNames(subscriptionPrefix, move).store).begun();
}

async function planNew(move: Move, from: PulsarConnection, to: PulsarConnection): Promise<Plan> {
  const source =
    (await only(from, move.topic)) ?? refuse(`the source does not exist on ${from.name}`, 'correct its name');
  const hasNamespace = await namespaceExists(to, namespaceOf(move.as));
  const destination = hasNamespace ? await only(to, move.as) : undefined;
  const [createdAtMs, otherAtMs] = [source, destination].map((one) => one?.layout.active[0]?.createdAtMs);
  const mayBeSame = source.topic === destination?.topic && createdAtMs === otherAtMs && createdAtMs !== 0;
  if (mayBeSame && (await checkDistinct(source.topic, from, to)).length > 0) {
    refuse(
      `${from.name} and ${to.name} are one cluster, so the topic would be moved onto itself`,
      'correct their URLs, or set as',
    );
  }
  const shape = shapeOf(move, source, destination);
  if (destination === undefined) await checkCreation(move, to, shape, hasNamespace);
  const { subscription } = directionNames(from.subscriptionPrefix, move);
  const readerName = `${from.subscriptionPrefix}.check`;
  const subscriptions = await from.admin.subscriptions(source.topic);
  // The subscription shows that a move has passed these checks before, even if the state topic was lost since.
  const hasPassed = subscriptions.type !== 'notFound' && required(subscriptions, source.topic).has(subscription);
  const survey = isClassic(source.topic) && !hasPassed ? await surveySource(from, source, readerName) : undefined;
  const faults = survey?.flaws.includes('grown') && !move.accept?.includes('grown') ? [GROWN] : [];
  if (!hasPassed) faults.push(...(await sourceFaults(from, source, readerName)));
  if (destination !== undefined && !hasPassed) {
    for await (const _ of firstPages(to, destination, readerName)) {
      faults.push({
        what: `the destination ${move.as} has messages already`,
        remedy: 'name a new topic in as, or delete this one',
      });
      break;
    }
    if (await isShadowed(to, destination)) faults.push(SHADOWED);
  }
  if (lacksHash(move, source, shape)) faults.push(missingHash(source, shape, survey));
  if (survey?.hasEncryptedBatches && dividesBatches(source, shape, destination)) faults.push(ENCRYPTED);
  if (move.copyAttributes === true) {
    const policies = await from.admin.namespacePolicies(namespaceOf(move.topic));
    if (policies.type === 'unauthorized') faults.push(unreadPolicies(move, policies.reason));
    else required(policies, `the policies of ${namespaceOf(move.topic)}`);
  }
  if (faults.length > 0) throw new MoveRefusal(faults);
  const partitioner = partitionerFor(move, source, shape);
  return { source, destination, shape, partitioner, begun: undefined, advice: [...contradiction(move, survey)] };
}

async function planBegun(move: Move, from: PulsarConnection, to: PulsarConnection, begun: Begun): Promise<Plan> {
  const source = await same(from, begun.source, 'source');
  const destination = await same(to, begun.destination, 'destination');
  const [had, has] = [begun.destination.partitions, partitionsOf(destination)];
  if (had !== has)
    refuse(
      `the destination has ${has} partitions instead of ${had}, so keys would change their partition`,
      BEGIN_AGAIN,
    );
  const hasGrown = begun.source.partitions !== partitionsOf(source);
  if (hasGrown && !move.accept?.includes('grown')) {
    const what = `the source has grown from ${begun.source.partitions} to ${describeTopic(source.layout)}, so newer messages of a key could overtake older ones`;
    refuse(what, 'the source keeps its messages. To go on in spite of that, set accept: [grown]');
  }
  const shape = shapeOf(move, source, destination);
  if (lacksHash(move, source, shape)) throw new MoveRefusal([missingHash(source, shape, undefined)]);
  const partitioner = partitionerFor(move, source, shape);
  if (partitioner !== begun.partitioner && !hasGrown) {
    refuse(
      `hash is ${move.hash}, but the move has begun with ${begun.partitioner}`,
      `set hash: ${begun.partitioner}. Otherwise, ${BEGIN_AGAIN}`,
    );
  }
  return { source, destination, shape, partitioner, begun };
}

async function only({ admin, name: cluster }: PulsarConnection, name: string): Promise<FoundTopic | undefined> {
  const [first, second] = await topicsNamed(admin, name);
  if (second !== undefined)
    refuse(`${cluster} has a classic and a scalable topic ${name}`, 'delete the one that is not used');
  if (first !== undefined && !isClassic(first.topic) && required(await admin.misreads(name), name))
    refuse(`the scalable topic ${name} on ${cluster}: ${MISREAD_NAME}`, 'use a topic with another name');
  return first;
}

async function same({ admin }: PulsarConnection, mark: TopicMark, end: string): Promise<FoundTopic> {
  const found = await findTopic(admin, mark.topic);
  const remedy = 'if the move is complete, remove it from the configuration, and run isthmus end';
  if (found === undefined) refuse(`the ${end} was deleted`, remedy);
  return isSameTopic(mark, found) ? found : refuse(`the ${end} was deleted and created again`, BEGIN_AGAIN);
}

/** A destination that the settings do not describe is created like the source. */
function shapeOf({ as, partitions, segments }: Move, source: FoundTopic, destination: FoundTopic | undefined): Shape {
  const wanted = partitions !== undefined ? { partitions } : segments !== undefined ? { segments } : undefined;
  if (destination === undefined && wanted !== undefined) return wanted;
  const model = destination ?? source;
  const count = partitionsOf(model);
  // A scalable topic changes its number of segments by itself.
  if (wanted !== undefined && count !== partitions) {
    const setting = partitions === undefined ? `segments: ${segments}` : `partitions: ${partitions}`;
    const kind = count === 0 ? 'is a classic topic without partitions' : `has ${describeTopic(model.layout)}`;
    refuse(`the move has ${setting}, but the destination ${as} ${kind}`, 'correct or remove that setting');
  }
  return count === undefined ? { segments: model.layout.active.length } : { partitions: count };
}

async function namespaceExists({ admin }: PulsarConnection, namespace: string): Promise<boolean> {
  return (await admin.persistentTopics(namespace)).type !== 'notFound';
}

/** Only a super-user may create a tenant, or read the settings of the brokers. */
async function checkTenant(admin: PulsarConnection['admin'], namespace: string): Promise<void> {
  const tenant = await admin.namespaces(namespace.slice(0, namespace.indexOf('/')));
  if (tenant.type !== 'notFound') return void required(tenant, `the tenant of ${namespace}`);
  const settings = await admin.brokerConfiguration();
  if (settings.type === 'unauthorized')
    refuse(`the tenant of ${namespace} does not exist. To create it, ${settings.reason}`, 'create the tenant yourself');
  if (!isHidden(settings)) required(settings, 'the settings of the brokers');
}

async function checkCreation(
  { as, copyAttributes }: Move,
  { admin, client, name }: PulsarConnection,
  shape: Shape,
  hasNamespace: boolean,
): Promise<void> {
  const namespace = namespaceOf(as);
  if (hasNamespace) required(await admin.persistentTopics(namespace), `the topics of ${namespace}`);
  else if (copyAttributes !== true)
    refuse(
      `the namespace ${namespace} does not exist on ${name}`,
      'create the namespace, set copyAttributes: true, or correct the setting as',
    );
  if (!hasNamespace) await checkTenant(admin, namespace);
  const badName = 'partitions' in shape && nameFault(as, shape.partitions);
  if (badName) throw new MoveRefusal([badName]);
  if ('partitions' in shape) return;
  const obstacle = required(await admin.misreads(as), as) ? MISREAD_NAME : nameObstacle(as);
  if (obstacle !== undefined)
    refuse(`the destination ${as} cannot be scalable: ${obstacle}`, 'choose another name in as');
  const session = await client.openLayoutSession(`topic://${as}`, {
    onUpdate: () => undefined,
    onClosed: () => undefined,
  });
  if (session.type === 'opened') session.session.close();
  if (session.type === 'unreachable') throw new Error(`the brokers of ${name}: ${session.reason}`);
  if (session.type === 'unsupported')
    refuse(`${name} has no scalable topics`, 'upgrade it to Pulsar 5.0.1, or set partitions');
}

function lacksHash({ hash }: Move, source: FoundTopic, shape: Shape): boolean {
  return hash === undefined && isHashed(source, shape);
}

function isHashed(source: FoundTopic, shape: Shape): boolean {
  const count = partitionsOf(source);
  return (
    'partitions' in shape && needsHash(count === undefined ? count : Math.max(1, count), Math.max(1, shape.partitions))
  );
}

/** A scalable topic is created with several buckets, and a batch must be in one. */
function dividesBatches(source: FoundTopic, shape: Shape, destination: FoundTopic | undefined): boolean {
  if ('partitions' in shape) return isHashed(source, shape);
  return (
    destination === undefined ||
    shape.segments > 1 ||
    destination.layout.active.some(({ entryBucketSplits }) => entryBucketSplits.length > 0)
  );
}

function partitionerFor({ hash }: Move, source: FoundTopic, shape: Shape): Begun['partitioner'] {
  return isHashed(source, shape) ? hash : 'partitions' in shape ? 'sourcePartition' : undefined;
}

function missingHash(source: FoundTopic, shape: Shape, survey: SourceSurvey | undefined): Note {
  const count = 'partitions' in shape ? shape.partitions : 0;
  const what = `a move from ${describeTopic(source.layout)} to ${count} partitions needs the hash of the producers that will use the destination`;
  const { keys, fitting = [] } = survey?.hashes ?? {};
  const evidence =
    keys === undefined ? '' : `. ${keys} keys of the source fit ${fitting.join(' and ') || 'none of them'}`;
  return { what, remedy: `set hash to java, go or murmur3${evidence}` };
}

function* contradiction({ hash }: Move, survey: SourceSurvey | undefined): Iterable<Note> {
  if (hash === undefined || survey?.hashes === undefined || survey.hashes.fitting.includes(hash)) return;
  const { keys, fitting } = survey.hashes;
  yield {
    what: `hash is ${hash}, but ${keys} keys of the source fit ${fitting.join(' and ') || 'no known hash'}`,
    remedy: 'correct it, unless the producers will use another hash on the destination than on the source',
  };
}
