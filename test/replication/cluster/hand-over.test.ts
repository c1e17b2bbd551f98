import { describe, expect, it } from 'vitest';
import { raiseGeneration } from '../../../src/replication/index.js';
import { newStage, watch } from './stage.js';

const UNLISTED = /still exists, but listTopics does not name it/;

/** East has a write that west lacks, because west is down. */
async function withOpenWrite() {
  const stage = newStage(['east', 'west'], { savesGenerations: true });
  const { east, west } = stage;
  west.isDown = true;
  east.create('t');
  east.start();
  const write = east.produce('t', 'a');
  await stage.pass(2_000);
  const handOver = () => {
    east.store.listTopics = async () => [];
  };
  return { ...stage, write, handOver };
}

describe('a topic that leaves listTopics', () => {
  it('makes each open wait reject with that cause', async () => {
    const { east, pass, write, handOver } = await withOpenWrite();
    const { untilAllCopied, untilCopied } = east.replication;
    const waits = [untilAllCopied(), untilAllCopied({ topic: 't' }), untilCopied(write)].map(watch);
    await pass(5_000);
    handOver();
    await pass(5_000);

    for (const wait of waits) {
      expect(wait).toMatchObject({ state: 'rejected', error: { message: expect.stringMatching(UNLISTED) } });
    }
  });

  it('makes a later wait for its write reject with that cause', async () => {
    const { east, pass, settle, write, handOver } = await withOpenWrite();
    handOver();
    await pass(5_000);

    await expect(settle(east.replication.untilCopied(write))).rejects.toThrow(UNLISTED);
  });

  it('makes untilAllCopied reject if it leaves between the list and the first look', async () => {
    const { east, time, settle, handOver } = await withOpenWrite();
    east.store.before = (call) => (call === 'facts' ? time.wait(3_000) : undefined);
    const wait = east.replication.untilAllCopied();
    await time.pass(100);
    handOver();

    await expect(settle(wait)).rejects.toThrow(UNLISTED);
  });

  it('makes untilAllCopied reject if it leaves just before the call', async () => {
    const { east, settle, handOver } = await withOpenWrite();
    handOver();

    await expect(settle(east.replication.untilAllCopied())).rejects.toThrow(UNLISTED);
  });

  it('ends untilAllCopied if it was deleted', async () => {
    const { east, pass, settle } = await withOpenWrite();
    const wait = east.replication.untilAllCopied();
    await pass(1_000);
    east.delete('t');

    await expect(settle(wait)).resolves.toBeUndefined();
  });
});

describe('a topic whose generation is raised during untilAllCopied', () => {
  it('is awaited in its new generation, because it keeps its batches', async () => {
    const { east, west, pass, settle } = await withOpenWrite();
    const wait = east.replication.untilAllCopied();
    const watched = watch(wait);
    await pass(1_000);
    await raiseGeneration(east.store, 't', 1);
    await pass(10_000);
    expect(watched.state).toBe('pending');

    west.isDown = false;
    await settle(wait);
    expect(west.store.data('t')).toEqual(['a']);
  });
});
