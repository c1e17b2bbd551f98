/** The stories of syncing that only a scalable topic has. */
import { expect, it } from 'vitest';
import type { Scalable } from '../broker/disk.js';
import { onModels } from '../on-model.js';
import { TOPIC } from '../plan/plain.js';
import { APP, stageOf, wait } from '../scalable-stage.js';
import { failRequests, runCommand } from './command-line.js';

const NAMED = { subscriptions: [APP], active: 'east' };
const ALL = { subscriptions: ['*'], active: 'east' };
const run = (line: string, settings = NAMED) => runCommand(line, { topics: { [TOPIC]: settings } });
const isStatistics = (path: string) => path.endsWith(`${TOPIC}/stats`);

function story(title: string, script: (stage: ReturnType<typeof stageOf>) => Promise<void>, isPrepared = false) {
  it(title, () => onModels({ east: {}, west: {} }, (brokers) => script(stageOf(brokers, { isPrepared }))), 120_000);
}

story('--lost stores the role while consumers run on the standby', async (stage) => {
  await stage.start(NAMED);
  await stage.east.send(2);
  await stage.west.consume(2, async () => {
    expect((await run('switch --all --lost east --to west')).code).toBe(0);
    await wait(20);
  });
  expect([stage.east.backlog(), stage.lines()]).toMatchObject([2, [{ from: 'west', state: 'stopped' }]]);
});

story('a dry run of --lost stores no role while consumers run on the standby', async (stage) => {
  await stage.start(NAMED);
  await stage.east.send(2);
  await stage.west.consume(2, async () => {
    expect((await run('switch --all --lost east --to west --dry-run')).said).toContain('west would become');
    await wait(20);
  });
  expect(stage.lines()).toMatchObject([{ from: 'east', to: 'west' }]);
});

story(
  '--lost stores the role of a subscription that has never had a consumer',
  async (stage) => {
    await stage.start(NAMED);
    expect(await run('switch --all --lost east --to west')).toMatchObject({
      code: 0,
      said: expect.stringContaining('consumers get everything'),
    });
    await wait(20);
    expect(stage.lines()).toMatchObject([{ from: 'west', state: 'stopped' }]);
  },
  true,
);

story('a failback needs no --force for a mirror that only lags', async (stage) => {
  await stage.start(NAMED);
  await stage.resync(stage.east, { confirm: async () => true });
  await stage.east.send(2);
  stage.east.clear();
  expect(await run('switch --all --from west --to east')).toMatchObject({
    code: 0,
    said: expect.stringContaining('east is the active cluster'),
  });
});

story(
  'no single failed read lets a switch turn the direction under running consumers',
  async ({ east, west }) => {
    const tryEach = async () => {
      for (const failed of [1, 2, 3]) {
        let count = 0;
        const mend = failRequests(east.broker, (path) => isStatistics(path) && ++count === failed);
        expect(await run('switch --all --from east --to west --yes')).toMatchObject({
          code: 1,
          said: expect.stringContaining('Stop them first'),
        });
        mend();
      }
    };
    await east.consume(0, () => west.consume(0, tryEach));
  },
  true,
);

story('a pattern whose subscriptions cannot be listed is a problem', async (stage) => {
  await stage.start({ subscriptions: ['new-*', `!${APP}`], active: 'east' });
  const mend = failRequests(stage.east.broker, isStatistics);
  await wait(120);
  expect(stage.problems()).toContainEqual(
    expect.objectContaining({ cause: expect.stringContaining('pattern may miss') }),
  );
  mend();
  await wait(30);
  expect(stage.lines()).toEqual([]);
});

story('a pattern names a subscription of the standby alone as not covered, and no switch takes it', async (stage) => {
  const { controller, disk } = stage.west.broker;
  controller.subscribe(TOPIC, disk.scalables.get(TOPIC) as Scalable, 'report', 'STREAM');
  await stage.start(ALL);
  const cause = `not covered: the subscription report of ${TOPIC}`;
  expect([stage.lines(), stage.problems()]).toMatchObject([[{ subscription: APP }], [{ cause }]]);
  const { said } = await run('switch --all --from west --to east', ALL);
  expect(said).toContain(cause);
  expect(said).toContain('1 subscription: 1 done');
});

story('the mirror of a cluster that has left gets nothing until the command that the status names', async (stage) => {
  const { east, west, lines } = stage;
  await stage.start(NAMED);
  await stage.store({ declaredAtMs: 1, active: 'old', mirrors: ['west'] });
  await east.send(2);
  await east.consume(2, () => wait(50));
  expect([west.backlog(), lines()]).toMatchObject([2, [{ from: 'east', state: 'waiting' }]]);
  expect((await run(`${lines()?.[0]?.advice?.command?.join(' ')} --yes`)).code).toBe(0);
  await east.consume(0, () => wait(50));
  expect([west.backlog(), lines()]).toMatchObject([0, [{ from: 'east', state: 'mirror' }]]);
});

for (const remedy of ['unsubscribe it on west', 'start it there']) {
  story(`the mirror of a deleted subscription is a problem until you ${remedy}`, async (stage) => {
    const { east, west } = stage;
    const { controller, disk } = east.broker;
    await stage.start(ALL);
    await stage.resync(east, { confirm: async () => true });
    await east.send(2);
    controller.unsubscribe(TOPIC, APP);
    await wait(100);
    expect(stage.problems()).toMatchObject([{ code: 'failoverAtRisk', remedy: expect.stringContaining(remedy) }]);
    west.setQuota(0.9);
    await stage.restart(ALL);
    await wait(60);
    expect(stage.problems()).toContainEqual(expect.objectContaining({ code: 'standbyNearQuota' }));
    expect(west.backlog()).toBe(2);
    west.setQuota(0.01);
    if (remedy.startsWith('unsubscribe')) west.broker.controller.unsubscribe(TOPIC, APP);
    else {
      controller.subscribe(TOPIC, disk.scalables.get(TOPIC) as Scalable, APP, 'STREAM');
      await east.send(2);
      await east.consume(4);
      // The brokers do not show where the new subscription has begun.
      expect((await run(`${stage.problems()?.[0]?.command?.join(' ')} --yes`)).code).toBe(0);
    }
    await wait(75);
    expect(stage.problems()).toEqual([]);
  });
}

story('a message that only the mirror has is counted after a minute, until its backlog is cleared', async (stage) => {
  const { east, west } = stage;
  await stage.start(NAMED);
  await west.send(1, { replicateTo: ['west'] });
  await east.send(2);
  await east.consume(2, async () => {
    await wait(50);
    expect(stage.problems()).toEqual([]);
    await wait(80);
    const cause = 'west keeps about 1 message that consumers on east will not get';
    expect(stage.problems()).toMatchObject([{ code: 'standbyKeepsMessages', cause }]);
    west.clear();
    await wait(20);
    expect(stage.problems()).toEqual([]);
  });
});

story('a message that a reset to the end has given up stays on the mirror, and is counted', async (stage) => {
  const { east, west } = stage;
  await stage.start(NAMED);
  const direction = { from: 'west', to: 'east' };
  await stage.supervisor()?.topic(TOPIC)?.direction('west', 'east')?.pause();
  await west.send(1);
  expect(await stage.supervisor()?.reset(TOPIC, { ...direction, startAt: 'latest' })).toMatchObject([{ dropped: 1 }]);
  await stage.supervisor()?.topic(TOPIC)?.direction('west', 'east')?.resume();
  await east.send(2);
  await east.consume(2, async () => {
    await wait(130);
    const cause = 'west keeps about 1 message that consumers on east will not get';
    expect(stage.problems()).toMatchObject([{ code: 'standbyKeepsMessages', cause }]);
  });
});

story('a subscription that was deleted and returns takes nothing from the mirror until a resync', async (stage) => {
  const { east, west } = stage;
  await stage.start(NAMED);
  await east.send(1);
  await east.consume(1);
  await east.send(5);
  east.unsubscribe();
  await wait(30);
  await stage.stop();
  east.subscribeAtEnd();
  await stage.start(NAMED);
  await east.send(2);
  await east.consume(2);
  expect(west.backlog()).toBe(7);
  const command = ['resync', TOPIC, APP, '--from', 'east', '--to', 'west'];
  expect(stage.problems()).toMatchObject([{ remedy: expect.stringMatching(/^first save/), command }]);
  for (const line of ['switch --all --from east --to west', 'switch --all --lost east --to west', command.join(' ')])
    expect(await run(line)).toMatchObject({ code: 1, said: expect.stringContaining('--yes') });
  expect(await stage.resync(east)).toMatchObject({ isApplied: false, withoutEvidence: 7 });
  expect(west.backlog()).toBe(7);
  expect((await run(`${command.join(' ')} --yes`)).code).toBe(0);
  await east.send(1);
  await east.consume(1);
  expect([west.backlog(), stage.problems()]).toEqual([0, []]);
});

// The roles are read every 10 s, so that reading cannot see both absences.
for (const seconds of [0, 5]) {
  story(`an absence of 3 s, ${seconds} s after the consumers left, takes nothing from the mirror`, async (stage) => {
    const { east, west } = stage;
    await stage.start(NAMED);
    await east.send(1);
    await east.consume(1);
    await east.consume(0, () => east.send(5));
    await wait(seconds);
    east.unsubscribe();
    await wait(3);
    east.subscribeAtEnd();
    await east.send(2);
    await east.consume(2);
    expect([west.backlog(), stage.problems()]).toMatchObject([7, [{ remedy: expect.stringMatching(/^first save/) }]]);
  });
}

for (const [flag, isOutage, state, backlog] of [
  [' --yes', true, 'mirror', 0],
  ['', true, 'stopped', 4],
  [' --yes', false, 'stopped', 4],
] as const) {
  const when = isOutage ? 'during' : 'before';
  story(`after consumers that came first ${when} the outage, --lost${flag} leaves east ${state}`, async (stage) => {
    const { east, west } = stage;
    const line = 'switch --all --lost east --to west';
    await stage.start(NAMED);
    await east.send(1);
    await east.consume(1);
    await east.send(3);
    if (isOutage) east.broker.end('killed');
    await west.consume(4, async () => {
      await wait(40);
      if (!isOutage) east.broker.end('killed');
      await wait(40);
      expect((await run(`${line} --dry-run`)).said.includes('If you confirm')).toBe(isOutage);
      expect((await run(`${line}${flag}`)).code).toBe(0);
      east.broker.start();
      await west.send(1, { seconds: 120 });
    });
    expect([east.backlog(), stage.lines()]).toMatchObject([backlog, [{ from: 'west', state }]]);
  });
}
