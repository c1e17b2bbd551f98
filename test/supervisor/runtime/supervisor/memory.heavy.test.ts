/** A host of the library with many backlogs. The bytes are counted at the ports: from a read until the result of the send. */
import { createSupervisor, type SupervisedCluster, type SupervisedTopic, writeEntry } from 'isthmus';
import { expect, it } from 'vitest';
import { supervise, TestCluster } from './stage.js';

const MEMORY_BYTES = 4_000_000;
const ENTRY = writeEntry([{ payload: new Uint8Array(10_000) }], { producerName: 'app', publishTimeMs: 1 });
const ENTRY_BYTES = ENTRY.head.length + ENTRY.payload.length;
const NAMES = Array.from({ length: 200 }, (_, i) => `public/default/t${i}`);

/** `a` has the backlogs. `b` answers only when the test lets it, and `c` at once. */
function host(entries: number, names = NAMES) {
  const [a, b, c] = [new TestCluster('a'), new TestCluster('b'), new TestCluster('c')];
  const counts = { held: 0, most: 0, polls: 0 };
  const results: (() => void)[] = [];
  const fill = (name: string, count: number) => {
    for (let i = 0; i < count; i++) a.topic(name).append(0, ENTRY);
  };
  const counted = (name: string): SupervisedTopic => ({
    cursors: (to) => a.topic(name).cursors(to),
    source(to) {
      const source = a.topic(name).source(to);
      const read: typeof source.read = async (...args) => {
        const result = await source.read(...args);
        counts.held += result.entries.length;
        counts.most = Math.max(counts.most, counts.held);
        return result;
      };
      const backlog = (segmentId: number) => {
        counts.polls++;
        return source.backlog(segmentId);
      };
      return to === 'b' ? { ...source, read, backlog } : source;
    },
  });
  const slow = (name: string): SupervisedTopic => ({
    remote(from) {
      const remote = b.topic(name).remote(from);
      return {
        ...remote,
        open: (source, id, onResult) => remote.open(source, id, (result) => results.push(() => onResult(result))),
      };
    },
  });
  for (const name of names) fill(name, entries);
  const toward = (to: string) => ({ directions: [['a', to]] as const, convergeLayouts: false });
  const topics = {
    ...Object.fromEntries(names.map((name) => [name, toward('b')])),
    'public/default/other': toward('c'),
  };
  const clusters = [a.ports({ openTopic: counted }), b.ports({ openTopic: slow }), c.ports()];
  const answer = (count: number) => {
    for (const report of results.splice(0, count)) {
      counts.held--;
      report();
    }
  };
  return { ...supervise(clusters, { topics, memoryBytes: MEMORY_BYTES }), b, c, counts, fill, answer };
}

it('200 topics with a backlog and a slow destination stay within the budget and one entry each, and all arrive', async () => {
  const { supervisor, advance, b, counts, answer } = host(20);
  const limits = new Set<string | undefined>();
  for (let step = 0; step < 260; step++) {
    await advance(50);
    answer(20);
    if (step !== 100) continue;
    for (const { replicator } of supervisor.replicators()) limits.add(replicator.status().segments[0]?.limitedBy);
    expect(Math.min(...NAMES.map((name) => b.copies(name)))).toBeGreaterThan(1);
  }
  expect(NAMES.filter((name) => b.copies(name) !== 20)).toEqual([]);
  expect((counts.most - NAMES.length) * ENTRY_BYTES).toBeLessThanOrEqual(MEMORY_BYTES);
  expect(limits).toEqual(new Set(['link', undefined]));
  await supervisor.stop();
});

it('a dead destination with 200 backlogs stays within the budget, and does not hold up another destination', async () => {
  const { supervisor, advance, c, counts, fill } = host(10);
  await advance(5_000);
  fill('public/default/other', 500);
  await advance(100);
  expect(c.copies('public/default/other')).toBe(500);
  expect((counts.most - NAMES.length) * ENTRY_BYTES).toBeLessThanOrEqual(MEMORY_BYTES);
  await Promise.all([supervisor.stop(), advance(11_000)]);
});

it('400 topics that lag ask for their backlogs no more often than 200, and each backlog stays known', async () => {
  const { supervisor, advance, counts } = host(2, [...NAMES, ...NAMES.map((name) => `${name}-more`)]);
  await advance(20_000);
  const before = counts.polls;
  await advance(10_000);
  expect(counts.polls - before).toBe(400);
  const backlogs = Array.from(supervisor.replicators(), ({ replicator }) => replicator.status().segments[0]?.backlog);
  expect(backlogs.filter((backlog) => backlog === 2)).toHaveLength(400);
  await Promise.all([supervisor.stop(), advance(11_000)]);
});

it.each([0, 1.5, Number.NaN])('a supervisor refuses %d as memoryBytes', (memoryBytes) => {
  const clusters: SupervisedCluster[] = [new TestCluster('a').ports(), new TestCluster('b').ports()];
  expect(() => createSupervisor({ clusters }, { topics: {}, memoryBytes })).toThrow(`memoryBytes is ${memoryBytes}`);
});
