/** Tests how a subscription failover carries acknowledgements over from one cluster to another. */
import { expect, it } from 'vitest';
import { encodeMessage, joinBuffers, parseEntry, restamp } from '../../../../src/modules/entry/index.js';
import { Unacknowledged } from '../../../../src/supervisor/core/subscriptions/index.js';
import { batch, message } from '../../../support/rebatch.js';
import { retainedBy } from '../../../support/retained.js';

it('after consumers fail over from cluster A to B, a message on B stays unacknowledged if its producer excluded it from replication to A', () => {
  const unacknowledged = new Unacknowledged('a', new Map([['b', []]]), {});
  const remaining = (replicateTo: readonly string[]) => {
    const outer = { producerName: 'app', sequenceId: 1n, publishTimeMs: 0, replicateTo };
    const bytes = joinBuffers(encodeMessage(new Uint8Array(1), { outer }));
    return unacknowledged.remaining({ position: { ledgerId: 1n, entryId: 0n }, bytes }, 'b');
  };
  expect(remaining([])).toBe('none');
  expect(remaining(['a', 'c'])).toBe('none');
  expect(remaining(['c'])).toBe('all');
});

it("subscription failover does not acknowledge a message that Pulsar's built-in replication copied from a third cluster", () => {
  const unacknowledged = new Unacknowledged('a', new Map([['b', []]]), {});
  const outer = { producerName: 'app', sequenceId: 1n, publishTimeMs: 0, replicatedFrom: 'c' };
  const bytes = joinBuffers(encodeMessage(new Uint8Array(1), { outer }));
  expect(unacknowledged.remaining({ position: { ledgerId: 1n, entryId: 0n }, bytes }, 'b')).toBe('all');
});

it('acknowledgements of single messages in an encrypted batch carry over to another cluster without decrypting the batch', () => {
  const position = { ledgerId: 1n, entryId: 0n };
  const outer = { encryptionKeys: [{ key: 'k', value: Uint8Array.of(1) }] };
  const { bytes } = batch([message('x', '1'), message('y', '2'), message('z', '3')], { outer });
  const copy = joinBuffers(restamp(parseEntry(bytes), { replicatedFrom: 'b', sourcePosition: position }));
  const unacknowledged = new Unacknowledged('a', new Map([['b', []]]), {});
  unacknowledged.add({ position: { ledgerId: 7n, entryId: 0n }, bytes: copy, ackSet: [0b101n] });
  expect(unacknowledged.remaining({ position, bytes }, 'b')).toEqual([0b101n]);
});

it('a message that its first cluster has forgotten counts as missed, also if another one has got its position', () => {
  const position = { ledgerId: 1n, entryId: 0n };
  const original = (publishTimeMs: number) =>
    joinBuffers(encodeMessage(new Uint8Array(1), { outer: { producerName: 'app', sequenceId: 1n, publishTimeMs } }));
  const outcome = (...unread: number[]) => {
    const unacknowledged = new Unacknowledged('a', new Map([['b', []]]), {});
    for (const atMs of unread) {
      const bytes = joinBuffers(restamp(parseEntry(original(atMs)), { replicatedFrom: 'b', sourcePosition: position }));
      unacknowledged.add({ position: { ledgerId: 7n, entryId: BigInt(atMs) }, bytes });
    }
    return [unacknowledged.remaining({ position, bytes: original(2_000) }, 'b'), unacknowledged.notFound];
  };
  expect(outcome(2_000)).toEqual(['all', 0]);
  expect(outcome(1_000, 2_000)).toEqual(['all', 1]);
  expect(outcome(1_000)).toEqual(['all', 1]);
});

it('a backlog beyond the detailed entries keeps exactly its open messages, and counts those that the other cluster lacks', () => {
  const outer = { producerName: 'app', sequenceId: 1n, publishTimeMs: 0 };
  const bytes = joinBuffers(encodeMessage(new Uint8Array(1), { outer }));
  const at = (index: number) => ({ ledgerId: 1n, entryId: BigInt(index) });
  const copyOf = (index: number, part?: number) => {
    const sourcePosition = { ...at(index), ...(part !== undefined && { part }) };
    return {
      position: at(index),
      bytes: joinBuffers(restamp(parseEntry(bytes), { replicatedFrom: 'a', sourcePosition })),
    };
  };
  const [total, consumed, lacking] = [24_000, [5, 23_000], [7, 23_007, 23_999]];
  const unacknowledged = new Unacknowledged('a', new Map(), {});
  const all = Array.from({ length: total }, (_, index) => index);
  for (const index of all) if (!consumed.includes(index)) unacknowledged.add({ position: at(index), bytes });
  const copies = [...all, 22_000].filter((index) => !lacking.includes(index));
  const passed = copies.filter(
    (index) => unacknowledged.remaining(copyOf(index, index % 2 || undefined), 'b') === 'none',
  );
  expect([passed, unacknowledged.notFound]).toEqual([consumed, lacking.length]);
});

it('a backlog with too many gaps needs no more memory, and keeps the entries in its later gaps as unproven', () => {
  const outer = { producerName: 'app', sequenceId: 1n, publishTimeMs: 0 };
  const bytes = joinBuffers(encodeMessage(new Uint8Array(1), { outer }));
  const at = (index: number) => ({ ledgerId: 1n, entryId: BigInt(index * 1_024) });
  const unacknowledged = new Unacknowledged('a', new Map(), {});
  const neededAt = (index: number) => {
    const copy = restamp(parseEntry(bytes), { replicatedFrom: 'a', sourcePosition: at(index) });
    return unacknowledged.needed({ position: at(index), bytes: joinBuffers(copy) }, 'b');
  };
  const retainedAfter = (first: number, end: number) => {
    for (let index = first; index < end; index++) unacknowledged.add({ position: at(index), bytes });
    return retainedBy([unacknowledged]);
  };
  retainedAfter(0, 25_000);
  expect([24_000, 24_000.5].map(neededAt)).toEqual(['all', 'none']);
  expect(retainedAfter(25_000, 31_000)).toBe(retainedAfter(31_000, 40_000));
  expect([5, 5.5, 39_000, 39_000.5, 40_000].map(neededAt)).toEqual(['all', 'none', 'unproven', 'unproven', 'none']);
});
