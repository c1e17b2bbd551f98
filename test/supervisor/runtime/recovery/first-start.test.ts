/** A first start leaves out the searches that cannot find a copy. No fault around it may store a message twice. */
import { pruneSegment, splitSegment } from 'isthmus/core';
import { describe, expect, it } from 'vitest';
import { encodeMessage } from '../../../../src/modules/entry/index.js';
import { resetChanges } from '../../../../src/supervisor/core/replication/index.js';
import type { CursorRecord, CursorStore, RemoteTopic } from '../../../../src/supervisor/ports/index.js';
import { OldTopicStage, type StageOptions } from './old-topic-stage.js';

const MESSAGES = 10;

/** Both topics have sealed segments, and the remote has messages of its own. */
function oldTopics(options: StageOptions): OldTopicStage {
  const stage = new OldTopicStage(options);
  stage.age(stage.source, 12, MESSAGES);
  stage.age(stage.remote, 3, 1);
  return stage;
}

async function expectEachOnce(stage: OldTopicStage): Promise<void> {
  await stage.replicated();
  expect(stage.copies).toEqual(stage.all);
}

const untilCopied = (stage: OldTopicStage, count: number) => stage.until(() => stage.copies.length >= count, 3);

const REMOVALS = {
  'a lost cursor store': (stage: OldTopicStage) => stage.loseCursors(),
  async 'a reset'(stage: OldTopicStage) {
    await stage.cursors.write(resetChanges(await stage.cursors.load()));
    await stage.source.source('b').release();
  },
};

describe.each<StageOptions>([
  { remote: 'resting', isShared: true },
  { remote: 'readBack', isShared: true },
  { remote: 'readBack', isShared: false },
])('a first start with %o', (options) => {
  it.each([10, 30, 50, 70, 90, 110, 150, 250, 400])(
    'a crash after %i ms stores no message twice, and the successor reads back less than twice the messages',
    async (ms) => {
      const stage = oldTopics({ ...options, seed: ms });
      const { process } = stage.start();
      await stage.timeline.advance(ms);
      process.die();
      await stage.timeline.advance(100);
      stage.start();
      await expectEachOnce(stage);
      expect(stage.costs.entriesRead).toBeLessThan(2 * stage.written);
    },
  );

  it('after a stop during the survey, the successor reads the entries of the remote once', async () => {
    const stage = new OldTopicStage({ ...options, segments: 2 });
    stage.age(stage.source, 4, MESSAGES);
    stage.write(stage.remote, 1_000);
    const isAsked = Promise.withResolvers<void>();
    const remote = ({ pin, ...port }: RemoteTopic): RemoteTopic => ({
      ...port,
      ...(pin && { pin: { ...pin, end: (id) => isAsked.promise.then(() => pin.end(id)) } }),
    });
    const { process, replicator } = stage.start({ remote });
    await stage.timeline.advance(700);
    void replicator.stop();
    await stage.timeline.advance(1_000);
    process.die();
    expect([stage.costs.entriesRead, (await stage.cursors.load()).has(0)]).toEqual([0, true]);
    stage.start();
    await expectEachOnce(stage);
    expect(stage.costs.entriesRead).toBeLessThan(1_000 + stage.written);
  });

  it.each([1, 2, 3])('two processes that start together store no message twice (seed %i)', async (seed) => {
    const stage = oldTopics({ ...options, seed, segments: 3 });
    stage.start();
    stage.start();
    await expectEachOnce(stage);
  });

  describe.each(Object.entries(REMOVALS))('after %s', (_, removeCursors) => {
    it.each([1, 45, 130])('with %i copies on the remote, no message is stored twice', async (copies) => {
      const stage = oldTopics(options);
      const { process } = stage.start();
      await untilCopied(stage, copies);
      process.die();
      await stage.timeline.advance(100);
      await removeCursors(stage);
      stage.start();
      await expectEachOnce(stage);
    });

    it('the copies of a child are found, although the remote has deleted those of its parent', async () => {
      const stage = new OldTopicStage(options);
      stage.write(stage.source, MESSAGES);
      const { process } = stage.start();
      await stage.replicated();
      stage.reshape(stage.remote);
      stage.reshape(stage.source);
      stage.write(stage.source, MESSAGES);
      await stage.replicated();
      process.die();
      await stage.timeline.advance(100);
      await removeCursors(stage);
      stage.remote.change((layout) => pruneSegment(layout, 0));
      stage.start();
      await expectEachOnce(stage);
    });

    it('the copies in one remote segment are found, although the other segments have none', async () => {
      const stage = new OldTopicStage(options);
      stage.write(stage.source, MESSAGES);
      const { process } = stage.start();
      await stage.replicated();
      stage.reshape(stage.remote);
      stage.reshape(stage.remote);
      stage.reshape(stage.source);
      stage.write(stage.source, MESSAGES);
      await stage.replicated();
      process.die();
      await stage.timeline.advance(100);
      await removeCursors(stage);
      stage.remote.change((layout) => pruneSegment(layout, 0));
      stage.start();
      await expectEachOnce(stage);
    });

    it.each(['first segment', 'child of a segment that has only copies from the remote'])(
      'the first sends of a dead process for a %s are found, although they arrive after the survey',
      async (sender) => {
        const stage = new OldTopicStage(options);
        if (sender !== 'first segment') {
          const outer = { producerName: 'p', sequenceId: 0n, publishTimeMs: stage.nowMs(), replicatedFrom: 'b' };
          for (let i = 0; i < 30; i++) stage.source.append(0, encodeMessage(Buffer.from('-1'), { outer }));
          stage.reshape(stage.source);
        }
        stage.age(stage.source, 6, MESSAGES);
        stage.write(stage.remote, 3);
        const inFlight: (() => void)[] = [];
        const { process } = stage.start({ onSend: (forward) => inFlight.push(forward) });
        await stage.until(() => inFlight.length >= MESSAGES);
        process.die();
        await stage.timeline.advance(100);
        await removeCursors(stage);
        // With short reads, the survey ends before the first segment is drained.
        stage.start({ maxReadEntries: 1 });
        await stage.timeline.advance(2_000);
        expect(stage.copies).toEqual([]);
        for (const forward of inFlight) forward();
        await expectEachOnce(stage);
      },
    );
  });

  it('a segment whose subscription has moved is searched, although the cursor store has gone back to before its start', async () => {
    const stage = new OldTopicStage(options);
    stage.age(stage.source, 3, MESSAGES);
    const { process } = stage.start();
    await stage.replicated();
    await stage.timeline.advance(100);
    process.die();
    await stage.timeline.advance(100);
    // The backup is from just before the first segment was drained.
    const restored = ([id, record]: [number, CursorRecord]) =>
      [id, id === 0 ? { ...record, drained: false } : undefined] as const;
    await stage.cursors.write(new Map(Array.from(await stage.cursors.load(), restored)));
    stage.start();
    await expectEachOnce(stage);
  });

  it.each([5, 15, 20, 25, 30, 45, 75])(
    'no message is stored twice if the source and the cursors get a backup from after %i copies',
    async (copies) => {
      for (const waitMs of [0, 30, 60]) {
        const stage = oldTopics(options);
        const { process } = stage.start();
        await untilCopied(stage, copies);
        await stage.timeline.advance(waitMs);
        const [restoreSource, backup] = [stage.source.backUp(), await stage.cursors.load()];
        await stage.replicated();
        process.die();
        await stage.timeline.advance(100);
        await stage.loseCursors();
        restoreSource();
        await stage.cursors.write(backup);
        stage.start();
        await expectEachOnce(stage);
      }
    },
  );

  it('a merged segment is searched after a restore that has left only one of its parents drained', async () => {
    const stage = new OldTopicStage({ ...options, segments: 2 });
    stage.write(stage.source, MESSAGES);
    stage.write(stage.source, 200, [1]);
    stage.reshape(stage.source);
    stage.write(stage.source, MESSAGES);
    const { process } = stage.start({ maxReadEntries: 1 });
    await stage.until(async () => (await stage.cursors.load()).get(0)?.drained === true, 3);
    const [restoreSource, backup] = [stage.source.backUp(), await stage.cursors.load()];
    expect(backup.get(1)?.drained).toBe(false);
    await stage.replicated();
    process.die();
    await stage.timeline.advance(100);
    await stage.loseCursors();
    restoreSource();
    await stage.cursors.write(backup);
    stage.start();
    await expectEachOnce(stage);
  });
});

describe('two processes that share the segments', () => {
  it('both use the survey of the faster one, although the slower one finds its copies', async () => {
    const stage = new OldTopicStage({ remote: 'resting', isShared: true, segments: 2 });
    stage.write(stage.source, MESSAGES);
    // The second segment is large, and only it has descendants.
    stage.write(stage.source, 500, [1]);
    for (let i = 0; i < 12; i++) {
      const last = stage.source.layout.active.at(-1)?.segmentId ?? 1;
      stage.source.change((layout) => splitSegment(layout, last, { nowMs: stage.nowMs() }));
      stage.write(stage.source, MESSAGES);
    }
    const hasCopies = Promise.withResolvers<void>();
    const remote = ({ pin, ...port }: RemoteTopic): RemoteTopic => ({
      ...port,
      ...(pin && { pin: { ...pin, end: (id) => hasCopies.promise.then(() => pin.end(id)) } }),
    });
    stage.start({ claims: (segmentId) => segmentId !== 0, remote });
    await stage.timeline.advance(200);
    stage.start({ claims: (segmentId) => segmentId === 0 });
    await untilCopied(stage, 1);
    hasCopies.resolve();
    await expectEachOnce(stage);
    expect(stage.costs.entriesRead).toBeLessThan(stage.written / 2);
  });

  it('a segment is searched if its earlier owner may have opened a producer before the takeover', async () => {
    const stage = new OldTopicStage({ remote: 'readBack', isShared: true });
    stage.write(stage.source, MESSAGES);
    stage.reshape(stage.source);
    stage.write(stage.source, MESSAGES);
    // The first owner stores its cursor of segment 1 after the second owner has loaded it, and before that one stores its own.
    const [first, second] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    const writingAfter = (turn: Promise<void>) => (port: CursorStore) => ({
      ...port,
      write: async (records: Parameters<CursorStore['write']>[0]) => {
        if (records.has(1)) await turn;
        return port.write(records);
      },
    });
    // The first owner hears neither of its lost claim nor of its successor.
    const deaf = stage.start({ cursors: writingAfter(first.promise), drainDelayMs: 3_600_000, keepsClaims: true });
    await stage.timeline.advance(1_000);
    stage.start({ cursors: writingAfter(second.promise) });
    stage.claims.end(1, 'lost');
    await stage.timeline.advance(1_000);
    first.resolve();
    await untilCopied(stage, 3 * MESSAGES);
    deaf.process.die();
    await stage.timeline.advance(5_000);
    second.resolve();
    await stage.timeline.advance(5_000);
    await expectEachOnce(stage);
  });
});
