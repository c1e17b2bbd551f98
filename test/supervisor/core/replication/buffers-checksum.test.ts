import { entryChecksum, joinBuffers, writeEntry } from 'isthmus';
import { expect, it } from 'vitest';
import { buffersChecksum } from '../../../../src/supervisor/core/replication/index.js';

it.each([0, 1, 100, 100_000])(
  'an entry with %i bytes has its stored checksum, wherever its buffers are divided',
  (length) => {
    const payload = Uint8Array.from({ length }, (_, i) => i * 7);
    const buffers = writeEntry([{ payload }], { producerName: 'shop', publishTimeMs: 5 });
    const bytes = joinBuffers(buffers);
    for (const at of [0, 7, buffers.head.length - 1, buffers.head.length, buffers.head.length + 1, bytes.length])
      expect(buffersChecksum({ head: bytes.subarray(0, at), payload: bytes.subarray(at) })).toBe(entryChecksum(bytes));
  },
);
