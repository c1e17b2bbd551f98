/** How long the search for partly acknowledged batches waits for a broker that delivers nothing. */
import { expect, it, vi } from 'vitest';
import { Notifier } from '../../../../src/platform/index.js';
import type { PulsarClient } from '../../../../src/pulsar/adapter/protocol/index.js';
import { HeldPartition } from '../../../../src/pulsar/adapter/subscriptions/held-partition.js';
import { at, batch } from '../../classic/pair.js';

it.each([
  ['waits for a first delivery that the broker owes', at(1), 20, { found: 1, polls: 20 }],
  ['ends if that delivery never comes', at(1), 99, { found: 0, polls: 60 }],
  ['ends soon if a transaction holds the whole backlog back', at(0), 99, { found: 0, polls: 6 }],
])('the search %s', async (_, last, deliveringPoll, expected) => {
  const consumer = {
    flow: () => undefined,
    lastMessageId: async () => ({ type: 'answered', last, markDelete: at(0) }),
  };
  const client = { subscribe: async () => ({ type: 'subscribed', consumer }) } as unknown as PulsarClient;
  const held = await HeldPartition.lock({ client, cluster: 'east' }, 0, { topic: 'orders', subscription: 'billing' });
  const seen = { found: 0, polls: 0 };
  const waits = vi.spyOn(Notifier.prototype, 'changedWithin').mockImplementation(async () => {
    if (++seen.polls === deliveringPoll) held.onEntry({ ...at(1), bytes: batch(['one', 'two']), ackSet: [1n] });
  });
  const reading = held.readBatches(
    { last: at(1), acknowledged: at(0) },
    () => seen.found++,
    new AbortController().signal,
  );
  await reading.finally(() => waits.mockRestore());
  expect(seen).toEqual(expected);
});
