/** Compares whole topics in memory that a replicator has copied, and repairs them. */
import { readEntry } from 'isthmus';
import { mergeSegments, parseEntry, pruneSegment, restamp, splitSegment } from 'isthmus/core';
import { describe, expect, it } from 'vitest';
import { joinBuffers } from '../../../../src/modules/entry/index.js';
import type { MemoryTopic } from '../../../../src/supervisor/adapters/memory/index.js';
import type { CompareStep } from '../../../../src/supervisor/runtime/audit/index.js';
import { single } from '../../../support/rebatch.js';
import { interrupted, Stage, type StageOptions, type Stored } from './stage.js';

async function replicated(count: number, options?: StageOptions): Promise<Stage> {
  const stage = new Stage(options);
  stage.start();
  stage.writeMany(count);
  await stage.advance();
  return stage;
}

const split = (stage: Stage, topic: MemoryTopic, segmentId = 0) =>
  topic.change((layout) => splitSegment(layout, segmentId, { nowMs: stage.clock.now() }));
const prune = (topic: MemoryTopic) =>
  topic.change((layout) => (layout.segments.has(0) ? pruneSegment(layout, 0) : layout));
const payloadsOf = (copies: readonly Stored[]) =>
  copies.flatMap(({ bytes }) => readEntry(bytes, {})).map(({ payload }) => Buffer.from(payload).toString());
const TWENTY = Array.from({ length: 20 }, (_, i) => i);

describe('the result of verify', () => {
  it('a topic and its complete copy are equal', async () => {
    const stage = await replicated(50, { segments: [1, 3] });
    expect(await stage.verify()).toMatchObject({ result: 'equal', compared: 50, notCompared: [], events: [] });
  });

  it('messages that a start at the end has left out are missing, and a repair sends them', async () => {
    const stage = new Stage({ isVague: true });
    stage.writeMany(50);
    stage.start({ startAt: 'latest' });
    await stage.advance();
    expect(await stage.verify()).toMatchObject({ result: 'different', compared: 50, missing: 50 });
    expect(await stage.verify({ repair: stage.repair })).toMatchObject({ result: 'equal', missing: 50, repaired: 50 });
    expect(await stage.verify()).toMatchObject({ result: 'equal', compared: 50, missing: 0, sentAgain: 50 });
    expect(stage.messagesOnB).toBe(50);
  });

  it('an empty destination that has deleted nothing is different', async () => {
    const stage = await replicated(50);
    stage.b = stage.newTopic('b');
    expect(await stage.verify()).toMatchObject({ result: 'different', missing: 50 });
  });

  it('messages that the destination may have deleted are not counted as compared, and are not sent again', async () => {
    const stage = await replicated(50);
    stage.trim(stage.b, 0, 20);
    const notCompared = [{ reason: 'deleted', messages: 20 }];
    const result = { result: 'cannotTell', compared: 30, missing: 0, repaired: 0, notCompared };
    expect(await stage.verify({ repair: stage.repair })).toMatchObject(result);
  });

  it('a comparison of only the recent messages is equal, although the destination has deleted older ones', async () => {
    const stage = await replicated(20);
    stage.trim(stage.b, 0);
    const sinceMs = stage.clock.now();
    stage.writeMany(5);
    const notCompared = [{ reason: 'older', messages: 20 }];
    expect(await stage.verify({}, { sinceMs })).toMatchObject({ result: 'equal', compared: 5, notCompared });
  });

  it.each([
    ['the source', ['a']],
    ['both clusters', ['a', 'b']],
  ] as const)('a period that is deleted in part on %s is in doubt, and its rest is equal', async (_, names) => {
    const stage = await replicated(0);
    const sinceMs = stage.clock.now();
    stage.writeMany(5);
    await stage.advance();
    for (const name of names) stage.trim(stage[name], 0);
    const keptAtMs = stage.clock.now();
    stage.writeMany(2);
    await stage.advance();
    stage.writeMany(3);
    const { result, holdsSinceMs } = await stage.verify({}, { sinceMs });
    expect([result, holdsSinceMs]).toEqual(['cannotTell', keptAtMs + 1]);
    expect(await stage.verify({}, { sinceMs: holdsSinceMs })).toMatchObject({ result: 'equal', compared: 3 });
  });

  it('a period in which the source had a segment that it has pruned is in doubt', async () => {
    const stage = await replicated(5);
    const splitAtMs = stage.clock.now();
    split(stage, stage.a);
    stage.writeMany(2);
    await stage.advance();
    prune(stage.a);
    stage.trim(stage.b, 0, 5);
    expect(await stage.verify({}, { sinceMs: 1 })).toMatchObject({ result: 'cannotTell', holdsSinceMs: splitAtMs });
  });

  it('a source that has deleted all its messages proves nothing', async () => {
    const stage = await replicated(5);
    stage.trim(stage.a, 0);
    expect(await stage.verify()).toMatchObject({ result: 'cannotTell', doubt: 'a has deleted all its messages' });
  });

  it('messages that the source has lost before they were replicated leave the result open', async () => {
    const stage = await replicated(5);
    await stage.stop();
    stage.writeMany(5);
    stage.a.trim(0, { ledgerId: 0n, entryId: 7n }, { force: true });
    stage.start();
    await stage.advance();
    const doubt = expect.stringContaining('a has lost entries of segment 0 before they were replicated');
    expect(await stage.verify()).toMatchObject({ result: 'cannotTell', compared: 2, doubt });
    expect(await stage.verify({}, { sinceMs: stage.clock.now() })).toMatchObject({ result: 'equal' });
  });

  it.each([3, 8])(
    'copies of what a restored source has forgotten are no difference, after %i new messages',
    async (count) => {
      const stage = await replicated(5);
      const restore = stage.a.backUp();
      stage.writeMany(5);
      await stage.advance();
      await stage.stop();
      restore();
      stage.writeMany(count);
      stage.start();
      await stage.advance(30_000);
      expect(stage.messagesOnB).toBe(10 + count);
      expect(await stage.verify()).toMatchObject({ result: 'equal', compared: 5 + count, missing: 0, extra: 0 });
      stage.remove(stage.copies().at(-1) as Stored);
      expect(await stage.verify()).toMatchObject({ result: 'different', missing: 1 });
    },
  );

  it('a destination that was created again is different, even if it does not say what it has deleted', async () => {
    const stage = await replicated(5, { isVague: true, dedup: 'readBack' });
    await stage.stop();
    stage.b = stage.newTopic('b');
    stage.start();
    await stage.advance();
    expect(await stage.verify()).toMatchObject({ result: 'different', missing: 5 });
  });

  it('a topic that never had a message is equal to its copy', async () => {
    expect(await (await replicated(0)).verify()).toMatchObject({ result: 'equal', compared: 0 });
  });

  it('verify waits for messages on their way, and cannot tell if they do not arrive', async () => {
    const stage = await replicated(5);
    stage.writeMany(3);
    expect(await stage.verify()).toMatchObject({ result: 'equal', compared: 8 });
    await stage.stop();
    stage.writeMany(2);
    const notCompared = [{ reason: 'pending', messages: 2 }];
    expect(await stage.verify()).toMatchObject({ result: 'cannotTell', compared: 8, notCompared });
  });

  it('the first message after a split of the destination is found missing', async () => {
    const stage = await replicated(5);
    split(stage, stage.b);
    stage.writeMany(5);
    await stage.advance();
    stage.remove(stage.copies()[5] as Stored);
    expect(await stage.verify()).toMatchObject({ result: 'different', missing: 1, notCompared: [] });
  });

  it('messages that a child segment has deleted are not missing, although its parent still has older ones', async () => {
    const stage = await replicated(5);
    split(stage, stage.b);
    stage.writeMany(20);
    await stage.advance();
    stage.trim(stage.b, 1, 2);
    const notCompared = [{ reason: 'deleted', messages: 2 }];
    expect(await stage.verify()).toMatchObject({ result: 'cannotTell', missing: 0, notCompared });
  });

  it('a message that one parent of a merged segment has deleted is not missing, although an older one came after the merge', async () => {
    const stage = await replicated(20, { segments: [1, 2] });
    const older = stage.copies().find(({ segmentId }) => segmentId === 0) as Stored;
    for (const copy of stage.copies()) if (copy.segmentId === 0) stage.remove(copy);
    stage.b.change((layout) => mergeSegments(layout, 0, 1, { nowMs: stage.clock.now() }));
    stage.double({ ...older, segmentId: 2 });
    const messages = stage.b.entries(1).length;
    stage.trim(stage.b, 1);
    expect(await stage.verify()).toMatchObject({
      missing: 19 - messages,
      notCompared: [{ reason: 'deleted', messages }],
    });
  });

  it.each([
    ['payload', {}, 'other'],
    ['key', { partitionKey: 'other' }, 'body'],
    ['properties', { properties: [['unit', 'cent']] }, 'body'],
    ['event time', { eventTimeMs: 5 }, 'body'],
    ['publish time', { publishTimeMs: 5 }, 'body'],
  ] as const)('a copy with another %s is reported as changed', async (_, change, body) => {
    const stage = await replicated(1);
    const outer = { partitionKey: 'key', properties: [['unit', 'euro']], publishTimeMs: 1 } as const;
    stage.writeWith(outer);
    await stage.advance();
    const stamp = { replicatedFrom: 'a', sourcePosition: '0:1' };
    stage.replace(stage.copies()[1] as Stored, joinBuffers(restamp(single({ ...outer, ...change }, { body }), stamp)));
    expect(await stage.verify()).toMatchObject({ result: 'different', changed: 1, missing: 0, extra: 0 });
  });
});

describe('what verify leaves out', () => {
  it('each reason is reported with its number of messages and its clusters', async () => {
    const stage = await replicated(1);
    for (const replicatedFrom of ['b', 'c', 'c']) stage.writeWith({ replicatedFrom });
    stage.writeWith({ replicateTo: ['a', 'c'] });
    stage.writeWith({ chunk: { uuid: 'large', chunkId: 0, numChunks: 2, totalSize: 8 } });
    expect(await stage.verify({}, { senders: ['a', 'c'] })).toMatchObject({
      result: 'equal',
      compared: 1,
      notCompared: [
        { reason: 'fromDestination', messages: 1 },
        { reason: 'fromOtherCluster', messages: 2, clusters: ['c'] },
        { reason: 'restricted', messages: 1, clusters: ['a', 'c'] },
        { reason: 'incomplete', messages: 1 },
      ],
    });
  });

  it('copies from a cluster that does not replicate to the destination leave the result open', async () => {
    const stage = await replicated(1);
    stage.writeWith({ replicatedFrom: 'c' });
    expect(await stage.verify()).toMatchObject({ result: 'cannotTell', compared: 1 });
  });

  it('a message that the replicator has skipped because of a wrong cluster name is missing, and a repair sends it', async () => {
    const stage = await replicated(1);
    stage.writeWith({ replicateTo: ['pulsar-a', 'pulsar-b'] });
    const ports = { toNames: ['pulsar-b'], repair: stage.repair };
    expect(await stage.verify(ports)).toMatchObject({ missing: 1, repaired: 1 });
    expect(stage.messagesOnB).toBe(2);
  });

  it('a message older than the time to live is compared if it has a copy', async () => {
    const stage = await replicated(3);
    const [first, second] = stage.copies() as [Stored, Stored];
    stage.remove(first);
    stage.change(second);
    const notCompared = [{ reason: 'expired', messages: 1 }];
    expect(await stage.verify({}, { ttlMs: 1_000 })).toMatchObject({
      compared: 2,
      changed: 1,
      missing: 0,
      notCompared,
    });
  });

  it('an entry that cannot be read leaves the result open, and the others are compared', async () => {
    const stage = await replicated(2);
    stage.a.append(0, { head: Buffer.from('garbage'), payload: new Uint8Array(0) });
    const notCompared = [{ reason: 'unreadable', messages: 1 }];
    expect(await stage.verify()).toMatchObject({ result: 'cannotTell', compared: 2, notCompared });
  });
});

describe('verify while the clusters change', () => {
  async function withSealedSegments(): Promise<Stage> {
    const stage = await replicated(250);
    for (const topic of [stage.a, stage.b]) split(stage, topic);
    stage.writeMany(10);
    await stage.advance();
    return stage;
  }

  it('verify goes on when the source prunes the segment that it reads', async () => {
    const stage = await withSealedSegments();
    const source = interrupted(stage.ports().source, () => prune(stage.a));
    expect(await stage.verify({ source })).toMatchObject({ result: 'equal', compared: 110 });
  });

  it('verify goes on when the destination prunes the segment that it reads, and reports no missing message', async () => {
    const stage = await withSealedSegments();
    const destination = interrupted(stage.ports().destination, () => prune(stage.b));
    const notCompared = [{ reason: 'deleted', messages: 150 }];
    expect(await stage.verify({ destination })).toMatchObject({ result: 'cannotTell', compared: 110, notCompared });
  });

  it('entries that the destination deletes ahead of the reader are not missing', async () => {
    const stage = await replicated(250);
    const destination = interrupted(stage.ports().destination, () => stage.b.trim(0, { ledgerId: 0n, entryId: 199n }));
    expect(await stage.verify({ destination })).toMatchObject({ result: 'cannotTell', compared: 150, missing: 0 });
  });

  it('an interrupted read continues after its last entry', async () => {
    const stage = await replicated(250);
    const destination = interrupted(stage.ports().destination, () => expect.fail('the topic was unloaded'));
    expect(await stage.verify({ destination })).toMatchObject({ result: 'equal', compared: 250 });
  });

  it.each([
    ['fails', () => Promise.reject(new Error('no rights')), 'no rights'],
    ['delivers nothing', () => new Promise<never>(() => undefined), 'the broker delivers no more entries'],
  ])('verify ends with the reason if a segment %s for long', async (_, next, reason) => {
    const stage = await replicated(5);
    const destination = { ...stage.ports().destination, read: () => ({ [Symbol.asyncIterator]: () => ({ next }) }) };
    await expect(stage.verify({ destination })).rejects.toThrow(`segment 0 on b cannot be read: ${reason}`);
  });

  it('a missing entry is still a difference if the source deletes it during the comparison', async () => {
    const stage = await replicated(5);
    stage.remove(stage.copies()[2] as Stored);
    const destination = interrupted(stage.ports().destination, () => stage.trim(stage.a, 0));
    expect(await stage.verify({ destination })).toMatchObject({ result: 'different', unexamined: 1 });
  });

  it('verify reports each step and segment', async () => {
    const steps: CompareStep[] = [];
    await (await replicated(5, { segments: [1, 2] })).verify({}, { onStep: (step) => steps.push(step) });
    expect(steps).toEqual([
      { step: 'source', done: 0, segments: 1 },
      { step: 'destination', done: 0, segments: 2 },
      { step: 'destination', done: 1, segments: 2 },
    ]);
  });
});

describe('a repair', () => {
  it('if one part of a batch is deleted and another is missing, a repair sends only the missing one', async () => {
    const stage = await replicated(0, { segments: [1, 2] });
    stage.write(TWENTY);
    await stage.advance();
    const [deleted, missing] = stage.copies() as [Stored, Stored];
    stage.trim(stage.b, deleted.segmentId);
    stage.remove(missing);
    const lost = payloadsOf([missing]);
    expect(await stage.verify({ repair: stage.repair })).toMatchObject({
      ...{ result: 'cannotTell', missing: lost.length, repaired: lost.length },
      notCompared: [{ reason: 'deleted', messages: 20 - lost.length }],
    });
    expect(payloadsOf(stage.copies())).toEqual(lost);
  });

  it('after a reported loss, a repair does not send the messages that the destination has deleted', async () => {
    const stage = await replicated(5);
    stage.trim(stage.b, 0);
    await stage.stop();
    const cursors = stage.a.cursors('b');
    const [[id, cursor] = []] = [...(await cursors.load())].filter(([segmentId]) => segmentId === 0);
    if (id === undefined || cursor?.settled === undefined) throw new Error('the replicator has stored no cursor');
    const losses = [{ certainty: 'possible', atMs: 1, to: cursor.settled, cause: 'a limit' }] as const;
    await cursors.write(new Map([[id, { ...cursor, incompleteUpTo: cursor.settled, losses }]]));
    const notCompared = [{ reason: 'deleted', messages: 5, isInDoubt: true }];
    expect(await stage.verify({ repair: stage.repair })).toMatchObject({ repaired: 0, notCompared });
  });

  it('a repair sends the original of a changed message, and the changed copy remains a difference', async () => {
    const stage = await replicated(1);
    stage.change(stage.copies()[0] as Stored);
    expect(await stage.verify({ repair: stage.repair })).toMatchObject({
      result: 'different',
      changed: 1,
      repaired: 1,
    });
    expect(await stage.verify()).toMatchObject({ result: 'different', changed: 0, missing: 0, extra: 1 });
  });

  it('a repair sends each message once if the destination splits between two parts', async () => {
    const stage = await replicated(0, { segments: [1, 2] });
    stage.write(TWENTY);
    await stage.advance();
    for (const copy of stage.copies()) stage.remove(copy);
    const append: typeof stage.repair.append = (segment, send) => {
      if (segment.segmentId === 1) split(stage, stage.b, 1);
      return stage.repair.append(segment, send);
    };
    expect(await stage.verify({ repair: { ...stage.repair, append } })).toMatchObject({
      result: 'equal',
      repaired: 20,
    });
    expect(new Set(payloadsOf(stage.copies())).size).toBe(20);
    expect(stage.messagesOnB).toBe(20);
  });

  it('a repair sends all chunks of a message in order', async () => {
    const stage = await replicated(0);
    for (const chunkId of [0, 1]) stage.writeWith({ chunk: { uuid: 'large', chunkId, numChunks: 2, totalSize: 8 } });
    await stage.advance();
    for (const copy of stage.copies()) stage.remove(copy);
    expect(await stage.verify({ repair: stage.repair })).toMatchObject({ result: 'equal', missing: 2, repaired: 2 });
    expect(stage.copies().map(({ bytes }) => parseEntry(bytes).metadata.chunk?.chunkId)).toEqual([0, 1]);
  });

  it('a message that the destination refuses is reported, and stays missing', async () => {
    const stage = await replicated(1);
    stage.remove(stage.copies()[0] as Stored);
    const repair = { ...stage.repair, append: async () => ({ type: 'unavailable', reason: 'disk full' }) as const };
    const { result, repaired, events } = await stage.verify({ repair });
    expect([result, repaired, events.at(-1)]).toMatchObject([
      'different',
      0,
      { type: 'notRepaired', reason: 'disk full' },
    ]);
  });
});
