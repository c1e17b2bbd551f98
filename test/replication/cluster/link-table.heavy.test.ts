/** The speed of `replicateCluster` on each kind of link. A new constant of flow control needs a row here that fails without it. */
import { expect, it } from 'vitest';
import { type Link, onLink } from './link-table.js';

const MB = 2 ** 20;
const BATCH_BYTES = 100_000;

interface Backlog {
  readonly link: Link;
  readonly megabytes: number;
  readonly topics?: number;
  /** In MB/s, from the start of the replication to the last copy. */
  readonly leastRate: number;
  /** The longest delay of a topic with one small write a second. */
  readonly quietMs: number;
}

it.each<Backlog>([
  { link: { tripMs: 2, megabits: 1_000 }, megabytes: 500, leastRate: 110, quietMs: 60 },
  { link: { tripMs: 50, megabits: 10 }, megabytes: 40, leastRate: 0.9, quietMs: 500 },
  { link: { tripMs: 50, megabits: 100 }, megabytes: 200, leastRate: 9.3, quietMs: 500 },
  { link: { tripMs: 50, megabits: 100 }, megabytes: 200, topics: 20, leastRate: 11, quietMs: 500 },
  { link: { tripMs: 50, megabits: 1_000 }, megabytes: 500, leastRate: 100, quietMs: 200 },
  { link: { tripMs: 50, megabits: 1_000, jitterMs: 20 }, megabytes: 500, leastRate: 100, quietMs: 200 },
  { link: { tripMs: 50, megabits: 1_000, commitMs: 200 }, megabytes: 200, leastRate: 8.5, quietMs: 500 },
  { link: { tripMs: 50, megabits: 1_000, commitMs: 1_500 }, megabytes: 50, leastRate: 0.75, quietMs: 5_000 },
  { link: { tripMs: 300, megabits: 1_000 }, megabytes: 1_000, leastRate: 45, quietMs: 300 },
  { link: { tripMs: 450, megabits: 1_000 }, megabytes: 1_000, leastRate: 30, quietMs: 700 },
  { link: { tripMs: 600, megabits: 1_000 }, megabytes: 1_000, leastRate: 23, quietMs: 1_300 },
  { link: { tripMs: 1_100, megabits: 1_000 }, megabytes: 500, leastRate: 10, quietMs: 3_200 },
])('a backlog on $link gets $leastRate MB/s, and delays a quiet topic by at most $quietMs ms', async (row) => {
  const { link, megabytes, topics = 1, leastRate, quietMs } = row;
  const stage = onLink(link);
  const count = Math.round((megabytes * MB) / BATCH_BYTES / topics);
  const names = Array.from({ length: topics }, (_, i) => `topic ${i}`);
  for (const name of names) for (let i = 0; i < count; i++) stage.produce(name, BATCH_BYTES);
  stage.produce('quiet', 100);
  stage.start();
  const bytes = count * topics * BATCH_BYTES;
  const longestMs = (1_000 * bytes) / MB / leastRate;
  const isCopied = () => names.every((name) => stage.delaysOf(name).length === count);
  let ms = 0;
  while (!isCopied() && ms <= longestMs) {
    await stage.pass(100);
    ms += 100;
    if (ms % 1_000 === 0) stage.produce('quiet', 100);
  }
  expect(ms, 'the time of the backlog').toBeLessThanOrEqual(longestMs);
  await stage.pass(quietMs);
  stage.expectCopied([...names, 'quiet']);
  expect(stage.counts.sentBytes / bytes, 'the bytes sent for each stored byte').toBeLessThan(1.01);
  // The first write also waits for the start of the link.
  expect(Math.max(...stage.delaysOf('quiet').slice(1))).toBeLessThanOrEqual(quietMs);
});

it.each<{ link: Link; medianMs: number; longestMs: number; commits: number }>([
  { link: { tripMs: 2 }, medianMs: 1, longestMs: 5, commits: 1_501 },
  { link: { tripMs: 50 }, medianMs: 25, longestMs: 150, commits: 1_501 },
  { link: { tripMs: 150 }, medianMs: 75, longestMs: 400, commits: 1_501 },
  { link: { tripMs: 50, jitterMs: 20 }, medianMs: 80, longestMs: 300, commits: 400 },
  { link: { tripMs: 50, commitMs: 5 }, medianMs: 30, longestMs: 150, commits: 1_501 },
  { link: { tripMs: 50, commitMs: 30 }, medianMs: 105, longestMs: 250, commits: 320 },
  { link: { tripMs: 150, commitMs: 70 }, medianMs: 300, longestMs: 550, commits: 150 },
  { link: { tripMs: 50, commitMs: 200 }, medianMs: 380, longestMs: 550, commits: 70 },
])('100 writes a second on $link arrive after $medianMs ms, in at most $commits commits', async (row) => {
  const stage = onLink(row.link);
  stage.produce('orders', 100);
  stage.start();
  await stage.pass(5_000);
  for (let i = 0; i < 1_500; i++) {
    stage.produce('orders', 100);
    await stage.pass(10);
  }
  await stage.pass(5_000);
  stage.expectCopied(['orders']);
  const delays = stage
    .delaysOf('orders')
    .slice(1)
    .toSorted((a, b) => a - b);
  expect(delays[750], 'the median delay').toBeLessThanOrEqual(row.medianMs);
  expect(delays.at(-1), 'the longest delay').toBeLessThanOrEqual(row.longestMs);
  expect(stage.counts.commits).toBeLessThanOrEqual(row.commits);
});
