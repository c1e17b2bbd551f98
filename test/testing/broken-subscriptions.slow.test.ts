/** Runs the acceptance suite for `LockedSubscription` on faulty subscriptions. The suite must fail and name the broken rule. */
import type { LockedSubscription } from 'isthmus';
import { testLockedSubscription } from 'isthmus/testing';
import { expect, it } from 'vitest';
import { heldSubscriptionSetup } from '../support/memory-suites.js';
import { verdictOf } from '../support/verdict.js';

type Defect = (locked: LockedSubscription) => Partial<LockedSubscription>;

it.each<[string, Defect, RegExp]>([
  ['lets other consumers in', ({ close }) => ({ ends: async () => new Map(), close }), /locked has another consumer/],
  ['stays locked after it was closed', () => ({ close: async () => undefined }), /cannot be locked again/],
  [
    'returns the entries of only one segment',
    ({ read }) => ({ read: (visit) => read((id, entry) => (id === 1 ? visit(id, entry) : undefined)) }),
    /a read does not return the entries of a new subscription/,
  ],
  [
    'ends a read before the position of `upTo`',
    ({ read }) => ({
      read: (visit, options) =>
        read((id, entry) =>
          options?.upTo?.get(id)?.entryId === entry.position.entryId ? undefined : visit(id, entry),
        ),
    }),
    /a read with `upTo` leaves out an entry/,
  ],
  [
    'returns each entry only once',
    ({ read }) => {
      let isRead = false;
      return {
        read: async (visit) => {
          if (!isRead) await read(visit);
          isRead = true;
        },
      };
    },
    /a second read neither rejects nor returns the same entries/,
  ],
  [
    'ends each segment with its first entry',
    ({ ends }) => ({
      ends: async () => new Map([...(await ends())].map(([id, end]) => [id, { ...end, entryId: 0n }])),
    }),
    /the end of a segment is not the position of its last entry/,
  ],
  [
    'also acknowledges all entries before a single one',
    ({ acknowledge }) => ({
      acknowledge: (id, { upTo, entries }) => {
        const last = entries.at(-1)?.position ?? upTo;
        return acknowledge(id, { ...(last && { upTo: last }), entries });
      },
    }),
    /after an acknowledgement, a read returns the wrong entries/,
  ],
  [
    'acknowledges in all segments',
    ({ acknowledge }) => ({
      acknowledge: async (id, acknowledgement) => {
        await acknowledge(id, acknowledgement);
        await acknowledge(1 - id, { upTo: { ledgerId: BigInt(1 - id), entryId: 0n }, entries: [] });
      },
    }),
    /an acknowledgement on one segment counts on another/,
  ],
  [
    'acknowledges a batch completely, although some messages are not acknowledged',
    ({ acknowledge }) => ({
      acknowledge: (id, { entries, ...rest }) =>
        acknowledge(id, { ...rest, entries: entries.map(({ position }) => ({ position })) }),
    }),
    /after single messages were acknowledged, a read returns the wrong messages/,
  ],
])('the acceptance suite for LockedSubscription rejects a subscription that %s', async (_, defect, rule) => {
  const setup = () => {
    const good = heldSubscriptionSetup();
    const lock = async () => {
      const locked = await good.lock();
      return { ...locked, ...defect(locked) };
    };
    return { ...good, lock };
  };
  expect(await verdictOf((test) => testLockedSubscription(setup, test))).toMatch(rule);
});
