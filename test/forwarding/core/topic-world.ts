/**
 * A random history of a topic and its store: two senders, crashes, splits and merges on both sides, restores, and offers that fail, are
 * late, or lose their answer. The judge looks before each restore and at the end, and accepts no excuse.
 */
import { type ForwardingReport, forwardTopic, type SpanOffer, type TopicDestination } from 'isthmus/forwarding';
import { seededRandom } from 'isthmus/testing';
import { EXACT, faultsOf, type Log, type Row, shardOf, stageOf } from './stage.js';

const BOUNDARIES = [0x4000, 0x5555, 0x8000, 0xc000];

/** Returns what has gone wrong. `sent` is what the transport makes of an offer. */
export async function runWorld(seed: number, sent = (offer: SpanOffer<Row>) => offer) {
  const random = seededRandom(seed);
  const below = (count: number) => Math.floor(random() * count);
  const cuts = () => BOUNDARIES.filter(() => random() < 0.4);
  const hasRanges = random() < 0.8;
  const stage = stageOf(hasRanges ? cuts() : 1 + below(4), random() < 0.7 ? cuts() : 1 + below(4));
  const { time, topic, store, pass } = stage;
  const backups = [store.backUp()];
  const counts = { restores: 0, crashes: 0 };
  const problems: string[] = [];
  let failureRate = 0.15 * random();

  /** The shards of which a restore has changed a window. */
  const restored = new Set<string | undefined>();
  function restore() {
    const windowsOf = ({ source }: Log) => store.data.segments.map(({ windows }) => windows.get(source)?.floors).join();
    const before = topic.logs.map(windowsOf);
    const segmentId = store.partitions
      ? below(store.partitions)
      : store.data.segments[below(store.data.segments.length)]?.segmentId;
    backups[below(backups.length)]?.(random() < 0.4 ? segmentId : undefined);
    for (const [i, log] of topic.logs.entries()) if (windowsOf(log) !== before[i]) restored.add(log.source);
  }

  /** No trouble here lasts for a minute, so nothing can cause `stalled`. */
  function onError({ code, source, message, cause }: ForwardingReport) {
    const isPlanted = code === 'callFailed' && (cause as Error).message === 'no answer';
    if (!isPlanted && !(code === 'restored' && restored.has(source))) problems.push(message);
  }

  const destination: TopicDestination<Row> = {
    hashOf: store.hashOf,
    positionOf: store.positionOf,
    layout: () => store.layout().then((layout) => time.wait(below(100)).then(() => layout)),
    async storeSpans(segmentId, offers, sources) {
      const write = () => store.write(segmentId, offers.map(sent), sources);
      const fault = random() < failureRate ? below(3) : undefined;
      if (fault === 0) time.schedule(below(5_000), write);
      await time.wait(below(60));
      const answers = fault === undefined || fault === 1 ? write() : undefined;
      await time.wait(below(60));
      return fault === undefined && answers !== undefined ? answers : Promise.reject(new Error('no answer'));
    },
  };

  /** Either both senders list all shards, or they divide them, so that parent and child can be in different processes. */
  let division = below(3);
  function send(self: number) {
    const signal = { aborted: false };
    const size = 1 + below(10);
    const listed = (log: Log) => {
      const shard = shardOf(log);
      const read = async (after: bigint) => {
        await time.wait(below(300));
        const next = Number(after) + 1;
        const records = log.rows.slice(next, next + size);
        return { records, bytes: 1_000 * records.length, ended: log.isSealed && next + size >= log.rows.length };
      };
      return { ...shard, read };
    };
    const shards = () => topic.logs.filter((_, i) => division === 2 || (i + division) % 2 === self).map(listed);
    const limits = { maxBytesInFlight: 1 + below(60_000), maxJoinedBytes: below(20_000), checkEveryMs: 2_000 };
    forwardTopic(shards, destination, { wait: time.wait, signal, onError, ...limits }).catch((error) =>
      problems.push(`a sender rejects: ${error}`),
    );
    return signal;
  }

  const judge = (isAtEnd: boolean) => {
    const faults = faultsOf(store.data.rows, topic.count);
    const text = JSON.stringify(isAtEnd ? faults : { ...faults, lost: 0 });
    if (text !== JSON.stringify(EXACT)) problems.push(text);
  };
  const senders = [send(0), send(1)];
  for (let step = 0; step < 25; step++) {
    topic.produce(below(16));
    const choice = below(8);
    if (choice === 0 && hasRanges) topic.change(cuts());
    else if (choice === 1 && store.partitions === undefined) store.change(cuts());
    else if (choice === 2) backups.push(store.backUp());
    else if (choice === 3) {
      judge(false);
      restore();
      counts.restores++;
    } else if (choice === 4) {
      const self = below(2);
      Object.assign(senders[self] ?? {}, { aborted: true });
      senders[self] = send(self);
      counts.crashes++;
    } else if (choice === 5) division = below(3);
    await pass(below(1_200));
  }
  failureRate = 0;
  for (let round = 0; round < 100 && store.data.rows.length < topic.count; round++) await pass(3_000);
  await pass(5_000);
  judge(true);
  for (const signal of senders) signal.aborted = true;
  return { problems, ...counts };
}
