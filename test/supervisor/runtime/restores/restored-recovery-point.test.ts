/** A restore leaves the subscription on the source where it was. Its empty backlog must not count as proof of the copies. */
import { createReplicator, type RemoteTopic, type ReplicatorPorts } from 'isthmus';
import { describe, expect, it } from 'vitest';
import { lagOfSegments } from '../../../../src/supervisor/core/health/index.js';
import { UNCHECKED_PRUNING } from '../../../../src/supervisor/core/replication/index.js';
import { HIGH, LOW, RestoreStage } from './restore-stage.js';

/** The time that the gauge and the status show for the direction. */
function completeBeforeMs({ replicator }: RestoreStage): number | undefined {
  const segments = replicator?.status().segments ?? [];
  return lagOfSegments({ topic: 't', from: 'a', to: 'b' }, segments, true, 0)?.completeBeforeMs;
}

function startWith(stage: RestoreStage, change: (ports: ReplicatorPorts) => Partial<ReplicatorPorts>): void {
  stage.start({}, (ports, options) => createReplicator({ ...ports, ...change(ports) }, options));
}

async function expectNoClaimUntil(stage: RestoreStage, release: () => void, kept: number[], all: number[]) {
  await stage.settle();
  expect([stage.copies, completeBeforeMs(stage)]).toEqual([kept, undefined]);
  release();
  await stage.settle();
  expect([stage.copies, completeBeforeMs(stage)]).toEqual([all, expect.any(Number)]);
}

describe.each(['window', 'readBack'] as const)('with dedup by %s', (dedup) => {
  it('a direction has no recovery point while its parent is sent again and a child has not started', async () => {
    const stage = new RestoreStage('remote', dedup);
    stage.start();
    await stage.write();
    const restore = stage.backUp('remote');
    await stage.write(LOW);
    stage.split(0, 'source');
    await stage.write(HIGH);
    await stage.stop();
    restore();
    const answers = Promise.withResolvers<void>();
    startWith(stage, ({ source }) => ({
      source: {
        ...source,
        async acknowledged(segmentId, options) {
          if (segmentId === 2) await answers.promise;
          return source.acknowledged(segmentId, options);
        },
      },
    }));
    await expectNoClaimUntil(stage, answers.resolve, [0], [0, 1]);
  });

  it('a direction has no recovery point until the first check of the remote has passed', async () => {
    const stage = new RestoreStage('own store', dedup);
    const restore = stage.backUp('remote');
    stage.start();
    await stage.write(LOW);
    await stage.stop();
    restore();
    const answers = Promise.withResolvers<void>();
    const { port } = stage;
    stage.start({
      watermark: (...call) => answers.promise.then(() => port.watermark(...call)),
      holds: (...call) => answers.promise.then(async () => (await port.holds?.(...call)) === true),
    });
    await expectNoClaimUntil(stage, answers.resolve, [], [0]);
  });

  it('a direction loses its recovery point when a check finds a restore, before the cursor is stored', async () => {
    const stage = new RestoreStage('own store', dedup);
    const restore = stage.backUp('remote');
    let turn = Promise.resolve();
    startWith(stage, ({ cursors }) => ({
      cursors: { ...cursors, write: (records) => turn.then(() => cursors.write(records)) },
    }));
    await stage.write(LOW);
    await stage.settle();
    expect(completeBeforeMs(stage)).toBeDefined();
    const writes = Promise.withResolvers<void>();
    turn = writes.promise;
    restore();
    await stage.settle();
    await expectNoClaimUntil(stage, writes.resolve, [], [0]);
  });

  it('a segment loses its recovery point when another segment of its process finds a restore', async () => {
    const stage = new RestoreStage('own store', dedup);
    stage.split(0, 'source');
    let turn = Promise.resolve();
    startWith(stage, ({ cursors }) => ({
      cursors: { ...cursors, write: (records) => turn.then(() => cursors.write(records)) },
    }));
    await stage.write(HIGH);
    const restore = stage.backUp('remote');
    await stage.write(LOW);
    await stage.settle();
    const timeOfOther = () =>
      stage.replicator?.status().segments.find(({ segmentId }) => segmentId === 2)?.completeBeforeMs;
    expect(timeOfOther()).toBeDefined();
    const writes = Promise.withResolvers<void>();
    turn = writes.promise;
    restore();
    await stage.settle();
    await stage.settle();
    expect(timeOfOther()).toBeUndefined();
    writes.resolve();
  });

  it('a healthy direction keeps its recovery point while new segments wait for their parent', async () => {
    const stage = new RestoreStage('own store', dedup);
    stage.start();
    await stage.write(LOW);
    await stage.settle();
    stage.replicator?.pause(0);
    await stage.write(LOW);
    stage.split(0, 'source');
    await stage.settle();
    expect([stage.copies, completeBeforeMs(stage)]).toEqual([[0], expect.any(Number)]);
  });
});

it('a direction has no recovery point while a check searches for the last copy that a restore has left', async () => {
  const stage = new RestoreStage('own store', 'readBack');
  let turn = Promise.resolve();
  stage.start({
    async *readBack(...call) {
      await turn;
      yield* stage.port.readBack(...call);
    },
  });
  await stage.write(LOW);
  const restore = stage.backUp('remote');
  await stage.write(LOW);
  await stage.settle();
  const reads = Promise.withResolvers<void>();
  turn = reads.promise;
  restore();
  await stage.settle();
  await expectNoClaimUntil(stage, reads.resolve, [0], [0, 1]);
});

it.each([
  ['open', false],
  ['do not open', true],
])(
  'an idle direction whose lanes %s gets its recovery point when a remote answers after failed checks',
  async (_, hangs) => {
    const stage = new RestoreStage('own store', 'readBack');
    stage.start();
    await stage.write(LOW);
    await stage.stop();
    let isDown = true;
    const holds: RemoteTopic['holds'] = async (...call) => {
      if (isDown) throw new Error('down');
      return (await stage.port.holds?.(...call)) === true;
    };
    const whileIdle = () => Promise.withResolvers<void>().promise;
    // A lane that has opened repeats a failed check. Without one, only the polls do.
    const open: RemoteTopic['open'] = (...call) =>
      hangs ? Promise.withResolvers<never>().promise : stage.port.open(...call);
    startWith(stage, ({ source, remote }) => ({
      source: { ...source, whileIdle },
      remote: { ...remote, holds, open },
    }));
    await stage.settle();
    expect(completeBeforeMs(stage)).toBeUndefined();
    isDown = false;
    await stage.settle();
    expect(completeBeforeMs(stage)).toBeDefined();
  },
);

it('the status shows a second pruning before a check, although the segment has reported a loss before', async () => {
  const stage = new RestoreStage('own store', 'readBack');
  const causes = [];
  for (let round = 0; round < 2; round++) {
    stage.start();
    await stage.write(LOW);
    await stage.stop();
    stage.split(stage.remote.route(LOW).segmentId);
    stage.prune();
    stage.start();
    await stage.settle();
    causes.push(stage.losses.map(({ cause }) => cause));
    await stage.stop();
  }
  expect(causes).toEqual([[UNCHECKED_PRUNING], [UNCHECKED_PRUNING, UNCHECKED_PRUNING]]);
});
