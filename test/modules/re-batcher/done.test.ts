/**
 * Tests that each message is stored exactly once if an entry is sent in several attempts while the layout of the remote changes.
 */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { MessageFields } from '../../../src/modules/entry/index.js';
import {
  coversMessage,
  type Rectangle,
  type RemoteLayout,
  type SourceSegment,
} from '../../../src/modules/fit-checks/internal.js';
import { rebatch } from '../../../src/modules/re-batcher/index.js';
import { FULL_RANGE, hashKey } from '../../../src/modules/ring/index.js';
import { cases } from '../../support/cases.js';
import {
  batch,
  batchOf,
  bodiesOf,
  bucketHashOf,
  classicRemote,
  FIVE_MIB,
  keysIn,
  message,
  OPTIONS,
  partLength,
  remoteOf,
  WHOLE_SOURCE,
} from '../../support/rebatch.js';
import { arbRemoteHistory, arbRemoteLayout, arbSourceSegment } from '../../support/remote-values.js';

const KEYS = keysIn(FULL_RANGE);

/** Messages with or without keys. Each has a different body. */
const arbMessages = fc
  .array(
    fc.record({
      key: fc.option(fc.oneof(fc.constantFrom('k1', 'd', '', 'key-30884', 'key-57996'), fc.constantFrom(...KEYS)), {
        freq: 4,
        nil: undefined,
      }),
      orderingKey: fc.option(
        fc.constantFrom('o1', 'o2', 'd').map((text) => Buffer.from(text)),
        { freq: 3, nil: undefined },
      ),
    }),
    { minLength: 1, maxLength: 12 },
  )
  .map((list) =>
    list.map(({ key, orderingKey }, i): MessageFields => {
      return { ...message(key, `body ${i}`), ...(orderingKey === undefined ? {} : { orderingKey }) };
    }),
  );

/**
 * Delivers a batch in several attempts. The remote acknowledges only some parts in each attempt, and all parts in the last one.
 * Returns the bodies of all acknowledged messages.
 */
function deliver(
  messages: readonly MessageFields[],
  source: SourceSegment,
  attempts: readonly { readonly remote: RemoteLayout; readonly acknowledged: number; readonly tight: boolean }[],
  last: RemoteLayout,
): string[] {
  const entry = batch(messages);
  const done: Rectangle[] = [];
  const delivered: string[] = [];
  const attempt = (remote: RemoteLayout, acknowledged: number, maxEntryBytes: number) => {
    const parts = rebatch(entry, source, remote, { ...OPTIONS, done: [...done], maxEntryBytes });
    for (const [i, part] of parts.entries()) {
      if (((acknowledged >> (i % 30)) & 1) === 0) continue;
      delivered.push(...bodiesOf(part));
      done.push(part.rectangle);
    }
  };
  // Find the smallest entry size limit under which every message still fits into a part of its own.
  const alone = (remote: RemoteLayout) =>
    messages.flatMap((m) => rebatch(batch([m]), source, remote, OPTIONS).map(partLength));
  const canCut = new Set(messages.map(bucketHashOf)).size === messages.length;
  for (const { remote, acknowledged, tight } of attempts) {
    attempt(remote, acknowledged, tight && canCut ? Math.max(...alone(remote)) + 8 : FIVE_MIB);
  }
  attempt(last, -1, FIVE_MIB);
  expect(rebatch(entry, source, last, { ...OPTIONS, done })).toEqual([]);
  return delivered;
}

const arbAttempt = { acknowledged: fc.nat({ max: 2 ** 30 - 1 }), tight: fc.boolean() };

function expectOnce(messages: readonly MessageFields[], delivered: readonly string[]): void {
  const bodies = messages.map(({ payload }) => Buffer.from(payload).toString('utf8'));
  expect([...delivered].sort()).toEqual([...bodies].sort());
}

describe('re-batching without acknowledged messages', () => {
  it('each message is stored once while the remote splits and merges segments and changes their buckets', async () => {
    const attempts = arbRemoteHistory({ maxSteps: 5 }).chain((remotes) =>
      fc.tuple(...remotes.map((remote) => fc.record({ remote: fc.constant(remote), ...arbAttempt }))),
    );
    await fc.assert(
      fc.property(arbMessages, arbSourceSegment(), attempts, (messages, source, list) => {
        const last = list.at(-1)?.remote ?? remoteOf([0]);
        expectOnce(messages, deliver(messages, source, list, last));
      }),
      { numRuns: cases(250) },
    );
  });

  it('each message is stored exactly once even if the remote has an arbitrary new layout, classic or scalable, at each send attempt', async () => {
    const attempts = fc.array(fc.record({ remote: arbRemoteLayout(), ...arbAttempt }), { maxLength: 5 });
    await fc.assert(
      fc.property(arbMessages, arbSourceSegment(), attempts, arbRemoteLayout(), (messages, source, list, last) => {
        expectOnce(messages, deliver(messages, source, list, last));
      }),
      { numRuns: cases(250) },
    );
  });

  it('if the remote merges segments between two attempts to send a batch, the second attempt has only the messages that are not stored', () => {
    const entry = batchOf(['d', 'a', 'c', 'b']);
    const [lower] = rebatch(entry, WHOLE_SOURCE, remoteOf([0, 0x8000]), OPTIONS);
    const done = lower === undefined ? [] : [lower.rectangle];
    const [rest, ...more] = rebatch(entry, WHOLE_SOURCE, remoteOf([0]), { ...OPTIONS, done });
    expect(more).toEqual([]);
    expect(rest && bodiesOf(rest)).toEqual(['body 2', 'body 3']);
    expect(rest?.rectangle).toEqual({ range: FULL_RANGE, buckets: FULL_RANGE });
    expect(rest?.lowestHash).toBe(0x7e03);
  });

  it("a fully replicated batch is not resent after the remote segment splits, even if one of its keys hashes outside the source segment's range", () => {
    const source: SourceSegment = { segmentId: 5, range: { start: 0, end: 0x7fff }, legacy: false };
    const entry = batchOf(['d', 'k2', 'a']);
    const [first] = rebatch(entry, source, remoteOf([0, 0x8000]), OPTIONS);
    expect(first && bodiesOf(first)).toEqual(['body 0', 'body 1', 'body 2']);
    const done = first === undefined ? [] : [first.rectangle];
    expect(rebatch(entry, source, remoteOf([0, 0x2000, 0x4000, 0x8000]), { ...OPTIONS, done })).toEqual([]);
  });

  it('parts that were stored in partitions of a classic remote topic are not sent again after its migration to a scalable one (E9 hashed bytes)', () => {
    const entry = batchOf(['k1', 'b', 'key-1', undefined]);
    const parts = rebatch(entry, { ...WHOLE_SOURCE, segmentId: 3 }, classicRemote(4), OPTIONS);
    expect(parts.map((part) => [part.segmentId, ...bodiesOf(part)])).toEqual([
      [0, 'body 2'],
      [2, 'body 0'],
      [3, 'body 1', 'body 3'],
    ]);
    const [zero, two] = parts;
    const done = [zero, two].flatMap((part) => (part === undefined ? [] : [part.rectangle]));
    const rest = rebatch(entry, { ...WHOLE_SOURCE, segmentId: 3 }, remoteOf([0, 0x4000]), { ...OPTIONS, done });
    expect(rest.map((part) => [part.segmentId, ...bodiesOf(part)])).toEqual([
      [0, 'body 3'],
      [1, 'body 1'],
    ]);
  });

  it('after a split, messages without a key stay with a successor of their segment (R3 messages without a key)', () => {
    const source: SourceSegment = { segmentId: 1, range: FULL_RANGE, legacy: true };
    const entry = batchOf(['d', undefined, 'c']);
    const parts = rebatch(entry, source, remoteOf([0, 0x8000]), OPTIONS);
    expect(parts.map(bodiesOf)).toEqual([['body 0'], ['body 1', 'body 2']]);
    for (const [i, rest] of [
      [0, ['body 1', 'body 2']],
      [1, ['body 0']],
    ] as const) {
      const done = parts.slice(i, i + 1).map(({ rectangle }) => rectangle);
      const again = rebatch(entry, source, remoteOf([0, 0x8000, 0xc000]), { ...OPTIONS, done });
      expect(again.flatMap(bodiesOf).sort()).toEqual(rest);
    }
  });

  it('if the remote has stored only some messages of a part, the missing messages are resent with the same source position (R11 parts)', () => {
    const entry = batchOf(['d', 'a', 'c', 'b']);
    const [whole] = rebatch(entry, WHOLE_SOURCE, remoteOf([0]), OPTIONS);
    const rectangle = whole?.rectangle ?? expect.fail('no part');
    const done = [{ ...rectangle, buckets: { start: 0, end: 0x69b2 } }];
    const [rest] = rebatch(entry, WHOLE_SOURCE, remoteOf([0]), { ...OPTIONS, done });
    expect(rest?.position).toEqual(whole?.position);
    expect(rest?.lowestHash).toBe(0x7e03);
    expect(rest && bodiesOf(rest)).toEqual(['body 2', 'body 3']);
  });

  it('coversMessage is true for a message whose hashes are in at least one stored range, and a range includes its first and last hash', () => {
    const rectangles: Rectangle[] = [
      { range: { start: 0x2719, end: 0x2719 }, buckets: { start: 0x1473, end: 0x1473 } },
      { range: { start: 0, end: 0x1fff }, buckets: FULL_RANGE },
    ];
    const source: SourceSegment = { segmentId: 0, range: { start: 0x4000, end: 0xffff }, legacy: false };
    const at = (segment: number, bucket: number) =>
      coversMessage(rectangles, source, segment * 0x10000 + 0xabc, bucket);
    expect([at(0x2719, 0x1473), at(0x2719, 0x1474), at(0x271a, 0x1473), at(0x1fff, 0), at(0x2000, 0)]).toEqual([
      true,
      false,
      false,
      true,
      false,
    ]);
    expect(coversMessage([], source, hashKey('d'), 0x1473)).toBe(false);
    expect(coversMessage(rectangles, source, -1, 0)).toBe(false);
    expect(coversMessage(rectangles, { ...source, range: { start: 0x10, end: 0xff } }, -1, 0)).toBe(true);
  });
});

it('rebatch loses no messages after an earlier call has thrown on a malformed list of already stored hash ranges', () => {
  const keys = KEYS.slice(0, 200);
  const entry = batch(keys.map((key) => message(key, key)));
  const remote = remoteOf([0, 0x8000]);
  const invalid = [{ buckets: { start: 0xf000, end: 0xffff } }] as unknown as readonly Rectangle[];
  expect(() => rebatch(entry, WHOLE_SOURCE, remote, { ...OPTIONS, done: invalid })).toThrow();
  expect(rebatch(entry, WHOLE_SOURCE, remote, OPTIONS).flatMap(bodiesOf)).toHaveLength(keys.length);
});
