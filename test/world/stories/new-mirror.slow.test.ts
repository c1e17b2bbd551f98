/** A failover to a mirror that lacks messages must leave them on the old cluster, however young the mirror is. */
import { describe, expect, it } from 'vitest';
import * as classic from '../../pulsar/classic/sync/standby-stage.js';
import { onModels } from '../on-model.js';
import { TOPIC } from '../plan/plain.js';
import { APP, stageOf, wait } from '../scalable-stage.js';
import { runCommand } from './command-line.js';

const NAMED = { subscriptions: [APP], active: 'east' };
const FAILOVER = 'switch --all --lost east --to west';
const run = (line: string) => runCommand(line, { topics: { [TOPIC]: NAMED } });

type Stage = ReturnType<typeof stageOf>;

async function untilMirror({ lines, west }: Stage): Promise<void> {
  while (west.backlog() === undefined || lines()?.[0]?.state !== 'mirror') await wait(0.05);
}

/** East has a backlog of 10 messages, and west has deleted their copies. */
function story(title: string, script: (stage: Stage) => Promise<void>) {
  it(title, { timeout: 120_000 }, () =>
    onModels({ east: {}, west: {} }, async (brokers) => {
      const stage = stageOf(brokers, { isPrepared: false });
      await stage.start({ subscriptions: [] });
      await stage.east.send(10);
      await stage.west.deleteUnneeded();
      await stage.stop();
      await script(stage);
    }),
  );
}

async function expectKeptBacklog({ east, west }: Stage): Promise<void> {
  expect(await run(FAILOVER)).toMatchObject({ code: 1, said: expect.stringContaining('may skip about 10 entries') });
  expect((await run(`${FAILOVER} --yes`)).code).toBe(0);
  await west.send(2);
  await west.consume(2);
  expect(east.backlog()).toBe(12);
}

describe('a failover of a scalable topic asks, and the old cluster keeps the backlog that the mirror lacks', () => {
  story('right after isthmus has created the mirror', async (stage) => {
    void stage.start(NAMED);
    await untilMirror(stage);
    await expectKeptBacklog(stage);
  });

  story('right after isthmus has created a deleted mirror again', async (stage) => {
    const { east, west } = stage;
    await stage.start(NAMED);
    await east.consume(10);
    await east.send(10);
    west.unsubscribe();
    await stage.stop();
    await west.deleteUnneeded();
    void stage.start(NAMED);
    await untilMirror(stage);
    await expectKeptBacklog(stage);
  });

  story('right after a resync', async (stage) => {
    stage.west.subscribe();
    await stage.resync(stage.east, { confirm: async () => true });
    void stage.start(NAMED);
    await expectKeptBacklog(stage);
  });

  story('right after a restart under connected consumers', async (stage) => {
    await stage.east.consume(0, async () => {
      await stage.start(NAMED);
      await stage.stop();
      void stage.start(NAMED);
      await wait(6);
      await expectKeptBacklog(stage);
    });
  });
});

story('a switch back leaves what the mirror lacked, also if it is confirmed', async (stage) => {
  void stage.start(NAMED);
  await untilMirror(stage);
  await expectKeptBacklog(stage);
  const { code, said } = await run('switch --all --from west --to east --yes');
  expect([code, said]).toEqual([
    0,
    expect.stringMatching(/^2 entries .*\n.*consumers on east continue with 10 messages/),
  ]);
});

story('a failover asks nothing once the consumers have processed what the new mirror lacks', async (stage) => {
  const { east, west } = stage;
  void stage.start(NAMED);
  await untilMirror(stage);
  await stage.stop();
  await east.consume(10, () => wait(1));
  await stage.start(NAMED);
  expect((await run(FAILOVER)).code).toBe(0);
  await west.send(2);
  await west.consume(2);
  expect(east.backlog()).toBe(0);
});

it.for([0, 60])(
  'the old cluster of a classic topic keeps the backlog that a mirror lacks %i s after its creation',
  { timeout: 120_000 },
  (seconds) =>
    classic.onStage({ retains: false }, async ({ east, west, run, command }) => {
      east.publish('old', 10);
      await wait(5);
      for (const partition of west.partitions) partition.roll();
      await wait(15);
      expect(west.open).toEqual([]);
      run({ subscriptions: ['billing'], active: 'east' });
      while (west.subscriptions.length < 2) await wait(0.05);
      await wait(seconds);
      const { said } = await command(`${classic.TOPIC} billing --lost east --to west`, 'east');
      expect(said.join()).toContain('may lack a part of the backlog of east');
      west.publish('new', 2);
      await wait(5);
      west.connect();
      west.consume();
      await wait(90);
      expect(east.open.filter((one) => one.startsWith('old'))).toHaveLength(10);
      west.disconnect();
      const back = await command(`${classic.TOPIC} billing --from west --to east --yes`, 'east');
      expect([back.code, east.open.map((one) => one.slice(0, 3))]).toEqual([0, Array(10).fill('old')]);
    }),
);

it('the old cluster of a classic topic returns as a mirror once the new mirror is compared', { timeout: 120_000 }, () =>
  classic.onStage({}, async ({ east, run, command }) => {
    east.publish('old', 10);
    run({ subscriptions: ['billing'], active: 'east' });
    await wait(25);
    const { said } = await command(`${classic.TOPIC} billing --lost east --to west`, 'east');
    expect(said.join()).toContain('east returns as its mirror');
  }),
);
