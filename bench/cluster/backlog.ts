/** The CPU time for each batch of a backlog, sender and receiver together, beside one `replicateTopic` for each topic on the same stores. */
import { createLayout } from 'isthmus';
import { type CopyRequest, type ReplicationDestination, replicateTopic } from 'isthmus/send-queue';
import { newStage } from '../../test/replication/cluster/stage.js';
import { destinationOf, LOOP_FORMAT, sourceOf } from '../../test/replication/cluster/topic-ports.js';
import { median, type Row, rowOf } from '../harness.js';
import { checkCopied, cpuNsOf, liveHeapBytes, timeUntil, topicNames } from './measures.js';

const BATCHES = 100_000;
const BATCH = 'x'.repeat(100);
const ROUNDS = 5;
const LAYOUT = createLayout({ buckets: 1, nowMs: 0 });

type Stage = ReturnType<typeof newStage<'east' | 'west'>>;
/** Starts to copy until the signal aborts, and returns a function that counts the batches sent. */
type Way = (stage: Stage, topics: readonly string[], signal: AbortSignal) => () => number;

const withCluster: Way = ({ east }, _, signal) => {
  east.start({ signal });
  return () => east.to('west').batchBytes / BATCH.length;
};

const throughJson = <Value>(value: Value): Value => JSON.parse(JSON.stringify(value));

/** All but the batches goes through JSON, as it does in a `ClusterRequest`. */
function carried(request: CopyRequest<string>): CopyRequest<string> {
  const header = throughJson({ ...request, copies: request.copies.map((copy) => ({ ...copy, data: '' })) });
  for (const [i, copy] of header.copies.entries()) copy.data = request.copies[i]?.data ?? '';
  return header;
}

const withLoops: Way = ({ east, west, time }, topics, signal) => {
  let sent = 0;
  for (const topic of topics) {
    const receiver = destinationOf({ store: west.store, cluster: 'west', topic, layout: LAYOUT }, 'east');
    const destination: ReplicationDestination<string> = {
      describe: (request) => receiver.describe(throughJson(request)).then(throughJson),
      store(request) {
        sent += request.copies.length;
        return receiver.store(carried(request)).then(throughJson);
      },
    };
    const source = sourceOf({ store: east.store, cluster: 'east', topic, layout: LAYOUT }, 'west');
    const options = { destinationCluster: 'west', format: LOOP_FORMAT, wait: time.wait, signal };
    replicateTopic(source, destination, { ...options, onError: console.error });
  }
  return () => sent;
};

async function nsPerBatch(way: Way, topics: readonly string[]): Promise<number> {
  const stage = newStage(['east', 'west']);
  const { east, west } = stage;
  for (const topic of topics) {
    for (const cluster of [east, west]) cluster.create(topic);
    for (let i = 0; i < BATCHES / topics.length; i++) east.produce(topic, BATCH);
  }
  const stop = new AbortController();
  liveHeapBytes();
  const ns = await cpuNsOf(() => {
    const sent = way(stage, topics, stop.signal);
    return timeUntil(stage, () => sent() >= BATCHES, 10);
  });
  stop.abort();
  checkCopied(east, west, topics);
  return ns / BATCHES;
}

async function rowFor(count: number): Promise<Row> {
  const topics = topicNames(count);
  const rounds: { cluster: number; loops: number }[] = [];
  for (let round = 0; round <= ROUNDS; round++) {
    rounds.push({ cluster: await nsPerBatch(withCluster, topics), loops: await nsPerBatch(withLoops, topics) });
  }
  // The first round warms the compiler up.
  const medianOf = (way: 'cluster' | 'loops') => median(rounds.slice(1).map((round) => round[way]));
  const measure = `cluster, backlog in ${count === 1 ? 'one topic' : `${count} topics`}: CPU time for a batch`;
  return rowOf(measure, 'replicateTopic', medianOf('cluster'), medianOf('loops'));
}

export async function backlogRows(): Promise<Row[]> {
  return [await rowFor(1), await rowFor(1_000)];
}
