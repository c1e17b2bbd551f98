/** Partitions are added to the destination while two processes start a topic for the first time. */
import { forwardTopic, type TopicDestination } from 'isthmus/forwarding';
import { seededRandom } from 'isthmus/testing';
import { type Row, shardOf, stageOf } from './stage.js';

/**
 * Returns the faults after an operator has followed each `repartitioned`. Keys move, so their order is not judged. Each of the `steps`
 * adds partitions, and starts a further process.
 */
export async function runGrowingWorld(seed: number, steps = 1) {
  const random = seededRandom(seed);
  const below = (count: number) => Math.floor(random() * count);
  const partitions = 1 + below(3);
  const { time, topic, store, pass, reports, onError, faults, start } = stageOf(1 + below(4), partitions);
  async function remotely<Value>(work: () => Promise<Value>): Promise<Value> {
    await time.wait(below(random() < 0.2 ? 400 : 40));
    const value = await work();
    await time.wait(below(40));
    return value;
  }
  const destination: TopicDestination<Row> = {
    hashOf: store.hashOf,
    positionOf: store.positionOf,
    layout: () => remotely(() => store.layout()),
    storeSpans: (...given) => remotely(() => store.storeSpans(...given)),
  };
  const signal = { aborted: false };
  const options = { wait: time.wait, signal, onError, checkEveryMs: 1_000 };
  const send = () => void forwardTopic(() => topic.logs.map((log) => shardOf(log)), destination, options);

  topic.produce(60);
  send();
  for (let step = 0; step < steps; step++) {
    await pass(below(500));
    store.partitions = (store.partitions ?? partitions) + 1 + below(2);
    send();
  }
  await pass(500);
  topic.produce(30);
  await pass(below(4_000));
  signal.aborted = true;
  await pass(500);

  topic.produce(30);
  reports.length = 0;
  const startOf = (source: string) => reports.findLast((report) => report.source === source)?.after ?? -1;
  start(() => topic.logs.map((log) => shardOf(log, { cursor: { startAfter: startOf(log.source) } })));
  await pass(3_000);
  const { lost, doubled } = faults();
  return { lost, doubled };
}
