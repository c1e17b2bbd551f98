/** The requests for classic topics that are shared, or sent before they are known to be needed. */
import { expect, it } from 'vitest';
import { ClassicAdmin } from '../../../../src/pulsar/adapter/admin/classic.js';

const TOPIC = 'persistent://t/n/orders';

function adminWith(answer: (path: string) => unknown): ClassicAdmin {
  return new ClassicAdmin({
    read: async (path, parse) => ({ type: 'ok', value: parse(await answer(path)) }),
    change: () => Promise.reject(new Error('nothing may be changed')),
  });
}

it('calls for statistics share a request only until it is sent', async () => {
  const answers: (() => void)[] = [];
  const admin = adminWith(async () => {
    const partitions = answers.length + 1;
    await new Promise<void>((resolve) => answers.push(resolve));
    return { metadata: { partitions }, partitions: {} };
  });
  const calls = [admin.reportedStatistics(TOPIC), admin.reportedStatistics(TOPIC)];
  await expect.poll(() => answers.length).toBe(1);
  calls.push(admin.reportedStatistics(TOPIC));
  await expect.poll(() => answers.length).toBe(2);
  for (const answer of answers) answer();
  expect(await Promise.all(calls)).toMatchObject([1, 1, 2].map((count) => ({ value: { count } })));
});

it('a layout has the creation time of the present topic, also if that has lost or got partitions', async () => {
  let partitions = 0;
  const admin = adminWith((path) =>
    path.endsWith('/partitions')
      ? { partitions }
      : { creationDate: new Date(path.includes('-partition-0/') ? 2_000 : 1_000).toISOString() },
  );
  const times = [];
  for (partitions of [2, 2, 0, 0, 3]) {
    const layout = await admin.layout(TOPIC);
    times.push(layout.type === 'ok' && layout.value.active[0]?.createdAtMs);
  }
  expect(times).toEqual([2_000, 2_000, 1_000, 1_000, 2_000]);
});
