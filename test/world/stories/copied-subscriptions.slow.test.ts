/** A topic that isthmus creates gets the subscriptions of its source. One that the settings do not list must harm no cluster. */
import { expect, it } from 'vitest';
import { parseCall } from '../../../src/pulsar/cli/arguments.js';
import { operate } from '../../../src/pulsar/cli/commands/operate.js';
import { invocationOf } from '../../pulsar/cli/calls.js';
import { onModels } from '../on-model.js';
import { TOPIC } from '../plan/plain.js';
import { APP, stageOf, wait } from '../scalable-stage.js';
import { connectTo, runCommand } from './command-line.js';

const QUICK_START = { createTopics: true, subscriptions: [] };
const LISTED = { createTopics: true, subscriptions: [APP], active: 'east' };

type Stage = ReturnType<typeof stageOf>;

const codesOf = ({ problems }: Stage) => problems()?.map(({ code }) => code);

/** isthmus has created the topic on west, and both clusters have a backlog of 10 messages. */
function story(title: string, script: (stage: Stage) => Promise<void>) {
  it(title, { timeout: 120_000 }, () =>
    onModels({ east: {}, west: {} }, async (brokers) => {
      const stage = stageOf(brokers, { lacksTopic: true });
      await stage.start(QUICK_START);
      await stage.east.send(10, { seconds: 5 });
      await script(stage);
    }),
  );
}

story('the status says that an unused subscription grows, and listing it makes it a mirror', async (stage) => {
  const { east, west } = stage;
  await east.consume(10, () => wait(40));
  const remedy = expect.stringContaining('list it under subscriptions');
  expect([west.backlog(), stage.problems()]).toMatchObject([10, [{ code: 'mirrorNotSelected', remedy }]]);
  await stage.restart(LISTED);
  await east.consume(0, () => wait(45));
  expect([west.backlog(), stage.lines(), stage.problems()]).toMatchObject([0, [{ state: 'mirror' }], []]);
  expect((await runCommand('switch --all --lost east --to west', { topics: { [TOPIC]: LISTED } })).code).toBe(0);
});

story(
  'under steady traffic, the standby stays below its quota, and the loss shows until it is accepted',
  async (stage) => {
    const { east, west } = stage;
    west.setQuota(0.25);
    let wasFull = false;
    await east.consume(1_000, async () => {
      await wait(65);
      for (let round = 0; round < 30; round++) {
        await east.send(3, { seconds: 5 });
        wasFull ||= west.isOverQuota();
      }
    });
    expect([wasFull, codesOf(stage)]).toEqual([false, expect.arrayContaining(['messagesGivenUp'])]);
    const { config, clusters } = connectTo(['east', 'west'], { topics: { [TOPIC]: { createTopics: true } } });
    const said: string[] = [];
    expect(await operate(invocationOf(parseCall(['accept-loss', TOPIC], {}), said), config, clusters)).toBe(0);
    expect(said.join()).toContain(`has given up ${100 - west.backlog()} entries`);
    await wait(10);
    expect(codesOf(stage)).not.toContain('messagesGivenUp');
  },
);

// Each new message fills about a sixth of the quota. The guard expects the same growth again before its next look, and three are too many.
for (const { sent, kept, givenUp } of [
  { sent: 2, kept: 2, givenUp: 10 },
  { sent: 3, kept: 0, givenUp: 13 },
]) {
  story(`a quota that has filled during a stop is freed, and keeps ${kept} of ${sent} new messages`, async (stage) => {
    const { east, west } = stage;
    await east.consume(10, () => stage.stop() ?? wait(0));
    west.setQuota(1.5);
    await east.send(sent);
    await east.consume(sent, () => wait(1));
    await stage.start(QUICK_START);
    await wait(45);
    const loss = { code: 'messagesGivenUp', cause: expect.stringContaining(`has given up ${givenUp} entries`) };
    expect([west.isOverQuota(), west.backlog(), stage.problems()?.[0]]).toMatchObject([false, kept, loss]);
  });
}

story('a subscription gives up neither what the source still owes, nor what the source never got', async (stage) => {
  const { east, west } = stage;
  await west.send(1, { seconds: 0, replicateTo: ['west'] });
  west.setQuota(0.9);
  await wait(100);
  expect([west.backlog(), codesOf(stage)]).toEqual([11, expect.arrayContaining(['standbyNearQuota'])]);
  await east.consume(10, () => wait(20));
  expect(west.backlog()).toBe(1);
});

story('a subscription gives up nothing under a quota that only evicts', async (stage) => {
  stage.west.setQuota(0.9, 'consumer_backlog_eviction');
  await stage.east.consume(10, () => wait(90));
  expect(stage.west.backlog()).toBe(10);
});

story('a job on the standby keeps its backlog, also after an unload, a restart and a listing', async (stage) => {
  const { east, west } = stage;
  await west.consume(1, () => wait(1));
  await wait(70);
  west.unload();
  expect(stage.problems()).toEqual([]);
  west.setQuota(0.9);
  await stage.restart(QUICK_START);
  await east.consume(10, () => wait(40));
  expect([west.backlog(), codesOf(stage)]).toEqual([9, ['standbyNearQuota']]);
  await stage.restart(LISTED);
  await east.consume(0, () => wait(40));
  expect([west.backlog(), stage.lines()]).toMatchObject([9, [{ state: 'stopped' }]]);
});

story('a deleted subscription is forgotten, so a later one of that name keeps its backlog', async (stage) => {
  const { east, west } = stage;
  west.unsubscribe();
  await wait(70);
  expect(stage.problems()).toEqual([]);
  west.subscribe();
  await east.send(10);
  west.setQuota(0.9);
  const backlog = west.backlog();
  await east.consume(20, () => wait(90));
  expect([west.backlog(), stage.problems()]).toEqual([backlog, []]);
});
