import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { joinBuffers } from '../../../../src/modules/entry/index.js';
import {
  choosePath,
  type Message,
  type MessageFields,
  parseEntry,
  readEntry,
  writeEntries,
} from '../../../../src/supervisor/core/index.js';
import { arbLayout } from '../../../../src/testing/layouts.js';

const options = { producerName: 'p', publishTimeMs: 1_700_000_000_123 };
const arbKey = fc.constantFrom(...Array.from({ length: 50 }, (_, i) => `key ${i}`));

it('writeEntries puts each message into exactly one entry, each entry fits into one bucket, and the messages of a key stay in order', async () => {
  const arbMessage = fc.record(
    { partitionKey: arbKey, orderingKey: fc.uint8Array({ minLength: 1, maxLength: 2 }) },
    { requiredKeys: [] },
  );
  await fc.assert(
    fc.property(arbLayout(), fc.array(arbMessage, { maxLength: 60 }), (layout, keys) => {
      const messages = keys.map((key, i): MessageFields => ({ ...key, payload: Uint8Array.of(i) }));
      const written = writeEntries(layout, messages, options).map(({ segmentId, buffers }) => {
        const bytes = joinBuffers(buffers);
        const source = { segmentId, range: layout.segments.get(segmentId)?.range, legacy: false };
        const remote = { cluster: 'west', epoch: layout.epoch, active: layout.active };
        expect(choosePath(parseEntry(bytes), source as never, remote, { unkeyedBatches: 'trust' })).toMatchObject({
          kind: 'verbatim',
          segmentId,
        });
        return readEntry(bytes, {});
      });
      const numberOf = ({ payload }: Message) => payload[0] as number;
      for (const entry of written) expect(entry.map(numberOf)).toEqual(entry.map(numberOf).sort((a, b) => a - b));
      expect(
        written
          .flat()
          .map(numberOf)
          .sort((a, b) => a - b),
      ).toEqual(messages.map((_, i) => i));
    }),
  );
});
