/** A partition that a real broker has stored. */
import { readFileSync } from 'node:fs';
import { gunzipSync } from 'node:zlib';
import type { BatchCodecs } from '../../../src/forwarding/kafka/decide/batches.js';
import type { PartitionLog } from '../../../src/forwarding/kafka/decide/partition-log.js';
import { nativeCrc32c } from '../../../src/platform/checksum.js';

const read = (name: string) => readFileSync(new URL(`../../fixtures/kafka/${name}`, import.meta.url));
const index = read('aborted.bin');
const ENTRY_BYTES = 34;

export const ID = { topicId: '0a1b2c3d-0000-4000-8000-00000000000f', partition: 3 };
export const SOURCE = `${ID.topicId}/3`;
export const CODECS: BatchCodecs = {
  crc32c: (bytes) => nativeCrc32c(bytes, 0),
  decompress: (_, bytes) => gunzipSync(bytes),
};
export const CONSUMED = read('consumed.txt').toString().split('\n');
export const SEGMENT = {
  log: read('segment.bin'),
  aborted: Array.from({ length: index.length / ENTRY_BYTES }, (_, i) => ({
    producerId: index.readBigInt64BE(i * ENTRY_BYTES + 2),
    firstOffset: index.readBigInt64BE(i * ENTRY_BYTES + 10),
    lastOffset: index.readBigInt64BE(i * ENTRY_BYTES + 18),
  })),
};

/** A log with the offsets 1,000 to 4,999. Epoch 2 has those before 3,000, epoch 5 the others, and epoch 7 leads. */
export const LOG: PartitionLog = {
  id: ID,
  fetch: async () => undefined,
  startOffset: async () => 1_000n,
  end: async () => ({ epoch: 7, offset: 5_000n, stableOffset: 4_500n }),
  offsetAt: async (timeMs) => (timeMs < 5_000 ? BigInt(Math.max(1_000, timeMs)) : undefined),
  endOfEpoch: async (epoch) => [1_000n, 1_000n, 3_000n, 3_000n, 3_000n][epoch] ?? 5_000n,
};
