/** Runs the property for a whole host on hosts in memory: as they are, and with a duty of the manual left out. */
import { createLayout, type Layout } from 'isthmus';
import { MemoryTopic } from 'isthmus/adapters/memory';
import { type HostSetup, testHost } from 'isthmus/simulator';
import { expect, it, onTestFinished, vi } from 'vitest';
import { leakyHost } from '../support/leaky-host.js';
import { verdictOn, verdictOnSeals } from '../support/omissions.js';
import { planningHost } from '../support/planning-host.js';

function warnings() {
  const warn = vi.spyOn(console, 'warn').mockImplementation(() => undefined);
  onTestFinished(() => warn.mockRestore());
  return warn.mock.calls;
}

it('a host that keeps its duties passes with nothing unchecked, through splits, merges and prunings', async () => {
  const [lines, seen] = [warnings(), new Set<string>()];
  const onCommit = ({ active, segments }: Layout) => {
    if (active.some(({ parentIds }) => parentIds.length > 1)) seen.add('merge');
    if ([...segments.values()].some(({ childIds }) => childIds.length > 1)) seen.add('split');
    if (!segments.has(0)) seen.add('prune');
  };
  expect(await verdictOn(leakyHost({ onCommit }), { seeds: 6 })).toBe('accepted');
  expect([...seen].sort()).toEqual(['merge', 'prune', 'split']);
  expect(lines).toEqual([]);
});

it('a host with only the required members passes, also through a restore', async () => {
  expect(await verdictOn(leakyHost({ isMinimal: true }), { seeds: 6 })).toBe('accepted');
});

it('a failure names the message, the steps that lose or duplicate it, and the seed', async () => {
  const host = leakyHost({ omits: 'starts new segments with an empty window' });
  expect(await verdictOn(host, { seeds: [6] })).toMatchInlineSnapshot(`
    "duplicates: the consumer on west gets message 1 (key emil, from east) twice
    The number of segments is 1 on east, and 1 on west.
    1. a producer writes to east, with the keys emil
    2. east crashes; its topic is opened again, but its replicator and controller stay down
    3. west splits a segment
    4. west consumes its entries, and prunes its drained segments
    Then both clusters catch up.
    To run it again, give testHost the option { seeds: [6] }."
  `);
});

it('a host with fixed partitions passes, and the line of unchecked duties names its layouts', async () => {
  const lines = warnings();
  expect(await verdictOn(leakyHost({ partitions: true }), { seeds: 3 })).toBe('accepted');
  expect(lines).toEqual([['Host: NOT CHECKED with this setup: splits, merges and equal layouts (needs `layoutHost`)']]);
});

it('a host whose reads and watches take real time passes, and fails without inheritance', async () => {
  expect(await verdictOn(leakyHost({ latencyMs: 1 }), { seeds: [6] })).toBe('accepted');
  const forgetful = leakyHost({ latencyMs: 1, omits: 'starts new segments with an empty window' });
  expect(await verdictOn(forgetful, { seeds: [6, 8, 16] })).toMatch(/^(duplicates|reports): /);
});

it('a host that performs splits and merges itself passes', async () => {
  warnings();
  const setup = (cluster: string, segments: number): HostSetup => {
    const topic = new MemoryTopic({ cluster, layout: createLayout({ segments, nowMs: 1 }) });
    const consumed = new Map<number, number>();
    const open: HostSetup['open'] = async () => ({
      source: (to) => topic.source(to),
      cursors: (to) => topic.cursors(to),
      layoutHost: () => planningHost(topic),
      copies: topic.copyStore(),
      append: async (segmentId, head) =>
        topic.append(segmentId, { head, payload: new Uint8Array() }) === 'sealed' ? 'sealed' : 'stored',
      consume: async () =>
        [...topic.layout.segments.keys()].flatMap((segmentId) => {
          const [all, from] = [topic.entries(segmentId), consumed.get(segmentId)];
          consumed.set(segmentId, all.length);
          return all.slice(from).map(({ bytes }) => bytes);
        }),
    });
    return { open };
  };
  expect(await verdictOn(setup, { seeds: 2 })).toBe('accepted');
  expect(await verdictOnSeals(setup)).toBe('accepted');
});

it('a port that keeps failing is named in the failure, and each topic is closed and torn down', async () => {
  const open = { topics: 0, setups: 0 };
  const setup = (cluster: string, segments: number): HostSetup => {
    const host = leakyHost()(cluster, segments);
    open.setups++;
    return {
      patienceMs: 0,
      teardown: () => void open.setups--,
      async open() {
        const topic = await host.open();
        open.topics++;
        const update = () => Promise.reject(new Error('no such table'));
        return { ...topic, copies: { ...topic.copies, update }, close: () => open.topics-- };
      },
    };
  };
  expect(await verdictOn(setup, { seeds: [6] })).toMatch(
    /^(loss|progress): .*`update` on \w+ has last failed with: no such table/,
  );
  expect(open).toEqual({ topics: 0, setups: 0 });
});

it('invalid seeds, and a setup that lacks a member, are refused with the value and the rule', async () => {
  expect(() => testHost(leakyHost(), it, { seeds: 0 })).toThrow(/seeds is 0/);
  expect(() => testHost(leakyHost(), it, { seeds: [] })).toThrow('seeds is []: must list at least one seed');
  expect(await verdictOn(() => ({}) as HostSetup)).toMatch(/^the setup has returned .*: must have a method `open`$/);
  const mute = (cluster: string, segments: number) => ({
    open: async () => ({ ...(await leakyHost()(cluster, segments).open()), consume: undefined }),
  });
  expect(await verdictOn(mute as never)).toMatch(/^`open` has returned a topic without `consume`: it needs source, /);
});
