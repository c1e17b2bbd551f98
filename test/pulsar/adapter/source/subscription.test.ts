/** A segment that was sealed during the first start has never had the subscription. Only a later absence is an expiry. */
import { expect, it, vi } from 'vitest';
import {
  SourceSubscription,
  type SourceSubscriptionOptions,
} from '../../../../src/pulsar/adapter/source/subscription.js';

const NOW_MS = 600_000;

/** Returns the noted expiries. The segment has a note, and `looks` are the answers to whether it has the subscription. */
async function expiriesAfter(state: 'active' | 'sealed', looks: (boolean | undefined)[]) {
  const noteExpired = vi.fn();
  const options = {
    subscription: 'isthmus.b',
    clock: { now: () => NOW_MS },
    requests: { isOnSegment: async () => looks.shift(), hasSubscription: async (name: string) => name === 'isthmus.b' },
    topics: { load: async () => ({ segments: new Map([[0, { state, createdAtMs: 1 }]]) }) },
    notes: { load: async () => [{ segmentId: 0 }], causes: { noteExpired } },
  };
  await new SourceSubscription(options as unknown as SourceSubscriptionOptions).noteIfMissing(0, 'segment');
  return noteExpired.mock.calls;
}

it.each(['sealed', 'active'] as const)(
  'a segment that lacks the subscription after its first note has expired: %s',
  async (state) => {
    expect(await expiriesAfter(state, [false, false])).toEqual([[state, NOW_MS]]);
  },
);

it('the expiry is noted although the segment is pruned meanwhile', async () => {
  expect(await expiriesAfter('sealed', [false, undefined])).toEqual([['sealed', NOW_MS]]);
});

it.each(['sealed', 'active'] as const)(
  'a note that another process has stored since the look proves no expiry: %s',
  async (state) => {
    expect(await expiriesAfter(state, [false, true])).toEqual([]);
  },
);
