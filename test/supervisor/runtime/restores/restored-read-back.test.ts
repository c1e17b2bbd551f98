/** A remote without dedup windows is restored, and soon prunes the segment that has lost a copy. */
import { type CursorStore, createReplicator, type RemoteTopic } from 'isthmus';
import { parseEntry } from 'isthmus/core';
import { describe, expect, it } from 'vitest';
import { encodeMessage } from '../../../../src/modules/entry/index.js';
import { HIGH, LOW, RestoreStage } from './restore-stage.js';

it('no newer message overtakes a lost one while a check searches for the last kept copy', async () => {
  const stage = new RestoreStage('own store', 'readBack');
  const searched = Promise.withResolvers<void>();
  let isSlow = false;
  stage.start({
    async *readBack(segmentId, range, signal) {
      yield* stage.port.readBack(segmentId, range, signal);
      if (isSlow && segmentId === 0) await searched.promise;
    },
  });
  await stage.write(LOW);
  const restore = stage.backUp('remote');
  await stage.write(LOW);
  isSlow = true;
  restore();
  await stage.settle();
  stage.split(0);
  stage.prune();
  await stage.write(LOW);
  searched.resolve();
  await stage.settle();
  expect([stage.arrivals, stage.reports]).toEqual([[0, 1, 2], ['remote']]);
});

it.each(['before', 'after'])(
  'a cursor on the remote passes no lost copy if the pruning is %s its retry',
  async (when) => {
    const stage = new RestoreStage('remote', 'readBack');
    const store = stage.keeper.cursors('b');
    const outages: (() => void)[] = [];
    const write: CursorStore['write'] = async (changes) => {
      const outage = stage.copies.includes(1) ? outages.shift() : undefined;
      if (outage === undefined) return store.write(changes);
      outage();
      throw new Error('the connection is closed');
    };
    const prune = () => {
      stage.split(0);
      stage.prune();
    };
    stage.start({}, (ports, options) => createReplicator({ ...ports, cursors: { ...store, write } }, options));
    await stage.write(LOW);
    await stage.settle();
    const restore = stage.backUp('remote');
    outages.push(() => {
      restore();
      if (when === 'before') prune();
    });
    await stage.write(LOW);
    await stage.stop();
    if (when === 'after') prune();
    stage.start();
    await stage.settle();
    expect([outages, stage.arrivals]).toEqual([[], [0, 1]]);
  },
);

it('a healthy remote gets no second copy if it stores a cursor, prunes the segment, and fails the write', async () => {
  const stage = new RestoreStage('remote', 'readBack');
  const store = stage.keeper.cursors('b');
  const write: CursorStore['write'] = async (changes) => {
    const result = await store.write(changes);
    if (!stage.copies.includes(1) || !stage.remote.layout.segments.has(0)) return result;
    stage.split(0);
    stage.prune();
    throw new Error('the connection is closed');
  };
  stage.start({}, (ports, options) => createReplicator({ ...ports, cursors: { ...store, write } }, options));
  for (let i = 0; i < 3; i++) await stage.write(LOW);
  await stage.settle();
  expect([stage.arrivals, stage.reports, stage.losses]).toEqual([[0, 1, 2], [], []]);
});

it('a cursor that reaches a remote in memory just after its restore passes no lost copy', async () => {
  const stage = new RestoreStage('remote', 'readBack');
  const store = stage.keeper.cursors('b');
  const restores: (() => void)[] = [];
  const write: CursorStore['write'] = (changes) => {
    if (stage.copies.includes(1)) restores.shift()?.();
    return store.write(changes);
  };
  stage.start({}, (ports, options) => createReplicator({ ...ports, cursors: { ...store, write } }, options));
  await stage.write(LOW);
  await stage.settle();
  restores.push(stage.backUp('remote'));
  await stage.write(LOW);
  await stage.stop();
  stage.split(0);
  stage.prune();
  stage.start();
  await stage.settle();
  expect([restores, stage.arrivals]).toEqual([[], [0, 1]]);
});

it('a copy is not repeated after a crash if the restore has removed only the checkpoint of its cursor', async () => {
  const stage = new RestoreStage('remote', 'readBack');
  const store = stage.keeper.cursors('b');
  let restore: (() => void) | undefined;
  let isCutOff = false;
  const write: CursorStore['write'] = async (changes) => {
    // The process dies between its copy and the cursor that covers it.
    if (isCutOff && changes.get(1)?.settled !== undefined) throw new Error('the process is gone');
    if (changes.get(1)?.checkpoints.size) restore ??= stage.backUp('remote');
    return store.write(changes);
  };
  const open: RemoteTopic['open'] = async (...call) => {
    const opened = await stage.port.open(...call);
    if (opened.type !== 'opened') return opened;
    const { producer } = opened;
    const send: typeof producer.send = (entry) => {
      if (!isCutOff) restore?.();
      isCutOff = true;
      producer.send(entry);
    };
    return { ...opened, producer: { send, barrier: () => producer.barrier(), close: () => producer.close() } };
  };
  stage.start({ open }, (ports, options) => createReplicator({ ...ports, cursors: { ...store, write } }, options));
  await stage.write();
  // The first cursor of a new segment says that no remote segment must be searched.
  stage.split(0, 'source');
  await stage.write(LOW);
  await stage.write();
  expect([isCutOff, stage.arrivals]).toEqual([true, [0]]);
  void stage.replicator?.stop();
  await stage.settle();
  stage.start();
  await stage.settle();
  expect(stage.arrivals).toEqual([0]);
});

it.each([
  ['has the batch', false, [2, 0]],
  ['lacks the batch', true, [2, 1]],
])(
  'a batch with a part in a pruned segment is sent again only if needed: the backup %s',
  async (_, isEarly, copies) => {
    const stage = new RestoreStage('remote', 'readBack');
    const store = stage.keeper.cursors('b');
    const copiesIn = (...ids: number[]) =>
      ids.flatMap((id) => stage.remote.entries(id)).filter(({ bytes }) => !parseEntry(bytes).metadata.markerType)
        .length;
    let restore: (() => void) | undefined;
    const write: CursorStore['write'] = async (changes) => {
      if (restore === undefined || copiesIn(0) < 2) return store.write(changes);
      restore();
      restore = undefined;
      stage.split(1);
      stage.prune();
      throw new Error('the connection is closed');
    };
    stage.start({}, (ports, options) => createReplicator({ ...ports, cursors: { ...store, write } }, options));
    await stage.settle();
    const early = stage.backUp('remote');
    await stage.writeBatch(LOW, HIGH);
    restore = isEarly ? early : stage.backUp('remote');
    await stage.write(LOW);
    await stage.settle();
    expect([restore, copiesIn(0), copiesIn(2, 3)]).toEqual([undefined, ...copies]);
  },
);

/** Replicates with an own store. `restoreAfter` sends a message, and restores the remote before its cursor is stored. */
function startWithOwnStore(isOnRemote: boolean) {
  const stage = new RestoreStage('own store', 'readBack');
  const store = stage.keeper.cursors('b');
  let instead: (() => void) | undefined;
  const write: CursorStore['write'] = async (changes) => {
    if (instead === undefined || !stage.copies.includes(stage.source.entries(0).length - 1))
      return store.write(changes);
    instead();
    instead = undefined;
    throw new Error('the connection is closed');
  };
  const start = () =>
    stage.start({}, (ports, options) =>
      createReplicator({ ...ports, cursors: { ...store, write, isOnRemote } }, options),
    );
  start();
  async function restoreAfter(key: number, restore: () => void): Promise<void> {
    instead = restore;
    await stage.write(key);
    await stage.settle();
    expect(instead).toBeUndefined();
  }
  return { stage, start, restoreAfter };
}

it('a cursor that is kept elsewhere does not vouch for the copies of a pruned segment', async () => {
  const { stage, restoreAfter } = startWithOwnStore(false);
  await stage.write(LOW);
  const restore = stage.backUp('remote');
  await stage.write(HIGH, HIGH);
  await restoreAfter(LOW, () => {
    restore();
    stage.split(1);
    stage.prune();
  });
  expect(stage.copies).toEqual([0, 1, 2, 3]);
});

describe('a restore leaves out the cursors of the remote', () => {
  it('the copies of an undone segment are sent again', async () => {
    const { stage, restoreAfter } = startWithOwnStore(true);
    await stage.write(LOW, HIGH);
    const restore = stage.backUp('remote');
    stage.split(1);
    await stage.write(HIGH);
    await restoreAfter(LOW, restore);
    expect(stage.copies).toEqual([0, 1, 2, 3]);
  });

  it('another entry in the place of the last copy does not count as that copy', async () => {
    const { stage, start } = startWithOwnStore(true);
    await stage.write(LOW);
    const restore = stage.backUp('remote');
    await stage.write(LOW);
    await stage.stop();
    restore();
    const outer = { producerName: 'local', publishTimeMs: 5, sequenceId: 0n, partitionKey: `${LOW}` };
    for (const text of ['7', '8', '9']) stage.remote.append(0, encodeMessage(Buffer.from(text), { outer }));
    start();
    await stage.settle();
    expect(stage.copies).toEqual([0, 1, 7, 8, 9]);
  });
});

it('a chunked message is sent again from its first chunk if the backup has only that chunk, and its segment is sealed', async () => {
  const stage = new RestoreStage('own store', 'readBack');
  stage.start();
  await stage.writeChunk(0);
  await stage.write(LOW);
  const restore = stage.backUp('remote');
  await stage.writeChunk(1);
  await stage.stop();
  restore();
  stage.split(0);
  stage.start();
  await stage.settle();
  expect([stage.arrivals, stage.reports]).toEqual([[0, 1, 0, 2], ['remote']]);
});
