/** A switch back after a failover must keep what the standby lacked, and repeat as little else as it can. */
import { describe, expect, it } from 'vitest';
import * as classic from '../../pulsar/classic/sync/standby-stage.js';
import { onModels } from '../on-model.js';
import { TOPIC } from '../plan/plain.js';
import { APP, stageOf, wait } from '../scalable-stage.js';
import { runCommand } from './command-line.js';

const NAMED = { subscriptions: [APP], active: 'east' };
const FAILOVER = 'switch --all --lost east --to west';
const BACK = 'switch --all --from west --to east --yes';
const run = (line: string) => runCommand(line, { topics: { [TOPIC]: NAMED } });

type Stage = ReturnType<typeof stageOf>;

function story(title: string, script: (stage: Stage) => Promise<void>) {
  it(title, { timeout: 120_000 }, () =>
    onModels({ east: {}, west: {} }, (brokers) => script(stageOf(brokers, { isPrepared: false }))),
  );
}

/** East has a backlog of that many messages, which the mirror on west lacks. */
async function lack(stage: Stage, count: number): Promise<void> {
  await stage.start({ subscriptions: [] });
  await stage.east.send(count);
  await stage.west.deleteUnneeded();
  await stage.restart(NAMED);
}

async function failOver({ west }: Stage, backlog = 0): Promise<void> {
  await run(`${FAILOVER} --yes`);
  await west.send(2);
  await west.consume(backlog + 2);
}

describe('a scalable topic', () => {
  story('a repeated switch back keeps the backlog that the mirror lacked', async (stage) => {
    await lack(stage, 10);
    await failOver(stage);
    const said = [(await run(BACK)).said, (await run(BACK)).said];
    expect(said).toEqual(Array(2).fill(expect.stringContaining('continue with 10 messages')));
  });

  for (const seconds of [0, 60]) {
    story(`a second failover ${seconds} s after a switch back keeps that backlog`, async (stage) => {
      await lack(stage, 10);
      await failOver(stage);
      await run(BACK);
      await wait(seconds);
      await failOver(stage);
      expect(stage.east.backlog()).toBeGreaterThanOrEqual(10);
    });
  }

  story('the status is healthy once the consumers have processed the kept backlog', async (stage) => {
    await lack(stage, 10);
    await failOver(stage);
    await stage.restart(NAMED);
    await run(BACK);
    await wait(60);
    await stage.east.consume(10, () => wait(120));
    expect([stage.east.backlog(), stage.problems()]).toEqual([0, []]);
  });

  story('a switch back repeats no message that is newer than the mirror', async (stage) => {
    await lack(stage, 10);
    await stage.east.send(200, { seconds: 90 });
    await failOver(stage, 200);
    expect((await run(BACK)).said).toContain('continue with 10 messages');
  });

  story('a failover 90 s after a burst keeps the message that the mirror lacks', async (stage) => {
    await lack(stage, 1);
    await stage.east.send(200, { seconds: 90 });
    await failOver(stage, 200);
    expect(stage.east.backlog()).toBeGreaterThanOrEqual(1);
  });

  story('a failover under steady traffic keeps the backlog that the mirror lacks', async (stage) => {
    await lack(stage, 10);
    await stage.east.consume(0, async () => {
      for (let round = 0; round < 120; round++) await stage.east.send(5, { seconds: 0.25 });
    });
    await failOver(stage, 600);
    expect(stage.east.backlog()).toBeGreaterThanOrEqual(10);
  });

  story('a resync asks before it gives up the backlog that the mirror lacked', async (stage) => {
    await lack(stage, 10);
    await failOver(stage);
    await run('resync --all --from west --to east');
    await stage.west.consume(0);
    expect(stage.east.backlog()).toBeGreaterThanOrEqual(10);
  });

  story('a retry of the failover command adds no repeats to the switch back', async (stage) => {
    await lack(stage, 1);
    await run(`${FAILOVER} --yes`);
    await wait(5);
    await stage.west.send(200);
    await stage.west.consume(200, async () => {
      await wait(60);
      await run(`${FAILOVER} --yes`);
    });
    expect((await run(BACK)).said).toContain('continue with 1 messages');
  });

  story('a switch back keeps the old backlog, and says so, if no record shows that west had it', async (stage) => {
    stage.west.subscribe();
    await stage.start(NAMED);
    await stage.east.send(200);
    await failOver(stage, 200);
    expect((await run(BACK)).said).toContain('up to 200 of them may be repeats');
  });

  story('a switch back repeats nothing after a failover to a complete mirror', async (stage) => {
    await stage.start(NAMED);
    await stage.east.consume(0, () => stage.east.send(200));
    await failOver(stage, 200);
    await run(BACK);
    expect(stage.east.backlog()).toBe(0);
  });

  story('the remedy for a forgotten failover command keeps the backlog that the mirror lacked', async (stage) => {
    await lack(stage, 10);
    await stage.west.send(2);
    await stage.west.consume(2, async () => {
      await wait(60);
      await run('switch --all --from east --to west --yes');
      await wait(120);
    });
    expect(stage.east.backlog()).toBeGreaterThanOrEqual(10);
  });
});

describe('a classic topic', () => {
  const WHERE = `${classic.TOPIC} billing`;
  const oldOn = ({ open }: classic.Site) => open.filter((one) => one.startsWith('old')).length;

  function classicStory(title: string, script: (stage: classic.Stage) => Promise<void>) {
    it(title, { timeout: 120_000 }, () => classic.onStage({ retains: false }, script));
  }

  const say = ({ command }: classic.Stage, line: string) => command(`${WHERE} ${line}`, 'east');

  async function lack({ east, west, run }: classic.Stage, count: number) {
    east.publish('old', count);
    await wait(5);
    for (const partition of west.partitions) partition.roll();
    await wait(15);
    const supervisor = run({ subscriptions: ['billing'], active: 'east' });
    await wait(60);
    return supervisor;
  }

  async function failOver(stage: classic.Stage): Promise<void> {
    const { west } = stage;
    await say(stage, '--lost east --to west');
    await wait(1);
    west.publish('new', 2);
    await wait(5);
    west.connect();
    west.consume();
    await wait(90);
    west.disconnect();
  }

  const switchBack = (stage: classic.Stage) => say(stage, '--from west --to east --yes');

  classicStory('a repeated switch back keeps the backlog that the mirror lacked', async (stage) => {
    await lack(stage, 10);
    await failOver(stage);
    await switchBack(stage);
    expect(oldOn(stage.east)).toBe(10);
    await switchBack(stage);
    expect(oldOn(stage.east)).toBe(10);
  });

  classicStory(
    'a switch back keeps that backlog if consumers have worked on east before the failover',
    async (stage) => {
      const { east } = stage;
      await lack(stage, 10);
      east.connect();
      east.consume(...east.open.slice(2));
      await wait(30);
      east.disconnect();
      await failOver(stage);
      expect(oldOn(east)).toBe(8);
      await switchBack(stage);
      expect(oldOn(east)).toBe(8);
    },
  );

  for (const seconds of [0, 60]) {
    classicStory(`a second failover ${seconds} s after a switch back keeps that backlog`, async (stage) => {
      await lack(stage, 10);
      await failOver(stage);
      await switchBack(stage);
      await wait(seconds);
      await failOver(stage);
      expect(oldOn(stage.east)).toBe(10);
    });
  }

  classicStory('the status is healthy once the consumers have processed the kept backlog', async (stage) => {
    const supervisor = await lack(stage, 10);
    await failOver(stage);
    await switchBack(stage);
    await wait(60);
    stage.east.connect();
    stage.east.consume();
    await wait(120);
    expect(supervisor.status().problems).toEqual([]);
  });

  classicStory(
    'a switch back keeps all older messages that an incomplete mirror has deleted, and says so',
    async (stage) => {
      await lack(stage, 1);
      stage.east.publish('had', 200);
      await wait(30);
      await failOver(stage);
      for (const partition of stage.west.partitions) partition.roll();
      await wait(30);
      expect((await switchBack(stage)).said.join()).toContain('up to 201 of them may be repeats');
      expect(stage.east.open.length).toBe(201);
    },
  );

  classicStory(
    'the remedy for a forgotten failover command keeps the backlog that the mirror lacked',
    async (stage) => {
      const { east, west } = stage;
      await lack(stage, 10);
      west.publish('new', 2);
      west.connect();
      west.consume();
      await wait(60);
      const asked = (await say(stage, '--from east --to west --dry-run')).said.join();
      expect(asked).toContain('east would keep its backlog');
      const { code, said } = await say(stage, '--from east --to west --yes');
      await wait(120);
      expect([code, said.join(), oldOn(east)]).toEqual([0, expect.stringContaining('east keeps its backlog'), 10]);
    },
  );
});
