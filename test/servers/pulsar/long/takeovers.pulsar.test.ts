/** Tests that every message is stored exactly once while isthmus processes that share a topic's segments are killed or hang. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Segment } from 'isthmus';
import { afterAll, afterEach, beforeAll, expect, it } from 'vitest';
import { isConverged } from '../../../../scripts/real-brokers/replicator.js';
import { BOTH, expectEqual, FORTH, settle, untilCopied, write } from '../scenario.js';
import { expectOk, Stage } from '../stage.js';

let stage: Stage;
beforeAll(async () => {
  stage = await Stage.open({ quickTakeOver: true });
});
afterAll(() => stage?.close());
afterEach(() => stage.clear());

it('after the replicator was killed 20 times under load, every message is stored once', async () => {
  const topic = await stage.topic('killed');
  const replicator = await stage.replicate(topic, FORTH);
  const written = write(stage.a, topic, { count: 8_000, seed: 5, ratePerSecond: 200 });
  for (let i = 0; i < 20; i++) {
    await sleep(500 + ((i * 137) % 700));
    await replicator.kill();
    await replicator.restart();
  }
  const tally = await written;
  await settle(stage, topic, replicator);
  await expectEqual(stage, topic, [tally], 8_000);
});

it('a restart reports no lost messages, although replication in the other direction has written markers after the last message', async () => {
  const topic = await stage.topic('marked');
  const replicator = await stage.replicate(topic);
  await write(stage.a, topic, { count: 100, seed: 6 });
  for (let i = 0; i < 2; i++) {
    await settle(stage, topic, replicator, BOTH);
    await sleep(12_000);
    await replicator.kill();
    await replicator.restart();
  }
  await settle(stage, topic, replicator, BOTH);
  const { topics } = await replicator.status();
  expect(topics[0]?.directions.map(({ counters }) => counters.lostAtSource)).toEqual([0, 0]);
});

it('two processes share the segments, and when one is killed, the other one takes all of them', async () => {
  const topic = await stage.topic('shared', 4);
  const one = await stage.replicate(topic, FORTH, 'one');
  const two = await stage.replicate(topic, FORTH, 'two');
  const owners = ({ topics }: Awaited<ReturnType<typeof one.status>>) =>
    topics[0]?.directions[0]?.segments
      .map(({ process }) => process)
      .sort()
      .join();
  for (const process of [one, two])
    await process.until('each process has its share', (status) => owners(status) === 'one,one,two,two');
  const written = write(stage.a, topic, { count: 3_000, seed: 7, ratePerSecond: 200 });
  await untilCopied(one);
  await one.kill();
  await two.until('the other process has all segments', (status) => owners(status) === 'two,two,two,two');
  const tally = await written;
  await settle(stage, topic, two);
  await expectEqual(stage, topic, [tally], 3_000);
});

it('if the leader hangs for a minute, another process becomes the leader, and the first one changes nothing when it continues', async () => {
  const topic = await stage.topic('hanging');
  const one = await stage.replicate(topic, FORTH, 'one');
  const isLedBy = (name: string) => (status: Awaited<ReturnType<typeof one.status>>) =>
    status.members.some((member) => member.name === name && (member.leads ?? 0) > 0);
  await one.until('the first process leads', isLedBy('one'));
  const two = await stage.replicate(topic, FORTH, 'two');
  const written = write(stage.a, topic, { count: 6_000, seed: 9, ratePerSecond: 100 });
  await untilCopied(one);
  await one.kill('SIGSTOP');
  const minute = sleep(60_000);
  expectOk(await stage.a.admin.split(topic, 0));
  await two.until('the second process leads', isLedBy('two'), 90_000);
  await two.until('the layouts are equal', isConverged);
  await minute;
  await one.kill('SIGCONT');
  const tally = await written;
  await settle(stage, topic, two);
  await expectEqual(stage, topic, [tally], 6_000);
});

it('the process beside the source takes a direction from a far one, which has it again while that process is dead', async () => {
  const topic = await stage.topic('near', 2);
  const far = await stage.replicate(topic, { ...FORTH, nearCluster: 'b' }, 'far');
  const ownedBy = (name: string) =>
    far.until(`${name} has all segments`, ({ topics }) => {
      const segments = topics[0]?.directions[0]?.segments ?? [];
      return segments.length === 2 && segments.every(({ process }) => process === name);
    });
  await ownedBy('far');
  const written = write(stage.a, topic, { count: 3_000, seed: 11, ratePerSecond: 100 });
  const near = await stage.replicate(topic, { ...FORTH, nearCluster: 'a' }, 'near');
  await ownedBy('near');
  await near.kill();
  await ownedBy('far');
  await near.restart();
  await ownedBy('near');
  const tally = await written;
  await settle(stage, topic, near);
  await expectEqual(stage, topic, [tally], 3_000);
});

it('a segment that is terminated while it stays active is replaced, and gets the messages that waited for it', async () => {
  const topic = await stage.topic('terminated', 2);
  const replicator = await stage.replicate(topic, FORTH);
  await replicator.until('the layouts are equal', isConverged);
  // The repair at the start of the leadership must not be the one that finds the segment.
  await sleep(3_000);
  const [segment] = expectOk(await stage.b.admin.scalableLayout(topic)).active;
  expectOk(await stage.b.admin.terminateSegment(topic, segment as Segment));
  const tally = await write(stage.a, topic, { count: 300, seed: 12 });
  await settle(stage, topic, replicator);
  await expectEqual(stage, topic, [tally], 300);
  expect(replicator.log).toContain('did not accept messages and was replaced');
});
