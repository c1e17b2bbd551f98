import { setTimeout as wait } from 'node:timers/promises';
import { forwardLog, type SourceLog } from 'isthmus/forwarding';
import type { Message, Shard, StreamLog } from './stream-log.js';

/** Copies one shard to its end. Call it when its parents are copied. */
export async function copyShard({ segmentId, range }: Shard, from: StreamLog, to: StreamLog): Promise<void> {
  const saved = await from.call<string | null>(['HGET', 'cursors', segmentId]);
  const log: SourceLog<Message> = {
    source: `shard ${segmentId}`,
    sourceRange: range,
    cursor: saved === null ? { startAfter: -1 } : BigInt(saved),
    saveCursor: (position) => from.call(['HSET', 'cursors', segmentId, position]),
    lastPosition: () => from.lastPosition(),
    async read(after) {
      const { messages, ended } = await from.read(segmentId, after, 100);
      // Copies do not travel back, but the cursor passes them.
      const records = messages.filter(({ isCopy }) => !isCopy);
      const bytes = records.reduce((sum, { key, value }) => sum + key.length + value.length, 0);
      return { records, bytes, upTo: messages.at(-1)?.position, ended };
    },
  };
  const options = { wait, onError: (error: Error) => console.log(error.message) };
  let result = await forwardLog(log, to, options);
  // This store never deletes a window. So it has gone back to a time before the shard, and needs all of it.
  if (result.type === 'unknownSource') result = await forwardLog({ ...log, cursor: { startAfter: -1 } }, to, options);
  if (result.type !== 'ended') throw new Error(`shard ${segmentId} has stopped: ${result.type}`);
}
