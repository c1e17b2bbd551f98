import { joinBuffers, writeEntry } from 'isthmus';
import { expect, it } from 'vitest';
import { Prefetch } from '../../../src/adapters/pulsar/reading/prefetch.js';

it('a reader asks for its share of the buffer, and for more when other readers have ended', () => {
  const bytes = joinBuffers(writeEntry([{ payload: Buffer.alloc(1_000) }], { producerName: 'p', publishTimeMs: 1 }));
  let share = 0.1;
  const buffer = new Prefetch(1_000 * bytes.length, () => share);
  const roundTrip = () => {
    const permits = buffer.grant();
    for (let i = 0; i < permits; i++) buffer.receive({ position: { ledgerId: 0n, entryId: 0n }, bytes }, true);
    return buffer.take(permits).length;
  };
  const most = () => Math.max(...Array.from({ length: 12 }, roundTrip));
  expect(most()).toBeCloseTo(100, -1);
  share = 1;
  expect(most()).toBeCloseTo(1_000, -1);
});
