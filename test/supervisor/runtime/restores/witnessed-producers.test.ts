import {
  type CursorRecord,
  createLayout,
  type RemoteTopic,
  type Send,
  type SendResult,
  type SourcePosition,
  writeEntry,
} from 'isthmus';
import { MemoryTopic } from 'isthmus/adapters/memory';
import { describe, expect, it } from 'vitest';
import { SegmentEvidence } from '../../../../src/supervisor/runtime/restores/evidence.js';
import { witnessedOpen } from '../../../../src/supervisor/runtime/restores/witnessed-producers.js';

const SOURCE = { segmentId: 0, createdAtMs: 1 };
const at = (entryId: bigint) => ({ ledgerId: 7n, entryId });
const emptyTopic = () => new MemoryTopic({ cluster: 'b', layout: createLayout({ segments: 1, nowMs: 1 }) });

/** Sends one entry through a new lane whose evidence has the copy of 7:3. */
async function resultOf(topic: MemoryTopic, send: Omit<Send, 'buffers'>) {
  const remote = topic.remote('a');
  const lastCopies = [{ segmentId: 0, createdAtMs: 1, position: at(3n) }];
  const record = { session: 1, drained: false, skipped: [], checkpoints: new Map(), lastCopies };
  const evidence = new SegmentEvidence(record, remote, () => ({ cluster: 'b', ...topic.layout }));
  const results: SendResult[] = [];
  const opened = await witnessedOpen(remote, evidence)(SOURCE, 0, (one) => results.push(one));
  if (opened.type !== 'opened') throw new Error(opened.type);
  const buffers = writeEntry([{ payload: new Uint8Array(1) }], { producerName: 'p', publishTimeMs: 0 });
  opened.producer.send({ ...send, buffers });
  await expect.poll(() => results).toHaveLength(1);
  await opened.producer.close();
  return results[0];
}

it('a lane fails at its first send if the remote lacks the copy that it has confirmed last', async () => {
  const topic = emptyTopic();
  const result = await resultOf(topic, { position: at(4n), previous: undefined });
  expect(result).toEqual({ type: 'unavailable', reason: expect.stringContaining('has confirmed') });
  expect(topic.entries(0)).toEqual([]);
});

it.each([
  ['follows no entry', null, [6n], 3n],
  ['follows an entry before the confirmed copy', at(1n), [6n], 3n],
  ['follows an entry after the confirmed copy', at(5n), [6n], 5n],
  ['was given up before a crash', at(1n), [2n], 6n],
  ['follows one that was given up', at(1n), [2n, 4n], 3n],
])('an incomplete message that %s does not lower the watermark', async (_, completeTo, firsts, watermark) => {
  const topic = emptyTopic();
  await resultOf(topic, { position: at(3n), previous: undefined });
  const send = { position: at(6n), previous: undefined, completeTo, incomplete: firsts.map(at) };
  expect(await resultOf(topic, send)).toMatchObject({ type: 'stored' });
  expect(await topic.remote('a').watermark(SOURCE, 0)).toMatchObject({ watermark: at(watermark) });
});

/** Returns a function that opens a lane and sends one entry. The remote gives each send the same answer. */
function lanesTo(answer: SendResult, cursor: Partial<CursorRecord> = {}, watermark?: SourcePosition) {
  const topic = emptyTopic();
  const sends: Send[] = [];
  const open: RemoteTopic['open'] = async (_source, _segmentId, onResult) => {
    const send = (one: Send) => {
      sends.push(one);
      onResult(answer);
    };
    const producer = { send, barrier: async () => at(0n), close: async () => undefined };
    return { type: 'opened', producer, ...(watermark && { watermark }) };
  };
  const remote = { ...topic.remote('a'), open };
  const record = { session: 1, drained: false, skipped: [], checkpoints: new Map(), ...cursor };
  const witnessed = witnessedOpen(
    remote,
    new SegmentEvidence(record, remote, () => ({ cluster: 'b', ...topic.layout })),
  );
  const buffers = writeEntry([{ payload: new Uint8Array(1) }], { producerName: 'p', publishTimeMs: 0 });
  return async (position: SourcePosition) => {
    const results: SendResult[] = [];
    const opened = await witnessed(SOURCE, 0, (one) => results.push(one));
    if (opened.type === 'opened') opened.producer.send({ position, previous: undefined, buffers });
    return { result: results[0]?.type, previous: sends.at(-1)?.previous };
  };
}

describe.each([
  [{ type: 'duplicate' }, at(4n)],
  [
    { type: 'partial', partial: 9 },
    { ...at(4n), part: 9 },
  ],
] as const)('the answer %j', (answer, watermark) => {
  it('makes a lane open again if no watermark explains it, but only once while the watermark stays', async () => {
    const send = lanesTo(answer);
    expect((await send(at(4n))).result).toBe('ambiguous');
    expect((await send(at(4n))).result).toBe(answer.type);
  });

  it('reaches the lane if the watermark of the opening explains it', async () => {
    const send = lanesTo(answer, {}, watermark);
    expect((await send(at(4n))).result).toBe(answer.type);
  });
});

it('a send under a new producer name follows only the copies under that name', async () => {
  const lastCopies = [{ segmentId: 0, createdAtMs: 1, position: at(3n) }];
  const send = lanesTo({ type: 'stored' }, { lastCopies, renamed: { atMs: 2, after: at(9n) } });
  expect((await send(at(4n))).previous).toBeUndefined();
  expect((await send(at(5n))).previous).toEqual(at(4n));
});
