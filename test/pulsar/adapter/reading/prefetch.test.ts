import { expect, it } from 'vitest';
import { Prefetch } from '../../../../src/pulsar/adapter/reading/prefetch.js';
import { ReaderMemory } from '../../../../src/pulsar/adapter/reading/reader-memory.js';
import { MemoryBudget } from '../../../../src/supervisor/core/replication/index.js';
import { HandClock } from '../../../support/hand-clock.js';
import { writeEntry } from '../../../world/broker/entries.js';

it('a buffer whose entries have an overhead lets the broker send only as many small entries as fit with it', () => {
  const bytes = writeEntry({ producerName: 'p', sequenceId: 0, publishedAtMs: 1 }, [{ key: 'k', payload: 'x' }], false);
  const buffer = new Prefetch(100 * (bytes.length + 400), undefined, 400);
  let most = 0;
  for (let round = 0; round < 50; round++) {
    for (let permits = buffer.grant(); permits > 0; permits--)
      buffer.receive({ position: { ledgerId: 1n, entryId: 0n }, bytes }, true);
    most = Math.max(most, buffer.take(1_000).length);
  }
  expect(most).toBeGreaterThan(90);
  expect(most).toBeLessThanOrEqual(100);
});

it('readers stay within the budget and one entry each, although a broker delivers a whole batch for each permit', () => {
  const message = { key: 'k', payload: 'x'.repeat(1_000) };
  const outer = { producerName: 'p', sequenceId: 0, publishedAtMs: 1 };
  const bytes = writeEntry(outer, [message, ...Array.from({ length: 49 }, () => message)], false);
  const budget = new MemoryBudget(8_000_000);
  for (let reader = 0; reader < 50; reader++) {
    const buffer = new Prefetch(16_000_000, undefined, 0, new ReaderMemory(budget, new HandClock()));
    for (let permits = buffer.grant(); permits > 0;) {
      for (let read = Math.min(100, permits); read > 0; read--) {
        buffer.receive({ position: { ledgerId: 1n, entryId: 0n }, bytes }, true);
        permits += buffer.grant() - 50;
      }
    }
    expect(buffer.isEmpty).toBe(false);
  }
  expect(budget.heldBytes).toBeLessThan(budget.bytes + 50 * bytes.length);
});
