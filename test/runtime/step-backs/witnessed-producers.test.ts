import { createLayout, type SendResult, writeEntry } from 'isthmus';
import { MemoryTopic } from 'isthmus/adapters/memory';
import { expect, it } from 'vitest';
import { SegmentEvidence } from '../../../src/runtime/step-backs/evidence.js';
import { witnessedOpen } from '../../../src/runtime/step-backs/witnessed-producers.js';

it('a lane fails at its first send if the remote lacks the copy that it has confirmed last', async () => {
  const topic = new MemoryTopic({ cluster: 'b', layout: createLayout({ segments: 1, nowMs: 1 }) });
  const remote = topic.remote('a');
  const lastCopies = [{ segmentId: 0, createdAtMs: 1, position: { ledgerId: 7n, entryId: 3n } }];
  const record = { session: 1, drained: false, skipped: [], checkpoints: new Map(), lastCopies };
  const evidence = new SegmentEvidence(record, remote, () => ({ cluster: 'b', ...topic.layout }));
  const results: SendResult[] = [];
  const opened = await witnessedOpen(remote, evidence)({ segmentId: 0, createdAtMs: 1 }, 0, (one) => results.push(one));
  const buffers = writeEntry([{ payload: new Uint8Array(1) }], { producerName: 'p', publishTimeMs: 0 });
  if (opened.type === 'opened') opened.producer.send({ position: { ledgerId: 7n, entryId: 4n }, buffers });
  await expect.poll(() => results).toEqual([{ type: 'unavailable', reason: expect.stringContaining('has confirmed') }]);
  expect(topic.entries(0)).toEqual([]);
});
