import { expect, it } from 'vitest';
import { parseSourcePosition as at, encodeMessage, joinBuffers } from '../../src/core/entry/index.js';
import { entryChecksum, hasReached } from '../../src/core/replication/index.js';
import type { SubscriptionCluster } from '../../src/ports/index.js';
import { hasForgotten } from '../../src/runtime/subscriptions/stale-cursors.js';

const bytesOf = (text: string) =>
  joinBuffers(encodeMessage(Buffer.from(text), { outer: { producerName: 'app', sequenceId: 0n, publishTimeMs: 1 } }));

it.each<[string, boolean, Record<string, string>, string]>([
  ['still has the entry', false, { '1:0': 'old', '5:5': 'read' }, '5:5'],
  ['has deleted the entry and all older ones', false, { '9:0': 'new' }, '9:0'],
  ['has deleted all entries', false, {}, '9:0'],
  ['ends before the entry', true, { '5:4': 'old' }, '5:4'],
  ['has another entry at its position', true, { '5:5': 'new' }, '5:5'],
  ['keeps an older entry, and continues in an empty ledger', true, { '1:0': 'old' }, '9:0'],
  ['keeps an older entry, and has new ones in a later ledger', true, { '5:4': 'old', '9:0': 'new' }, '9:0'],
])('a segment that %s counts as restored: %s', async (_, expected, entries, end) => {
  const read: SubscriptionCluster['read'] = async (_, after, visit) => {
    for (const [position, text] of Object.entries(entries))
      if (!hasReached(after, at(position))) visit({ position: at(position), bytes: bytesOf(text) });
    return { reach: async () => undefined, close: async () => undefined };
  };
  const evidence = { position: at('5:5'), checksum: entryChecksum(bytesOf('read')) };
  const { signal } = new AbortController();
  expect(await hasForgotten({ read } as SubscriptionCluster, 0, evidence, at(end), signal)).toBe(expected);
});
