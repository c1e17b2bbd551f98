/** Topics that sleep on real brokers. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { ReplicatorProcess } from '../../../../scripts/real-brokers/replicator.js';
import { rest } from '../../../../scripts/real-brokers/rest.js';
import { expectEqual, waitFor, write } from '../scenario.js';
import { sleepingNamespace, untilAsleep } from '../sleep-stage.js';
import { expectOk, Stage } from '../stage.js';

let stage: Stage;
beforeAll(async () => {
  stage = await Stage.open();
});
afterAll(() => stage?.close());

async function provenIn({ url }: ReplicatorProcess): Promise<number> {
  return Number(
    /^isthmus_directions\{state="upToDate"\} (\d+)$/m.exec(await (await fetch(`${url}metrics`)).text())?.[1],
  );
}

it('two processes divide sleeping topics, which wake for an entry, a split, a command, an unload and a kill', async () => {
  const { a, b } = stage;
  const { namespace, topics, start } = await sleepingNamespace(stage, 6);
  const [written = '', split = '', paused = '', reset = '', deleted = ''] = topics;
  const [one, two] = [await start('one'), await start('two')];
  await untilAsleep(one, 6);
  await waitFor('each direction has one owner', async () => (await provenIn(one)) + (await provenIn(two)) === 12);
  expect(expectOk(await a.admin.autoScalePolicy(written))).toBeDefined();
  await expect
    .poll(() => one.status('?limit=2'), { timeout: 60_000 })
    .toMatchObject({
      topics: { length: 2 },
      totals: { topics: 6, unlisted: { upToDate: 8, unknown: 0 }, next: split },
    });

  const tally = await write(a, written, { count: 50, seed: 1 });
  expectOk(await b.admin.split(split, 0));
  await waitFor('a follows the split', async () => expectOk(await a.admin.scalableLayout(split)).active.length === 2);
  expect(await one.call('pause', paused)).toMatchObject({ code: 0 });
  await one.until('the pause is shown', ({ problems = [] }) => problems.some(({ code }) => code === 'paused'));
  expect(await one.call('resume', paused)).toMatchObject({ code: 0 });
  expect(await one.call('reset', reset, '--from', 'latest')).toMatchObject({ code: 0 });
  for (const { broker } of stage.sides) await rest(broker, 'DELETE', `scalable/${deleted}?force=true`);
  await untilAsleep(one, 5);

  const unloadedAtMs = Date.now();
  await rest(a.broker, 'PUT', `namespaces/${namespace}/unload`);
  await untilAsleep(one, 5, unloadedAtMs);
  await two.kill();
  await write(a, written, { count: 50, seed: 2 });
  const back = await write(b, split, { count: 50, seed: 3 });
  await Promise.all([expectEqual(stage, written, [tally], 100), expectEqual(stage, split, [back], 50)]);
  await untilAsleep(one, 5);
  expect((await one.call('status', written)).output).toMatch(/asleep\n.*up to date/);
}, 600_000);
