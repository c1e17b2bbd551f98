/** Many topics catch up on the simulated Pulsar, over a narrow link and in little memory. All times are virtual. */
import { expect, it, onTestFinished, vi } from 'vitest';
import { LinkTurns } from '../../src/supervisor/core/replication/index.js';
import { PADDING, readEntry, writeEntry } from './broker/entries.js';
import { judgeMemory, unreturnedMemory } from './judges/memory.js';
import { Loop } from './machine/loop.js';
import { withSimulatedNode } from './machine/replace-node.js';
import type { Mix } from './plan/mix.js';
import { at, PLAIN, TOPIC } from './plan/plain.js';
import { runWorld } from './run.js';
import { World } from './world.js';

const ENTRY_BYTES = 20_000;
const LARGE = Array.from({ length: 12 }, (_, i) => `shop/eu/large${i}`);

/** Starts a process whose destination is 80 ms away, and runs a script. The memory is judged five times a second. */
async function onLink(mix: Partial<Mix>, script: (stage: ReturnType<typeof stageOf>) => Promise<void>): Promise<void> {
  const broker = { ...PLAIN.broker, entriesPerLedger: 50_000 };
  const world = new World(new Loop(1), { ...PLAIN, topics: [TOPIC, ...LARGE], broker, latencyMs: 1, ...mix });
  world.network.route('p1', 'b').delayMs = () => 40;
  await withSimulatedNode(world.network, async () => {
    world.program('p1').start();
    await world.loop.run(10_000);
    await script(stageOf(world));
  });
  expect([...world.violations.values()]).toEqual([]);
}

function stageOf(world: World) {
  const { loop } = world;
  const program = world.program('p1');
  return {
    world,
    program,
    write(topic: string, entries: number, bytes = ENTRY_BYTES, messages = 1) {
      const outer = { producerName: 'shop', sequenceId: 0, publishedAtMs: loop.nowMs };
      const message = { key: 'k', payload: 'm'.padStart(bytes, PADDING) };
      const others = Array.from({ length: messages - 1 }, () => message);
      const entry = readEntry(writeEntry(outer, [message, ...others], true));
      const broker = world.broker('a');
      const stored = world.mix.move ? broker.topic(`persistent://${topic}`) : broker.controller.segmentsOf(topic)[0];
      for (let i = 0; i < entries; i++) stored?.append(entry);
    },
    copies: (...topics: string[]) => world.broker('b').disk.history.filter(({ topic }) => topics.includes(topic)),
    async run(ms: number, each = () => {}) {
      for (const endMs = loop.nowMs + ms; loop.nowMs < endMs;) {
        each();
        program.askStatus((status) => world.report(judgeMemory(world, program, status)));
        await loop.run(200);
      }
    },
  };
}

it('a small topic stays prompt while twelve others fill the link, and the process keeps to its memory', () =>
  onLink({ memoryBytes: 4_000_000, bytesPerSecond: 1_000_000 }, async ({ world, write, copies, run }) => {
    // The readers get permits for many small messages, and then meet large ones.
    for (const topic of [TOPIC, ...LARGE]) write(topic, 100, 1);
    await run(3_000);
    for (const topic of LARGE) write(topic, 80);
    await run(4_000);
    const before = copies(...LARGE).length;
    await run(10_000, () => write(TOPIC, 1, 200));
    expect((copies(...LARGE).length - before) * ENTRY_BYTES).toBeGreaterThan(0.95 * 10_000_000);
    await run(8_000);
    const delays = copies(TOPIC).map(({ entry, atMs }) => atMs - entry.publishedAtMs);
    expect(delays).toHaveLength(150);
    const sorted = delays.slice(100).sort((x, y) => x - y);
    expect(sorted[25]).toBeLessThan(500);
    expect(sorted[49]).toBeLessThan(1_000);
    expect(LARGE.map((topic) => copies(topic).length)).toEqual(LARGE.map(() => 180));
    world.report(unreturnedMemory(world));
  }));

it('a topic that its broker throttles does not stop the topics on its connection, and each message arrives once', () => {
  const calm = Array.from({ length: 20 }, (_, i) => `shop/eu/calm${i}`);
  const late = Array.from({ length: 32 }, (_, i) => `shop/eu/late${i}`);
  const move = { partitions: 0, destination: { partitions: 0 } };
  const joins = vi.spyOn(LinkTurns.prototype, 'join');
  onTestFinished(() => joins.mockRestore());
  return onLink({ topics: [TOPIC, ...calm, ...late], move }, async ({ world, write, copies, run }) => {
    const writeAll = (topics: readonly string[]) => {
      for (const topic of topics) write(topic, 1, 10);
    };
    for (const topic of [TOPIC, ...calm]) {
      writeAll([topic]);
      await world.loop.run(1_000);
    }
    await run(5_000);
    // The turns on the link know which producers share a connection.
    expect([joins.mock.calls.length, new Set(joins.mock.calls.flat()).size]).toEqual([21, 16]);
    const { topicPolicies } = world.broker('b').disk;
    topicPolicies.set(TOPIC, { publishRate: { publishThrottlingRateInMsg: 10 } });
    write(TOPIC, 20, 10, 100);
    const sinceMs = world.loop.nowMs;
    await run(12_000, () => writeAll(calm));
    await run(1_000);
    expect(calm.map((topic) => copies(topic).length)).toEqual(calm.map(() => 61));
    const later = copies(...calm).filter(({ atMs }) => atMs >= sinceMs);
    // One second passes until the pause is certain, and the rest are the round trips of a new connection and a read-back.
    expect(Math.max(...later.map(({ entry, atMs }) => atMs - entry.publishedAtMs))).toBeLessThan(3_000);
    // These producers open now, on all shared connections. None of them may get that of the throttled topic.
    writeAll(late);
    await run(2_000);
    expect(late.map((topic) => copies(topic).length)).toEqual(late.map(() => 1));
    expect(copies(TOPIC).length).toBeLessThan(10);
    topicPolicies.delete(TOPIC);
    await world.loop.run(40_000);
    expect(copies(TOPIC)).toHaveLength(21);
  });
});

it('a process that stops gives back the sends that wait for the link, and its successor sends each once', () =>
  onLink({ bytesPerSecond: 400_000 }, async ({ world, program, write, copies, run }) => {
    for (const topic of LARGE) write(topic, 40);
    await run(8_000);
    program.restart('stopped', 1_000);
    await world.loop.run(6_000);
    expect(program.endedAtMs).toHaveLength(1);
    await world.loop.run(40_000);
    expect(LARGE.map((topic) => copies(topic).length)).toEqual(LARGE.map(() => 40));
  }));

it('the readers of a destination that is cut off return their memory, and read the entries again afterwards', () =>
  onLink({ memoryBytes: 2_000_000 }, async ({ world, program, write, copies, run }) => {
    const mend = world.network.route('p1', 'b').block();
    for (const topic of LARGE) write(topic, 40);
    await run(5_000);
    const before = program.heldBytes;
    await run(17_000);
    expect(program.heldBytes).toBeLessThan(before);
    mend();
    await run(10_000);
    expect(LARGE.map((topic) => copies(topic).length)).toEqual(LARGE.map(() => 40));
  }));

it('one busy topic reaches the rate of a wide link within a few round trips', () =>
  onLink({ topics: [TOPIC], bytesPerSecond: 50_000_000 }, async ({ write, copies, run }) => {
    write(TOPIC, 600, 100_000);
    await run(5_000);
    const times = copies(TOPIC).map(({ atMs }) => atMs);
    expect(times).toHaveLength(600);
    expect(Math.max(...times) - Math.min(...times)).toBeLessThan(1_200 + 5 * 80);
  }));

it('eight busy topics reach the rate of a wide link within a few round trips', () => {
  const topics = LARGE.slice(0, 8);
  return onLink({ topics, bytesPerSecond: 100_000_000 }, async ({ write, copies, run }) => {
    for (const topic of topics) write(topic, 300, 25_000);
    await run(4_000);
    const times = copies(...topics).map(({ atMs }) => atMs);
    expect(times).toHaveLength(2_400);
    expect(Math.max(...times) - Math.min(...times)).toBeLessThan(600 + 5 * 80);
  });
});

it('many moves start in turns over a full link, and a small topic that starts last is soon prompt', async () => {
  const large = Array.from({ length: 72 }, (_, i) => `shop/eu/large${i}`);
  const world = new World(new Loop(1), {
    ...PLAIN,
    topics: [...large, TOPIC],
    move: { partitions: 0, destination: { partitions: 0 } },
    broker: { ...PLAIN.broker, entriesPerLedger: 50_000 },
    ...{ latencyMs: 1, bytesPerSecond: 2_500_000, memoryBytes: 4_000_000 },
  });
  const { program, write, copies, run } = stageOf(world);
  for (const topic of large) write(topic, 40);
  write(TOPIC, 100, 200);
  await withSimulatedNode(world.network, async () => {
    await world.loop.run(20_000);
    program.start();
    await world.loop.run(15_000);
    expect(large.filter((topic) => copies(topic).length === 0)).toEqual([]);
    expect(copies(TOPIC)).toHaveLength(100);
    await run(2_000, () => write(TOPIC, 1, 200));
    await world.loop.run(500);
  });
  expect(copies(TOPIC)).toHaveLength(110);
  expect(copies(...large).length * ENTRY_BYTES).toBeGreaterThan(0.95 * 15 * 2_500_000);
  expect([...world.violations.values()]).toEqual([]);
});

it.each<[string, Partial<Mix>]>([
  ['chunked messages', { features: ['chunks'] }],
  ['the audit and the follower', { audit: true, consumer: 'stream', follows: true }],
])('%s get through a crash and a split with a budget below one entry', async (_, more) => {
  const mix = { ...PLAIN, memoryBytes: 100, ...more };
  const happenings = [
    at(10, 'produce', 'a', { choice: 29, ms: 2_000 }),
    at(11, 'killProcess', 'a', { ms: 8_000 }),
    at(14, 'split', 'a'),
    at(16, 'produce', 'a', { choice: 29 }),
  ];
  expect((await runWorld({ seed: 2, mix, happenings })).violations).toEqual([]);
});
