import { describe, expect, it } from 'vitest';
import { createLayout, splitSegment } from '../../../src/modules/layout/index.js';
import { readEnds } from '../../../src/replication/cluster/topics/looks.js';
import { LoopSight } from '../../../src/replication/cluster/topics/loop-sight.js';
import { topicsOn } from './loads.js';
import type { Call } from './memory-store.js';
import { fail, hang, MINUTE, SECOND } from './operator-stage.js';
import { newStage, type Options } from './stage.js';

type Stage = ReturnType<typeof newStage<'east' | 'west'>>;

/** The store has no `backlog`, which would give the age of a write away. West gets copies only while `takesCopies` is true. */
async function started(topics = 1, optionsOf: (stage: Stage) => Options = () => ({})) {
  const stage = newStage(['east', 'west'], { without: ['backlog'] });
  const { east, pass } = stage;
  const names = topicsOn(east, topics);
  const gate = { takesCopies: true };
  east.to('west').before = ({ batches }) => !gate.takesCopies && batches.length > 0 && hang();
  const replication = east.start(optionsOf(stage));
  await pass(10 * SECOND);
  const lagMs = () => east.peerStatus('west')?.lagMs;

  /** The lag after each tick. */
  async function lagsFor(ms: number, beforeTick?: () => unknown): Promise<number[]> {
    const lags = [];
    for (let passedMs = 0; passedMs < ms; passedMs += 100) {
      beforeTick?.();
      await pass(100);
      lags.push(lagMs() ?? Infinity);
    }
    return lags;
  }

  return { ...stage, names, gate, replication, lagMs, lagsFor };
}

describe('the lag after a start beside a backlog of unknown age', () => {
  it('is unknown until the peer has that backlog, and the health is unhealthy after a minute', async () => {
    const { east, pass } = newStage(['east', 'west'], { without: ['backlog'] });
    east.create('orders');
    for (let i = 0; i < 100; i++) east.produce('orders', 'x'.repeat(1_000));
    await pass(60 * MINUTE);
    const replication = east.start({}, { west: east.peer('west', { maxBytesPerSecond: 1_000 }) });
    await pass(10 * SECOND);
    expect(replication.status()).toMatchObject({ health: 'unknown', peers: [{ lagMs: undefined }] });
    await pass(MINUTE);
    expect(replication.status().health).toBe('unhealthy');
    await pass(2 * MINUTE);
    expect(replication.status().health).toBe('healthy');
  });
});

describe('the reads of a loop', () => {
  it('count as a look only if they are for a copy, because a search can begin after an unseen write', async () => {
    const clock = { elapsedMs: 0, nowMs: 0 };
    const sight = new LoopSight(clock as never);
    const readEnd = (isForCopy: boolean) =>
      sight.readSegment(0, async () => ({ batches: [], deletedUpTo: undefined }), isForCopy);
    const readFacts = () => sight.readFacts(async () => ({ exists: true, generation: 0 }));
    await readFacts();
    await readEnd(true);
    clock.elapsedMs = 500;
    await readFacts();
    await readEnd(false);
    expect(sight.seenAtMs).toBe(0);
    await readEnd(true);
    expect(sight.seenAtMs).toBe(500);
  });
});

describe('the ends that confirm the writes of a busy topic', () => {
  it('are unknown in another life than that of the loop, whose cursor can lie beyond them', async () => {
    const { east, time } = newStage(['east', 'west'], { hasLives: true });
    east.create('orders');
    const { topic, life, position } = east.produce('orders', 'a');
    const ends = () =>
      readEnds(east.store.topic('orders'), { ...topic, life }, { cursorOf: () => undefined, now: () => time.nowMs });
    expect(await ends()).toEqual([{ segmentId: 0, upTo: position }]);
    east.store.beginLife();
    expect(await ends()).toBeUndefined();
  });
});

describe('the clock of the lag', () => {
  it('counts the whole time if each timer takes three times as long, so the peer is unhealthy after a minute', async () => {
    const { east, gate, pass, lagMs, replication } = await started(1, ({ time }) => ({
      wait: (ms) => time.wait(3 * ms),
    }));
    gate.takesCopies = false;
    east.produce('topic 0', 'a');
    await pass(70 * SECOND);
    expect(lagMs()).toBeGreaterThanOrEqual(70 * SECOND);
    expect(lagMs()).toBeLessThanOrEqual(70 * SECOND + 300);
    expect(replication.status().health).toBe('unhealthy');
    expect(replication.status().problems.join()).toContain('is 70 s behind');
  });

  it('outlasts a new send of its peer, although the clock has gone back to the stored time of the write', async () => {
    const { east, pass, settle, time } = newStage(['east', 'west']);
    east.create('orders');
    east.to('west').before = ({ batches }) => batches.length > 0 && hang();
    let backMs = 0;
    const replication = east.start({ now: () => time.nowMs - backMs });
    await pass(SECOND);
    east.produce('orders', 'a');
    await pass(40 * SECOND);
    backMs = 40 * SECOND;
    await settle(replication.addPeer('west', { send: (request) => east.to('west').send(request) }));
    await pass(10 * SECOND);
    expect(east.peerStatus('west')?.lagMs).toBeGreaterThanOrEqual(49 * SECOND);
  });

  it('starts with the join of a peer that is added after late timers', async () => {
    const { east, pass, settle, time } = newStage(['east', 'west'], { without: ['backlog'] });
    east.create('orders');
    east.produce('orders', 'a');
    east.to('west').before = ({ batches }) => batches.length > 0 && hang();
    const replication = east.start({ wait: (ms) => time.wait(3 * ms) }, {});
    await pass(3 * MINUTE);
    await settle(replication.addPeer('west', east.peer('west')));
    await pass(55 * SECOND);
    expect(replication.status()).toMatchObject({ health: 'unknown', peers: [{ lagMs: undefined }] });
    await pass(15 * SECOND);
    expect(replication.status().problems.join()).toMatch(/is (69|70) s behind/);
  });

  it('is current while the process is blocked and no timer runs', async () => {
    let blockedMs = 0;
    const { east, gate, lagMs } = await started(1, ({ time }) => ({ now: () => time.nowMs + blockedMs }));
    gate.takesCopies = false;
    east.produce('topic 0', 'a');
    blockedMs = 6 * SECOND;
    expect(lagMs()).toBe(6 * SECOND);
  });

  it.each([
    ['stands still', (_: number) => 0],
    ['runs backwards', (passedMs: number) => -passedMs],
  ])('follows the ticks if now %s after a jump', async (_, changeOf) => {
    let now: (() => number) | undefined;
    const { east, gate, pass, lagMs, time } = await started(1, ({ time }) => ({ now: () => now?.() ?? time.nowMs }));
    const jumpedAtMs = time.nowMs;
    now = () => 60 * MINUTE + changeOf(time.nowMs - jumpedAtMs);
    await pass(2 * SECOND);
    gate.takesCopies = false;
    east.produce('topic 0', 'a');
    await pass(20 * SECOND);
    expect(lagMs()).toBe(20 * SECOND);
  });

  it('does not let a jump of now make a batch deletable', async () => {
    let jumpMs = 0;
    const { east, pass, replication } = await started(1, ({ time }) => ({ now: () => time.nowMs + jumpMs }));
    const { topic } = east.produce('topic 0', 'a');
    await pass(SECOND);
    jumpMs = 60 * MINUTE;
    await pass(30 * SECOND);
    expect(replication.deletableUpTo(topic)).toBeUndefined();
  });
});

describe('the lag of a write without wake', () => {
  type Started = Awaited<ReturnType<typeof started>>;

  it.each<[string, (stage: Started) => unknown]>([
    ['a quiet topic', () => undefined],
    ['a topic whose loop is open', ({ replication }) => replication.wake('topic 7')],
    ['a paused peer', ({ replication, settle }) => settle(replication.pause('west'))],
    ['a paused topic', ({ replication, settle }) => settle(replication.pause('west', 'topic 7'))],
    [
      'an unreachable peer',
      ({ west, pass }) => {
        west.isDown = true;
        return pass(10 * SECOND);
      },
    ],
  ])('is at least its age before and after a poll finds it, for %s', async (_, prepare) => {
    const stage = await started(200);
    const { east, gate, pass, lagMs } = stage;
    await prepare(stage);
    await pass(150);
    gate.takesCopies = false;
    east.store.produce('topic 7', 'a');
    for (let ageMs = 250; ageMs <= 15 * SECOND; ageMs += 250) {
      await pass(250);
      expect(east.statusOf('topic 7', 'west')?.lagMs).toBeGreaterThanOrEqual(ageMs);
      expect(lagMs()).toBeGreaterThanOrEqual(ageMs);
    }
    expect(lagMs()).toBeLessThan(22 * SECOND);
  });

  it.each<[string, (stage: Started) => unknown]>([
    ['is not listed yet', ({ east }) => east.store.create('new')],
    [
      'was deleted and created again',
      ({ east }) => {
        east.store.delete('topic 7');
        return east.store.create('topic 7');
      },
    ],
  ])('is at least its age in a topic that %s', async (_, create) => {
    const stage = await started(200);
    const { east, gate, lagsFor } = stage;
    gate.takesCopies = false;
    await stage.pass(100);
    const { name } = create(stage) as { name: string };
    east.store.produce(name, 'a');
    const lags = await lagsFor(15 * SECOND);
    expect(lags.filter((lagMs, i) => lagMs < (i + 1) * 100)).toEqual([]);
    expect(lags.at(-1)).toBeLessThan(22 * SECOND);
  });

  it.each([1, 2])('is at least its age in segment %i, while a loop reads only another segment', async (segmentId) => {
    const { east, west, pass, time } = await started(200);
    const layout = createLayout({ segments: 2, buckets: 1, nowMs: 1 });
    east.create('wide', layout);
    east.produce('wide', 'anna=first', 0);
    await pass(5 * SECOND);
    east.produce('wide', 'anna=0', 0);
    await pass(100);
    if (segmentId === 2) east.store.setLayout('wide', splitSegment(layout, 1, { nowMs: time.nowMs }));
    east.store.before = (call, topic) =>
      segmentId === 2 && call === 'facts' && topic === 'wide' && time.wait(2 * SECOND);
    east.store.produce('wide', 'unwoken', segmentId);
    let ageMs = 0;
    for (; !west.store.data('wide').includes('unwoken'); ageMs += 100) {
      expect(east.statusOf('wide', 'west')?.lagMs).toBeGreaterThanOrEqual(ageMs);
      expect(ageMs).toBeLessThan(MINUTE);
      east.replication.wake('wide', 0);
      await pass(100);
    }
    expect(ageMs).toBeGreaterThan(SECOND);
  });

  it('outlasts a new send of its peer', async () => {
    const { east, gate, pass, settle, lagMs, replication } = await started();
    gate.takesCopies = false;
    east.store.produce('topic 0', 'a');
    await pass(70 * SECOND);
    await settle(replication.addPeer('west', { send: (request) => east.to('west').send(request) }));
    await pass(SECOND);
    expect(lagMs() ?? Infinity).toBeGreaterThanOrEqual(71 * SECOND);
    expect(replication.status().health).not.toBe('healthy');
  });
});

describe('the lag while the store cannot be read', () => {
  const ways = [
    ['fails', () => fail('the store is down'), 2 * SECOND],
    ['hangs', hang, 62 * SECOND],
  ] as const;
  const cases = ways.flatMap(([way, fault, afterMs]) =>
    (['facts', 'read'] satisfies Call[]).flatMap((call) =>
      ['parked', 'open'].map((loop) => ({ way, fault, afterMs, call, loop })),
    ),
  );

  it.each(cases)('is unknown if $call $way for a topic that is $loop', async ({ fault, afterMs, call, loop }) => {
    const { east, west, pass, lagMs, replication } = await started();
    if (loop === 'open') east.produce('topic 0', 'first');
    await pass(100);
    east.store.before = (made) => made === call && fault();
    east.store.produce('topic 0', 'unwoken');
    await pass(afterMs);
    expect(lagMs()).toBeUndefined();
    expect(east.statusOf('topic 0', 'west')).toMatchObject({ state: 'starting', lagMs: undefined });
    expect(east.peerStatus('west')?.topics.caughtUp).toBe(0);
    expect(replication.status().health).toBe('unhealthy');

    east.store.before = undefined;
    // Only the host can end a read of a loop that hangs.
    if (loop === 'open' && fault === hang) return;
    await pass(62 * SECOND);
    expect(west.store.data('topic 0')).toContain('unwoken');
    expect(lagMs()).toBeLessThan(SECOND);
  });

  it.each(ways)('is unknown if listTopics %s', async (_, fault, afterMs) => {
    const { east, pass, lagMs } = await started();
    east.store.before = (call) => call === 'listTopics' && fault();
    await pass(afterMs);
    expect(lagMs()).toBeUndefined();
  });

  it('is unknown if the first read of a new topic fails', async () => {
    const { east, pass, lagMs } = await started();
    east.store.before = (_, topic) => topic === 'new' && fail('the shard is down');
    east.create('new');
    await pass(2 * SECOND);
    expect(lagMs()).toBeUndefined();
  });

  it('grows until a call that hangs is overdue', async () => {
    const { east, pass, lagMs } = await started();
    east.store.before = hang;
    await pass(30 * SECOND);
    expect(lagMs()).toBe(30 * SECOND);
  });
});

describe('the lag of a peer that has all writes', () => {
  it.each([
    [1, 900],
    [30, 900],
    [100, 2_800],
  ])('among %i idle topics is at most %i ms', async (topics, mostMs) => {
    const { lagsFor } = await started(topics);
    expect(Math.max(...(await lagsFor(10 * SECOND)))).toBe(mostMs);
  });

  it('stays below a second while that peer is unreachable', async () => {
    const { west, lagsFor } = await started(3);
    west.isDown = true;
    expect(Math.max(...(await lagsFor(2 * MINUTE)))).toBeLessThan(SECOND);
  });

  it('is not raised by busy topics, which need no polls', async () => {
    const { east, names, lagsFor } = await started(200);
    const busy = names.slice(20);
    let tick = 0;
    const write = () => {
      tick++;
      for (const [i, name] of busy.entries()) if ((i + tick) % 10 === 0) east.produce(name, 'a');
    };
    await lagsFor(3 * SECOND, write);
    expect(Math.max(...(await lagsFor(5 * SECOND, write)))).toBeLessThanOrEqual(1_500);
  });

  it('stays short while each read finds new copies from another cluster', async () => {
    const { east, pass, time, lagsFor, replication } = await started();
    east.store.before = async (call) => {
      if (call !== 'read') return;
      await time.wait(20);
      await east.store.transaction('topic 0', (topic) => topic.append(0, ['copy'], 'west'));
    };
    await pass(3 * SECOND);
    expect(Math.max(...(await lagsFor(10 * SECOND)))).toBeLessThan(3 * SECOND);
    expect(replication.status().health).toBe('healthy');
  });
});

describe('the health of a cluster whose polls take over a minute', () => {
  it('is unknown, names the cause, and is never healthy while a write is over a minute old', async () => {
    // Each poll of these topics costs 11 calls, so a round takes 94 s. The polls that release the writes take some more.
    const { east, west, pass } = newStage(['east', 'west'], { without: ['backlog'] });
    const layout = createLayout({ segments: 10, buckets: 1, nowMs: 1 });
    const names = Array.from({ length: 600 }, (_, i) => east.store.create(`topic ${i}`, layout).name);
    const replication = east.start();
    await pass(10 * SECOND);
    const written = names.filter((_, i) => i % 30 === 0);
    for (const name of written) east.store.produce(name, 'a');
    const healths = new Set<string>();
    for (let ageMs = 0; written.some((name) => west.store.data(name).length === 0); ageMs += SECOND) {
      expect(ageMs).toBeLessThan(2 * MINUTE);
      expect(east.peerStatus('west')?.lagMs).toBeGreaterThanOrEqual(ageMs);
      if (ageMs > MINUTE) healths.add(replication.status().health);
      await pass(SECOND);
    }
    expect([...healths]).toEqual(['unknown']);
    expect(replication.status().problems).toEqual([
      expect.stringMatching(
        /can be up to (9\d|10\d) s behind, because the last look at the topic "topic \d+" is that old/,
      ),
    ]);
    const listed = replication.laggingTopics({ limit: 3 });
    expect(listed.map(({ reason }) => reason)).toEqual(
      Array(3).fill(expect.stringMatching(/last look was (9\d|10\d) s ago/)),
    );
    expect(listed[0]?.lagMs).toBe(east.peerStatus('west')?.lagMs);
  }, 60_000);
});
