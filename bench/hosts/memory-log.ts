/** A log in memory, whose batches are buffers with a checksum. It has no input or output, so it is the hardest comparison. Keys are ASCII. */
import { crc32 } from 'node:zlib';
import type { Host, HostRecord } from './host.js';

const HEAD_BYTES = 14;

export const memoryLog: Host = {
  name: 'a log in memory',
  async createTopic(partitions) {
    const logs = Array.from({ length: partitions }, (): Buffer[] => []);
    const states = new Map<string, string>();
    return {
      partitions,
      append: async (partition, records) => void logs[partition]?.push(encode(records)),
      state: async (partition, name) => states.get(`${partition} ${name}`),
      async update(partition, name, decide) {
        const { records, state } = decide(states.get(`${partition} ${name}`));
        if (records.length > 0) logs[partition]?.push(encode(records));
        states.set(`${partition} ${name}`, state);
      },
      async read(partition, index) {
        const batch = logs[partition]?.[index];
        return batch === undefined ? [] : decode(batch);
      },
    };
  },
};

function encode(records: readonly HostRecord[]): Buffer {
  const batch = Buffer.allocUnsafe(
    records.reduce((sum, { key, value }) => sum + HEAD_BYTES + key.length + value.length, 4),
  );
  let at = 4;
  for (const { key, value, timeMs } of records) {
    at = batch.writeDoubleBE(timeMs, batch.writeUInt32BE(value.length, batch.writeUInt16BE(key.length, at)));
    batch.write(key, at, 'latin1');
    batch.set(value, at + key.length);
    at += key.length + value.length;
  }
  batch.writeUInt32BE(crc32(batch.subarray(4)));
  return batch;
}

function decode(batch: Buffer): HostRecord[] {
  if (batch.readUInt32BE() !== crc32(batch.subarray(4))) throw new Error('a batch is damaged');
  const records: HostRecord[] = [];
  for (let at = 4; at < batch.length;) {
    const keyEnd = at + HEAD_BYTES + batch.readUInt16BE(at);
    const end = keyEnd + batch.readUInt32BE(at + 2);
    records.push({
      key: batch.toString('latin1', at + HEAD_BYTES, keyEnd),
      value: batch.subarray(keyEnd, end),
      timeMs: batch.readDoubleBE(at + 6),
      offset: 0,
    });
    at = end;
  }
  return records;
}
