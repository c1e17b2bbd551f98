/** The time between a write that is sent without a loop, and the save of its progress. */
import { describe, expect, it } from 'vitest';
import { hasReached } from '../../../src/modules/entry/index.js';
import { nextPosition } from '../../../src/replication/index.js';
import { topicsOn } from './loads.js';
import type { MemoryStoreOptions } from './memory-store.js';
import { fail, hang, MINUTE, SECOND } from './operator-stage.js';
import { newStage } from './stage.js';

const TOPIC = { name: 't', generation: 0 };

/** The topic has one batch, which is released. */
async function quietTopic(options: MemoryStoreOptions<string> = {}) {
  const stage = newStage(['east', 'west'], options);
  const { east, pass } = stage;
  east.create('t');
  east.start();
  east.produce('t', 'first');
  await pass(2 * MINUTE);
  const appendCopy = (data = 'copy') => east.store.transaction('t', (topic) => topic.append(0, [data], 'north'));
  return { ...stage, appendCopy, lastPosition: () => east.store.batches('t').at(-1)?.position };
}

describe('a write whose progress is not saved yet', () => {
  it('is stored once after a restart', async () => {
    const { east, west, pass } = await quietTopic();
    east.produce('t', 'a');
    await pass(10 * SECOND);
    east.start();
    east.produce('t', 'b');
    await pass(5 * SECOND);
    expect(west.store.data('t')).toEqual(['first', 'a', 'b']);
    expect(east.codes()).toEqual([]);
  });

  it('is sent again before the next write, with a report, after a failover of the peer', async () => {
    const { east, west, pass } = await quietTopic();
    const replica = west.store.snapshot();
    east.produce('t', 'lost');
    await pass(100);
    west.store.restore(replica);
    east.produce('t', 'next');
    await pass(SECOND);
    expect(west.store.data('t')).toEqual(['first', 'lost', 'next']);
    expect(east.codes()).toEqual(['restored']);
  });

  it('is not deletable while its save fails', async () => {
    const { east, pass } = await quietTopic();
    const released = east.replication.deletableUpTo(TOPIC);
    east.store.before = (call) => call === 'put' && fail('the disk is full');
    const { position } = east.produce('t', 'a');
    await pass(3 * MINUTE);
    expect(east.replication.deletableUpTo(TOPIC)).toEqual(released);
    east.store.before = undefined;
    await pass(10 * SECOND);
    expect(east.replication.deletableUpTo(TOPIC)).toEqual(position);
  });

  it.each(['its release', 'the next write'])(
    'draws sourceRestored at %s if a failover has removed it',
    async (moment) => {
      const { east, pass } = await quietTopic();
      const replica = east.store.snapshot();
      east.produce('t', 'lost');
      await pass(10 * SECOND);
      east.store.restore(replica);
      if (moment === 'the next write') east.produce('t', 'next');
      await pass(moment === 'the next write' ? SECOND : MINUTE);
      expect(east.codes()).toEqual(['sourceRestored']);
    },
  );

  it('draws no report of a loss if the host deletes each copied batch at once, and takes a new life at each start', async () => {
    const { east, west, pass } = await quietTopic({ hasLives: true });
    for (const batch of ['a', 'b']) east.produce('t', batch);
    await pass(5 * SECOND);
    east.store.trim('t');
    east.stop();
    east.store.beginLife();
    east.start();
    east.produce('t', 'c');
    await pass(10 * SECOND);
    expect(west.store.data('t')).toEqual(['first', 'a', 'b', 'c']);
    expect(east.codes()).toEqual([]);
  });

  it('does not overwrite the progress that a second process has stored', async () => {
    const { east, pass } = await quietTopic();
    const key = 'segment/0/progress/west';
    east.produce('t', 'a');
    await pass(10 * SECOND);
    const ofOther = { ...JSON.parse(east.store.records('t').get(key) ?? ''), skipped: ['1:0'] };
    await east.store.transaction('t', (topic) => topic.put(key, JSON.stringify(ofOther)));
    await pass(2 * MINUTE);
    expect(JSON.parse(east.store.records('t').get(key) ?? '').skipped).toEqual(['1:0']);
  });
});

describe('a write to a quiet topic', () => {
  it('does not hide the copy that a second store has sent under the same name', async () => {
    const stage = newStage(['east', 'west', 'clone']);
    const { east, west, clone, pass } = stage;
    east.create('t');
    east.start({}, { west: east.peer('west') });
    east.produce('t', 'first');
    await pass(2 * MINUTE);
    clone.store.restore(east.store.snapshot());
    clone.start({ cluster: 'east' }, { west: clone.peer('west') });
    clone.produce('t', 'of the clone');
    await pass(SECOND);
    clone.stop();
    east.produce('t', 'own');
    await pass(SECOND);
    expect(west.store.data('t')).toEqual(['first', 'of the clone', 'own']);
    expect(east.codes()).toEqual(['sourceRestored']);
  });

  it('is not sent as a batch of the generation before, if its topic was created again', async () => {
    const { east, west, pass } = await quietTopic();
    east.store.trim('t');
    east.produce('t', 'old');
    await pass(SECOND);
    east.store.before = (call) => {
      if (call !== 'facts') return;
      east.store.before = undefined;
      east.store.delete('t');
      east.store.create('t');
    };
    east.produce('t', 'deleted');
    await pass(5 * SECOND);
    expect(west.store.data('t')).toEqual(['first', 'old']);
  });

  it('is confirmed, however soon after the confirmation of the last write its wake comes', async () => {
    const { east, pass, settle } = await quietTopic();
    for (let steps = 0; steps < 150; steps++) {
      east.to('west').before = () => {
        east.to('west').before = undefined;
        void (async () => {
          for (let i = 0; i < steps; i++) await undefined;
          east.produce('t', 'next');
        })();
      };
      await settle(east.replication.untilCopied(east.produce('t', 'a')));
      await pass(100);
      expect(east.statusOf('t', 'west')?.state).toBe('caughtUp');
    }
  });

  it('arrives although its first read hangs', async () => {
    const { east, west, pass } = await quietTopic();
    east.store.before = (call) => {
      if (call !== 'read') return undefined;
      east.store.before = undefined;
      return hang();
    };
    east.produce('t', 'a');
    await pass(7 * SECOND);
    expect(west.store.data('t')).toEqual(['first', 'a']);
  });
});

it('writes are sent once if their requests take 1.9 s', async () => {
  const { east, west, time, pass } = await quietTopic();
  const bytesBefore = east.to('west').batchBytes;
  east.to('west').before = ({ batches }) => batches.length > 0 && time.wait(1_900);
  for (const batch of ['a', 'b', 'c']) {
    east.produce('t', batch);
    await pass(100);
  }
  await pass(10 * SECOND);
  expect(west.store.data('t')).toEqual(['first', 'a', 'b', 'c']);
  expect(east.to('west').batchBytes - bytesBefore).toBe(3);
});

it.each([true, false])('steady writes without wake become deletable, with namesChanges: %s', async (namesChanges) => {
  const { east, time, pass } = await quietTopic({ namesChanges });
  east.to('west').delayMs = namesChanges ? 75 : 5;
  east.store.before = (call) => call !== 'transaction' && call !== 'commit' && call !== 'put' && time.wait(2);
  const first = east.store.produce('t', 'a');
  for (let i = 0; i < 2_000; i++) {
    await pass(50);
    east.store.produce('t', 'a');
  }
  expect(hasReached(east.replication.deletableUpTo(TOPIC), first)).toBe(true);
});

it('polls find the writes to 500 topics at about 35 topics in a second', async () => {
  const { east, west, pass } = newStage(['east', 'west']);
  const names = topicsOn(east, 500);
  east.start();
  await pass(MINUTE);
  for (const name of names) east.store.produce(name, 'a');
  await pass(18 * SECOND);
  expect(names.filter((name) => west.store.data(name).length === 0)).toEqual([]);
});

describe('a copy from another cluster', () => {
  it('becomes deletable after the lag of a replica, without a save', async () => {
    const { east, pass, appendCopy, lastPosition } = await quietTopic();
    const released = east.replication.deletableUpTo(TOPIC);
    east.store.calls.clear();
    await appendCopy();
    await pass(55 * SECOND);
    expect(east.replication.deletableUpTo(TOPIC)).toEqual(released);
    await pass(10 * SECOND);
    expect(east.replication.deletableUpTo(TOPIC)).toEqual(lastPosition());
    expect(east.store.calls.get('put')).toBeUndefined();
  });

  it('is not deletable before the own write that it follows', async () => {
    const { east, pass, appendCopy } = await quietTopic();
    const released = east.replication.deletableUpTo(TOPIC);
    east.produce('t', 'own');
    await pass(SECOND);
    east.to('west').before = hang;
    await appendCopy();
    await pass(3 * MINUTE);
    expect(east.replication.deletableUpTo(TOPIC)).toEqual(released);
  });

  it('is not read again after a restart, once many copies have been released', async () => {
    const { east, pass, appendCopy, lastPosition } = await quietTopic();
    for (let i = 0; i < 2_000; i++) await appendCopy();
    await pass(3 * MINUTE);
    const progress = JSON.parse(east.store.records('t').get('segment/0/progress/west') ?? '');
    const { ledgerId, entryId } = lastPosition() ?? nextPosition(undefined, 0);
    expect(progress.cursor).toBe(`${ledgerId}:${entryId}`);
  });
});

it('untilCopied rejects for a write that a loop gives up as lost while the check of the wait is slow', async () => {
  const { east, west, time, pass, settle } = await quietTopic();
  const replica = west.store.snapshot();
  const write = east.produce('t', 'lost');
  await pass(100);
  west.store.restore(replica);
  east.store.trim('t');
  let isHeld = false;
  east.to('west').before = () => {
    if (isHeld) return undefined;
    isHeld = true;
    return time.wait(1_500);
  };
  const wait = east.replication.untilCopied(write).catch((error: Error) => error.message);
  await pass(10);
  east.produce('t', 'next');
  expect(await settle(wait)).toContain('it lies among the batches that were lost');
});
