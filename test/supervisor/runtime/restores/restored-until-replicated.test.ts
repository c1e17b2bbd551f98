/** A job starts a replicator, waits until all is replicated, and stops. After a restore, the subscription on the source misleads it. */
import { createReplicator } from 'isthmus';
import { describe, expect, it } from 'vitest';
import { HIGH, type Keeper, LOW, RestoreStage } from './restore-stage.js';

/** The copies at the moment at which `untilReplicated` resolves; undefined if it has not resolved after three seconds. */
async function copiesWhenReplicated(stage: RestoreStage): Promise<number[] | undefined> {
  let copies: number[] | undefined;
  stage.replicator?.untilReplicated().then(
    () => (copies = stage.copies),
    () => undefined,
  );
  await stage.write();
  return copies;
}

const KEEPERS: readonly Keeper[] = ['own store', 'source', 'remote'];

describe.each(['window', 'readBack'] as const)('untilReplicated with dedup by %s', (dedup) => {
  it.each(KEEPERS)('waits for the copies that were lost before the start, with cursors on: %s', async (keeper) => {
    const stage = new RestoreStage(keeper, dedup);
    stage.start();
    await stage.write(LOW);
    const restore = stage.backUp('remote');
    await stage.write(LOW, HIGH);
    await stage.stop();
    restore();
    stage.start();
    expect(await copiesWhenReplicated(stage)).toEqual([0, 1, 2]);
  });

  it('waits for the lost copies of a drained segment, whose children have no entries', async () => {
    const stage = new RestoreStage('own store', dedup);
    stage.start();
    await stage.write(LOW);
    const restore = stage.backUp('remote');
    await stage.write(LOW, HIGH);
    stage.split(0, 'source');
    await stage.settle();
    await stage.stop();
    restore();
    stage.start();
    expect(await copiesWhenReplicated(stage)).toEqual([0, 1, 2]);
  });

  it.each([false, true])('does not wait for a poll after a healthy restart (paused: %s)', async (isPaused) => {
    const stage = new RestoreStage('own store', dedup);
    stage.start();
    await stage.write(LOW, HIGH);
    await stage.stop();
    stage.start();
    if (isPaused) stage.replicator?.pause();
    expect(await copiesWhenReplicated(stage)).toEqual([0, 1]);
  });
});

it('untilReplicated waits while the cursor of a restore that was found is not stored yet', async () => {
  const stage = new RestoreStage();
  const restore = stage.backUp('remote');
  let turn = Promise.resolve();
  stage.start({}, ({ cursors, ...ports }, options) => {
    const write: typeof cursors.write = (records) => turn.then(() => cursors.write(records));
    return createReplicator({ ...ports, cursors: { ...cursors, write } }, options);
  });
  await stage.write(LOW);
  await stage.settle();
  const writes = Promise.withResolvers<void>();
  turn = writes.promise;
  restore();
  await stage.settle();
  expect(await copiesWhenReplicated(stage)).toBeUndefined();
  writes.resolve();
  expect(await copiesWhenReplicated(stage)).toEqual([0]);
});

describe.each(['window', 'readBack'] as const)('untilReplicated checks each time, with dedup by %s', (dedup) => {
  it.each(KEEPERS)(
    'a running replicator first sends the copies that were just lost, with cursors on: %s',
    async (keeper) => {
      const stage = new RestoreStage(keeper, dedup);
      stage.start();
      await stage.write(LOW);
      const restore = stage.backUp('remote');
      await stage.write(LOW, HIGH);
      restore();
      expect(await copiesWhenReplicated(stage)).toEqual([0, 1, 2]);
    },
  );

  const cases = KEEPERS.flatMap((keeper) => [false, true].map((hasSplit) => ({ keeper, hasSplit })));
  it.each(cases)(
    'a job waits for the lost copies of a segment that it has not claimed yet: %j',
    async ({ keeper, hasSplit }) => {
      const stage = new RestoreStage(keeper, dedup);
      const startWith = (granted: Promise<void>) =>
        stage.start({}, ({ source, ...ports }, options) => {
          const claim = () =>
            granted.then(() => ({ ending: new Promise<never>(() => undefined), release: async () => undefined }));
          return createReplicator({ ...ports, source: { ...source, claim } }, options);
        });
      startWith(Promise.resolve());
      await stage.write(LOW);
      const restore = stage.backUp('remote');
      await stage.write(LOW, HIGH);
      if (hasSplit) stage.split(0, 'source');
      await stage.settle();
      await stage.stop();
      const granted = Promise.withResolvers<void>();
      startWith(granted.promise);
      expect(await copiesWhenReplicated(stage)).toEqual([0, 1, 2]);
      restore();
      expect(await copiesWhenReplicated(stage)).toBeUndefined();
      granted.resolve();
      await stage.settle();
      expect(await copiesWhenReplicated(stage)).toEqual([0, 1, 2]);
    },
  );
});
