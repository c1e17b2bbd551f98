/** The partitions of a Kafka topic, as the shards of `forwardTopic`. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { Consumer, type fetchV17, IS_CONTROL, ListOffsetTimestamps, ResponseError } from '@platformatic/kafka';
import type { TopicShard } from 'isthmus/forwarding';
import type { KafkaRecord } from './store.js';

type Request = fetchV17.FetchRequestPartition;
type Answer = fetchV17.FetchResponsePartition;
type Waiting = { request: Request; untilMs: number; resolve(answer?: Answer): void; reject(error: unknown): void };

/** An unclean election uses offsets again, but under a higher leader epoch. So these positions still rise. */
const positionOf = (epoch: number, offset: bigint): bigint => (BigInt(epoch) << 64n) + offset;
export const offsetOf = (position: bigint): bigint => BigInt.asIntN(64, position);

export const FETCH = { isolationLevel: 1 /* read committed */, maxWaitTime: 100, maxBytes: 16 << 20 } as const;
const OFFSET_OUT_OF_RANGE = 1;
const MIB = 1 << 20;
const WENT_BACK = { records: [], bytes: 0, wentBack: true } as const;

/** Without a `group`, this process has all partitions. With `acceptsLoss`, it goes on after records that expired unread. */
export function openTopic(brokers: string[], topic: string, { group = '', acceptsLoss = false } = {}) {
  const options = { clientId: 'isthmus', groupId: group || 'unused', bootstrapBrokers: brokers, retries: 0 };
  const times = { metadataMaxAge: 10_000, sessionTimeout: 10_000, rebalanceTimeout: 20_000, heartbeatInterval: 2_000 };
  // A broker answers the requests of a connection in order, so the long polls have connections of their own.
  const fetcher = new Consumer(options);
  const client = new Consumer({ ...options, ...times, retries: 3 });
  let partitions: readonly { leader: number; leaderEpoch: number }[] = [];
  let largestBatch = 0;

  /** The waiting reads by topic id and broker, and then by partition. Those of a broker share one fetch. */
  const waiting = new Map<string, Map<number, Waiting>>();
  const fetchOne = (topicId: string, request: Request) =>
    new Promise<Answer | undefined>((resolve, reject) => {
      const node = partitions[request.partition]?.leader ?? -1;
      const reads = waiting.get(`${topicId} ${node}`) ?? new Map<number, Waiting>();
      if (!waiting.has(`${topicId} ${node}`)) void poll(topicId, node, reads);
      reads.set(request.partition, { request, untilMs: Date.now() + 5_000, resolve, reject });
    });

  async function poll(topicId: string, node: number, reads: Map<number, Waiting>): Promise<void> {
    waiting.set(`${topicId} ${node}`, reads);
    for (await nextTurn(); reads.size > 0; await nextTurn()) {
      // The client changes its requests after an error, so it gets copies.
      const topics = [{ topicId, partitions: Array.from(reads.values(), ({ request }) => ({ ...request })) }];
      let failure: unknown;
      const response = await fetcher.fetch({ node, topics, ...FETCH }).catch((error: unknown) => {
        failure = error;
        client.clearMetadata();
        fetcher.clearMetadata();
        return error instanceof ResponseError ? (error.response as fetchV17.FetchResponse) : undefined;
      });
      for (const answer of response?.responses[0]?.partitions ?? []) {
        const hasNews = Boolean(answer.records?.length) || (answer.divergingEpoch?.endOffset ?? -1n) >= 0n;
        // After an error in one partition, the client leaves the aborted records in the others. Those are fetched again.
        if (answer.errorCode === 0 && (failure || !hasNews)) continue;
        const read = reads.get(answer.partitionIndex);
        if (answer.errorCode === 0 || answer.errorCode === OFFSET_OUT_OF_RANGE) read?.resolve(answer);
        else read?.reject(failure);
        reads.delete(answer.partitionIndex);
      }
      const nowMs = Date.now();
      for (const [partition, read] of reads) {
        if (response === undefined) read.reject(failure);
        else if (read.untilMs < nowMs) read.resolve();
        else continue;
        reads.delete(partition);
      }
    }
    waiting.delete(`${topicId} ${node}`);
  }

  /** All partitions that ask in one turn share a request. */
  function offsetsAt(timestamp: bigint): (partition: number) => Promise<bigint> {
    let request: Promise<Map<string, bigint[]>> | undefined;
    return async (partition) => {
      request ??= nextTurn().then(() => {
        request = undefined;
        return client.listOffsets({ topics: [topic], timestamp, isolationLevel: FETCH.isolationLevel });
      });
      return (
        (await request).get(topic)?.[partition] ?? Promise.reject(new Error(`${topic} has no partition ${partition}`))
      );
    };
  }
  const startOf = offsetsAt(ListOffsetTimestamps.EARLIEST);
  const endOf = offsetsAt(ListOffsetTimestamps.LATEST);

  function shardOf(topicId: string, partition: number): TopicShard<KafkaRecord> {
    async function read(after: bigint, maxBytes = MIB, from?: bigint): ReturnType<TopicShard<KafkaRecord>['read']> {
      const fetchOffset = from ?? offsetOf(after + 1n);
      const lastFetchedEpoch = from === undefined ? Number((after + 1n) >> 64n) : -1;
      // A broker cuts a batch that exceeds this limit, unless it is the first of the response.
      const partitionMaxBytes = Math.min(MIB, Math.max(maxBytes, largestBatch));
      const request = { partition, fetchOffset, lastFetchedEpoch, currentLeaderEpoch: -1, partitionMaxBytes };
      const answer = await fetchOne(topicId, request);
      if (answer === undefined) return { records: [], bytes: 0 };
      if (answer.errorCode === OFFSET_OUT_OF_RANGE) {
        const start = await startOf(partition);
        if (fetchOffset >= start) return WENT_BACK;
        if (!acceptsLoss) return 'trimmed';
        console.error(`partition ${partition} skips the expired offsets ${fetchOffset} to ${start - 1n}`);
        return { records: [], bytes: 0, upTo: positionOf(Number((after + 1n) >> 64n), start - 1n) };
      }
      // A new leader lacks the end of what was read. Its own records begin at `endOffset`.
      const endOffset = answer.divergingEpoch?.endOffset ?? -1n;
      if (endOffset >= 0n) return endOffset > fetchOffset ? WENT_BACK : read(after, maxBytes, endOffset);

      const result = { records: [] as KafkaRecord[], bytes: 0, upTo: after };
      for (const batch of answer.records ?? []) {
        const first = positionOf(batch.partitionLeaderEpoch, batch.firstOffset);
        // `upTo` also passes the markers of transactions, aborted records and compacted ones.
        result.upTo = first + BigInt(batch.lastOffsetDelta);
        if (result.upTo <= after) return WENT_BACK;
        largestBatch = Math.max(largestBatch, batch.length + 12);
        for (const { offsetDelta, key, value, length } of batch.attributes & IS_CONTROL ? [] : batch.records) {
          if (offsetDelta < fetchOffset - batch.firstOffset) continue;
          result.records.push({ partition, position: first + BigInt(offsetDelta), key, value });
          result.bytes += length;
        }
      }
      return result;
    }
    return {
      source: `${topicId}/${partition}`,
      cursor: { startAfter: -1 },
      read,
      // Kafka does not tell the epoch of the first and the last record. The lowest and the highest possible one stand in.
      firstPosition: () => startOf(partition),
      async lastPosition() {
        const end = await endOf(partition);
        return positionOf((await describe()).partitions[partition]?.leaderEpoch ?? 0, end - 1n);
      },
    };
  }

  async function describe() {
    const found = (await client.metadata({ topics: [topic] })).topics.get(topic);
    if (found === undefined) throw new Error(`there is no topic ${topic}`);
    partitions = found.partitions;
    return found;
  }

  let joinedAs = '';
  let listed = new Map<number, TopicShard<KafkaRecord>>();
  client.topics.track(topic);
  // The client gives up after a failed attempt to rejoin.
  client.on('error', () => (joinedAs = ''));
  return {
    async shards(): Promise<TopicShard<KafkaRecord>[]> {
      const { id, partitionsCount } = await describe();
      if (!joinedAs.startsWith(id)) listed.clear();
      // The group divides added partitions only when its leader joins again.
      if (group && joinedAs !== `${id} ${partitionsCount}`) await client.joinGroup({});
      joinedAs = `${id} ${partitionsCount}`;
      const own = group ? (client.assignments?.[0]?.partitions ?? []) : [...partitions.keys()];
      listed = new Map(own.map((partition) => [partition, listed.get(partition) ?? shardOf(id, partition)]));
      return [...listed.values()];
    },
    close: () => Promise.all([client.close(), fetcher.close()]),
  };
}
