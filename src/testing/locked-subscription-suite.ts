/**
 * Acceptance suite for `LockedSubscription`. Pass `it` or `test` of your test runner, and a `setup` that creates a fresh topic for
 * each test. Each failure message names the broken rule.
 */
import { countMessages, formatSourcePosition, type SourcePosition } from '../modules/entry/index.js';
import type {
  Acknowledgement,
  BacklogReadOptions,
  DeliveredEntry,
  LockedSubscription,
} from '../supervisor/ports/index.js';
import {
  check,
  checkEqual,
  needed,
  type RegisterTest,
  rejects,
  type SuiteSetup,
  testsOf,
  type WithOptionalSplit,
} from './suite/index.js';

/** A fresh topic with a subscription, but without entries. */
export interface LockedSubscriptionSetup extends SuiteSetup {
  /** The ids of two active segments of the topic. The suite also takes one, from a host with one log for each topic. */
  readonly segmentIds: readonly [number, number];
  /** Returns a new `LockedSubscription` handle on each call. All handles refer to the same subscription. */
  lock(): Promise<LockedSubscription> | LockedSubscription;
  /** Stores one entry, a batch with this number of messages. */
  append(segmentId: number, messages: number): Promise<void> | void;
  /** Splits an active segment into two new ones, which seals the old one. */
  split(segmentId: number): Promise<void> | void;
}

/** The setup of `testLockedSubscription` for any host: it may have only one segment, and no `split`. */
export type MinimalLockedSubscriptionSetup = Omit<WithOptionalSplit<LockedSubscriptionSetup>, 'segmentIds'> & {
  readonly segmentIds: readonly [number, number?];
};

/** Registers the tests of `LockedSubscription`. */
export function testLockedSubscription(
  setup: () => Promise<MinimalLockedSubscriptionSetup> | MinimalLockedSubscriptionSetup,
  test: RegisterTest,
): void {
  const it = testsOf('LockedSubscription', setup, test);

  it('a subscription is locked from the first call on a handle until that handle is closed, and other handles are refused', async ({
    lock,
  }) => {
    const first = await lock();
    await first.ends();
    for (let i = 0; i < 2; i++) {
      const other = await lock();
      check(await rejects(other.ends()), 'a subscription that is locked has another consumer');
      await other.close();
    }
    await first.close();
    const next = await lock();
    check(!(await rejects(next.ends())), 'a subscription cannot be locked again after it was closed');
    await next.close();
  });

  it('a read returns all entries in order, even of sealed segments, and the reported end of a segment is its last entry', async ({
    segmentIds: [segmentId, otherId],
    lock,
    append,
    split,
  }) => {
    for (const messages of [1, 3, 2]) await append(segmentId, messages);
    if (otherId !== undefined) await append(otherId, 4);
    await split?.(segmentId);
    const locked = await lock();
    const ends = await locked.ends();
    const found = await readAll(locked);
    const again = await readAll(locked).catch(() => found);
    const [first, second] = [found, again].map((all) => [...all.values()].flat().map(placeOf));
    checkEqual(second, first, 'a second read neither rejects nor returns the same entries');
    await locked.close();
    for (const [id, sizes] of [
      [segmentId, [1, 3, 2]],
      [otherId, [4]],
    ] as const) {
      if (id === undefined) continue;
      const entries = found.get(id) ?? [];
      const rule = 'a read does not return the entries of a new subscription';
      checkEqual(
        entries.map(({ bytes }) => countMessages(bytes)),
        sizes,
        rule,
      );
      checkEqual(ends.get(id), entries.at(-1)?.position, 'the end of a segment is not the position of its last entry');
    }
    needed(split, 'split', 'sealed segments');
  });

  it('after `cover`, a read with `upTo` returns at least the entries up to those positions', async (topic) => {
    const ids = topic.segmentIds.filter((id) => id !== undefined);
    for (const id of ids) for (let i = 0; i < 3; i++) await topic.append(id, 1);
    const all = await remaining(topic);
    const wanted = new Map(ids.map((id, i) => [id, all.get(id)?.slice(0, 2 - i) ?? []]));
    const upTo = new Map(
      [...wanted].flatMap(([id, entries]) => entries.slice(-1).map(({ position }) => [id, position] as const)),
    );
    const locked = await topic.lock();
    try {
      await locked.cover?.();
      const found = await readAll(locked, { upTo, signal: new AbortController().signal });
      for (const [id, entries] of wanted) {
        const first = (found.get(id) ?? []).slice(0, entries.length);
        checkEqual(first.map(placeOf), entries.map(placeOf), 'after `cover`, a read with `upTo` leaves out an entry');
      }
    } finally {
      await locked.close();
    }
  });

  it('an acknowledgement covers exactly the entries that it names, and is kept after the subscription was closed', async (topic) => {
    const [segmentId, otherId] = topic.segmentIds;
    for (let i = 0; i < 6; i++) await topic.append(segmentId, 1);
    if (otherId !== undefined) await topic.append(otherId, 1);
    const all = (await remaining(topic)).get(segmentId) ?? [];
    const at = (index: number) => ({ position: all[index]?.position as SourcePosition });
    const steps: readonly (readonly [Acknowledgement, readonly number[]])[] = [
      [{ entries: [at(4)] }, [0, 1, 2, 3, 5]],
      [{ upTo: at(0).position, entries: [at(2)] }, [1, 3, 5]],
      [{ upTo: at(1).position, entries: [] }, [3, 5]],
      [{ upTo: at(0).position, entries: [] }, [3, 5]],
      [{ upTo: at(5).position, entries: [] }, []],
    ];
    for (const [acknowledgement, left] of steps) {
      await acknowledge(topic, segmentId, acknowledgement);
      const found = await remaining(topic);
      const [positions, expected] = [found.get(segmentId) ?? [], left.map(at)].map((entries) => entries.map(placeOf));
      checkEqual(positions, expected, 'after an acknowledgement, a read returns the wrong entries');
      if (otherId === undefined) continue;
      checkEqual(found.get(otherId)?.length, 1, 'an acknowledgement on one segment counts on another');
    }
    const last = at(5).position;
    const next = { ...last, entryId: last.entryId + 1n };
    for (const early of [{ upTo: next, entries: [] }, { entries: [{ position: next }] }]) {
      const isRefused = await rejects(acknowledge(topic, segmentId, early));
      check(isRefused, 'an entry can be acknowledged before it exists');
    }
    await topic.append(segmentId, 1);
    checkEqual((await remaining(topic)).get(segmentId)?.length, 1, 'a new entry is acknowledged');
  });

  it('single messages of a batch can be acknowledged, and no acknowledgement takes back an earlier one', async (topic) => {
    const [segmentId] = topic.segmentIds;
    await topic.append(segmentId, 70);
    const position = (await remaining(topic)).get(segmentId)?.[0]?.position as SourcePosition;
    const steps = [
      { unacknowledged: [1, 63, 64, 69], left: [1, 63, 64, 69] },
      { unacknowledged: [0, 1, 64, 69], left: [1, 64, 69] },
      { unacknowledged: [2, 69], left: [69] },
      { unacknowledged: [1], left: [] },
    ];
    for (const { unacknowledged, left } of steps) {
      await acknowledge(topic, segmentId, { entries: [{ position, ackSet: ackSetOf(unacknowledged) }] });
      const [entry] = (await remaining(topic)).get(segmentId) ?? [];
      const found = entry === undefined ? [] : messagesIn(entry);
      checkEqual(found, left, 'after single messages were acknowledged, a read returns the wrong messages');
    }
  });
}

async function readAll(
  locked: LockedSubscription,
  options?: BacklogReadOptions,
): Promise<ReadonlyMap<number, readonly DeliveredEntry[]>> {
  const found = new Map<number, DeliveredEntry[]>();
  await locked.read((segmentId, entry) => found.set(segmentId, [...(found.get(segmentId) ?? []), entry]), options);
  return found;
}

async function remaining({ lock }: MinimalLockedSubscriptionSetup) {
  const locked = await lock();
  const found = await readAll(locked);
  await locked.close();
  return found;
}

async function acknowledge(
  { lock }: MinimalLockedSubscriptionSetup,
  segmentId: number,
  acknowledgement: Acknowledgement,
) {
  const locked = await lock();
  await locked.ends();
  try {
    await locked.acknowledge(segmentId, acknowledgement);
  } finally {
    await locked.close();
  }
}

const placeOf = ({ position }: Pick<DeliveredEntry, 'position'>) => formatSourcePosition(position);

/** Returns the ack set of a batch of up to 128 messages. The bits at the given indexes are 1, which means unacknowledged. */
function ackSetOf(messages: readonly number[]): readonly bigint[] {
  const bits = messages.reduce((sum, index) => sum | (1n << BigInt(index)), 0n);
  return [bits, bits >> 64n].map((word) => BigInt.asIntN(64, word));
}

/** Returns the indexes of the messages that are not acknowledged. */
function messagesIn({ bytes, ackSet }: DeliveredEntry): readonly number[] {
  const isLeft = (index: number) => ackSet === undefined || ((ackSet[index >> 6] ?? 0n) >> BigInt(index & 63)) & 1n;
  return Array.from({ length: countMessages(bytes) }, (_, index) => index).filter(isLeft);
}
