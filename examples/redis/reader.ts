/** The shards of a log, as `forwardTopic` reads them. They save no cursor, because the store never deletes a window. */
import type { TopicShard } from 'isthmus/forwarding';
import type { Message, Shard, StreamLog } from './stream-log.js';

export async function shardsOf(log: StreamLog): Promise<TopicShard<Message>[]> {
  const shards = await log.shards();
  const originOf = ({ segmentId, range }: Shard) => ({ source: `shard ${segmentId}`, sourceRange: range });
  return shards.map((shard) => ({
    ...originOf(shard),
    parents: shards.filter(({ segmentId }) => shard.parents.includes(segmentId)).map(originOf),
    cursor: { startAfter: -1 },
    lastPosition: () => log.lastPosition(shard.segmentId),
    async read(after, maxBytes) {
      const { messages, upTo, ended } = await log.read(shard.segmentId, after, 100);
      const read = { records: [] as Message[], bytes: 0 };
      // Copies do not travel back, but `upTo` passes them.
      for (const message of messages.filter(({ isCopy }) => !isCopy)) {
        // A read that is cut short must give neither `upTo` nor `ended`, because messages remain.
        if (read.bytes >= maxBytes) return read;
        read.records.push(message);
        read.bytes += message.key.length + message.value.length;
      }
      return { ...read, upTo, ended };
    },
  }));
}
