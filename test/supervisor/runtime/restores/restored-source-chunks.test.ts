/** The source is restored while a dedup window has a part of a chunked message. New entries then get the positions of hidden copies. */
import { describe, expect, it } from 'vitest';
import { sessionRecord } from '../../../../src/supervisor/core/replication/index.js';
import { askUnderBothNames } from '../../../../src/supervisor/runtime/restores/producer-names.js';
import { LOW, RestoreStage } from './restore-stage.js';

/** Takes a backup, writes `before` messages, a first chunk and two more messages, and restores. Returns the next message number. */
async function loseChunk(stage: RestoreStage, before: number, written: number): Promise<number> {
  const restore = stage.backUp('source');
  await stage.write(...Array<number>(before).fill(LOW));
  await stage.writeChunk(0);
  await stage.write(LOW, LOW);
  await stage.stop();
  restore();
  return written + before + 3;
}

/** Writes more messages than the restore has removed, before a replicator can look. */
async function expectNewMessages(stage: RestoreStage, next: number): Promise<void> {
  await stage.write(...Array<number>(8).fill(LOW));
  stage.start();
  await stage.settle();
  expect(stage.copies.filter((number) => number >= next)).toEqual(Array.from({ length: 8 }, (_, i) => next + i));
  expect(stage.reports.at(-1)).toBe('source');
}

describe.each(['source', 'remote', 'own store'] as const)('with the cursors in the %s', (keeper) => {
  it.each([0, 3])('no new message is dropped if %i messages lie between the backup and the chunk', async (before) => {
    const stage = new RestoreStage(keeper);
    stage.start();
    await stage.write(LOW);
    await expectNewMessages(stage, await loseChunk(stage, before, 1));
  });

  it('no new message is dropped if the chunk is the first entry of the segment', async () => {
    const stage = new RestoreStage(keeper);
    stage.start();
    await stage.write();
    await expectNewMessages(stage, await loseChunk(stage, 0, 0));
  });
});

it('no new message is dropped if the chunk is the first send after an earlier restore of the source', async () => {
  const stage = new RestoreStage('source');
  stage.start();
  await stage.write(LOW);
  const restore = stage.backUp('source');
  await stage.write(LOW);
  await stage.stop();
  restore();
  stage.start();
  await stage.settle();
  await expectNewMessages(stage, await loseChunk(stage, 0, 2));
  expect(stage.reports).toEqual(['source', 'source']);
});

const at = (entryId: bigint) => ({ ledgerId: 0n, entryId });

it.each([{ position: at(9n), checksum: 7 }, null])(
  'a check gets `last` of the present producer name, although the first name has the higher watermark: %#',
  async (last) => {
    const record = { ...sessionRecord(1), createdAtMs: 1, renamed: { atMs: 2, after: at(5n) } };
    const window = await askUnderBothNames(0, record, async ({ createdAtMs }) =>
      createdAtMs === 2
        ? { type: 'known', checksum: undefined, floors: undefined, watermark: at(2n), last }
        : { type: 'known', checksum: undefined, floors: undefined, watermark: at(4n), last: null },
    );
    expect(window).toEqual({ type: 'known', checksum: undefined, watermark: at(4n), last });
  },
);

it('a restart between two chunks draws no report if the source is healthy', async () => {
  const stage = new RestoreStage('source');
  stage.start();
  await stage.writeChunk(0);
  await stage.write(LOW);
  await stage.stop();
  stage.start();
  await stage.writeChunk(1);
  await stage.settle();
  expect([stage.copies, stage.reports]).toEqual([[0, 1, 2], []]);
});
