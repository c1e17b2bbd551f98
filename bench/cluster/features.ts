/** The CPU time of each call of a running cluster, with many topics and with few. It includes the work that the call causes on both sides. */
import { createLayout, deleteTopic } from 'isthmus/replication';
import { newStage } from '../../test/replication/cluster/stage.js';
import { type Row, rowOf } from '../harness.js';
import { checkCopied, cpuNsOf, liveHeapBytes, timeUntil, topicNames } from './measures.js';

const [FEW, MANY] = [300, 3_000];
/** The topics that get a call which changes them. */
const CHANGED_TOPICS = 100;
const QUERIES = 1_000;

type Stage = ReturnType<typeof newStage<'east' | 'west' | 'north'>>;
/** Makes its calls, waits for their results, and returns their number. */
type Feature = (stage: Stage, topics: readonly string[]) => Promise<number>;

function query(call: (stage: Stage, topic: string) => unknown): Feature {
  return async (stage, topics) => {
    for (let i = 0; i < QUERIES; i++) call(stage, topics[i % topics.length] ?? '');
    return QUERIES;
  };
}

function forSomeTopics(call: (stage: Stage, topic: string) => Promise<unknown>): Feature {
  return async (stage, topics) => {
    await stage.settle(Promise.all(topics.slice(0, CHANGED_TOPICS).map((topic) => call(stage, topic))));
    return CHANGED_TOPICS;
  };
}

function once(call: (stage: Stage, topics: readonly string[]) => Promise<unknown>): Feature {
  return async (stage, topics) => {
    await call(stage, topics);
    return 1;
  };
}

async function untilSplit(stage: Stage, topic: string): Promise<void> {
  const { east, west, time } = stage;
  await east.replication.changeLayout(topic, { type: 'split', segmentId: 0 });
  while (west.store.factsOf(topic)?.layout?.active.length !== 2) await time.wait(100);
}

async function untilPruned({ east, time }: Stage, topic: string): Promise<void> {
  while ((await east.replication.pruneSegments(topic, () => true)).length === 0) await time.wait(1_000);
}

async function untilForgotten({ east, time }: Stage, topic: string): Promise<void> {
  await deleteTopic(east.store, topic);
  east.replication.wake(topic);
  while (east.replication.topicStatus(topic) !== undefined) await time.wait(100);
}

async function join(stage: Stage, startAt: 'earliest' | 'latest'): Promise<void> {
  const { east, settle } = stage;
  await settle(east.replication.addPeer('north', east.peer('north', { startAt })));
  await settle(east.replication.untilAllCopied({ peer: 'north' }));
}

/** They run in this order, on the same clusters. */
const FEATURES: Readonly<Record<string, Feature>> = {
  status: query(({ east }) => east.replication.status()),
  topicStatus: query(({ east }, topic) => east.replication.topicStatus(topic)),
  deletableUpTo: query(({ east }, name) => east.replication.deletableUpTo({ name, generation: 0 })),
  'a write and untilCopied': forSomeTopics(({ east }, topic) => east.replication.untilCopied(east.produce(topic, 'b'))),
  'untilAllCopied for a topic': forSomeTopics(({ east }, topic) => east.replication.untilAllCopied({ topic })),
  'pause and resume of a topic': forSomeTopics(async ({ east }, topic) => {
    await east.replication.pause('west', topic);
    await east.replication.resume('west', topic);
  }),
  'changeLayout, until the peer follows': forSomeTopics(untilSplit),
  pruneSegments: forSomeTopics(untilPruned),
  'untilAllCopied for all topics': once(({ east, settle }) => settle(east.replication.untilAllCopied())),
  'addPeer from the latest batch': once((stage) => join(stage, 'latest')),
  removePeer: once(({ east, settle }) => settle(east.replication.removePeer('north'))),
  'addPeer from the earliest batch': once(async (stage, topics) => {
    await join(stage, 'earliest');
    checkCopied(stage.east, stage.north, topics.slice(CHANGED_TOPICS));
  }),
  deleteTopic: forSomeTopics(untilForgotten),
};

/** Returns the CPU time for one call of each feature. */
async function timesWith(count: number): Promise<Map<string, number>> {
  const stage = newStage(['east', 'west', 'north'], { savesGenerations: true });
  const { east, west } = stage;
  const topics = topicNames(count);
  for (const topic of topics) {
    east.create(topic, createLayout({ buckets: 1, nowMs: 0 }));
    east.produce(topic, 'a');
  }
  east.start({ maxReplicaLagMs: 0 }, { west: east.peer('west') });
  west.start({}, { east: west.peer('east') });
  await timeUntil(stage, () => east.peerStatus('west')?.topics.caughtUp === count);
  // The loops of the start come to rest.
  await stage.pass(30_000);

  const times = new Map<string, number>();
  for (const [name, feature] of Object.entries(FEATURES)) {
    let calls = 0;
    liveHeapBytes();
    const ns = await cpuNsOf(async () => {
      calls = await feature(stage, topics);
    });
    times.set(name, ns / calls);
  }
  for (const cluster of [east, west]) cluster.stop();
  return times;
}

export async function featureRows(): Promise<Row[]> {
  // The first round warms the compiler up.
  await timesWith(FEW);
  const few = await timesWith(FEW);
  const many = await timesWith(MANY);
  return Array.from(many, ([name, ns]) =>
    rowOf(`cluster, ${name}, ${MANY} topics`, `${FEW} topics`, ns, few.get(name) ?? Number.NaN),
  );
}
