/** Who may acknowledge what on classic topics, and what syncing costs, with careless operators and the usual policies. */
import { describe, expect, it } from 'vitest';
import type { Supervisor } from '../../../../src/index.js';
import { onStage, type Site, type Stage, type StageOptions, TOPIC, wait } from './standby-stage.js';

const lineOf = (supervisor: Supervisor) => supervisor.status().topics[0]?.subscriptions[0];
const FOUR = ['m0', 'm1', 'm2', 'm3'];
const PLAIN = { partitions: 0 };
const SETTLE = `${TOPIC} billing --from west --to east`;

function story(title: string, options: StageOptions, script: (stage: Stage) => Promise<void>) {
  it(title, () => onStage(options, script), 60_000);
}

/** The application has worked on east, and has stopped with a backlog of four messages. */
async function stopWithBacklog({ east, run }: Stage, settings?: { active: string }): Promise<Supervisor> {
  east.connect();
  const program = run(settings);
  await wait(20);
  east.publish('old', 2);
  east.consume();
  await wait(7);
  east.disconnect();
  east.publish('m', 4);
  await wait(20);
  return program;
}

const MISTAKES: Record<string, (site: Site) => unknown> = {
  'its backlog is cleared': (site) => site.clear(),
  'a consumer looks, and its backlog is cleared at once': (site) => site.look(0).then(() => site.clear()),
  'its backlog is cleared under a consumer that looks': async (site) => {
    site.connect();
    await wait(20);
    site.clear();
  },
  'its messages expire after a look': async (site) => {
    await site.look(0);
    for (const { subscriptions, ledgers } of site.partitions) subscriptions.get('billing')?.expireUpTo(ledgers.last);
  },
  'a consumer creates it again at the end': (site) => {
    for (const partition of site.partitions) partition.unsubscribe('billing');
    site.subscribe('latest');
    return site.look(20);
  },
};

describe('the backlog of a stopped application stays', () => {
  for (const [what, mistake] of Object.entries(MISTAKES)) {
    for (const isDown of [false, true]) {
      story(`if on the standby ${what}${isDown ? ', while isthmus is down' : ''}`, {}, async (stage) => {
        let program = await stopWithBacklog(stage);
        if (isDown) await program.stop();
        await mistake(stage.west);
        if (isDown) program = stage.run();
        await wait(40);
        expect([stage.east.open, stage.west.open]).toEqual([FOUR, []]);
        expect(lineOf(program)).toMatchObject({ from: 'east', failure: expect.any(String) });
      });
    }
  }

  story(
    'if the first consumer that isthmus sees looks at a subscription that began at the end',
    {},
    async ({ east, west, run }) => {
      east.publish('m', 4);
      await wait(1);
      west.subscribe('latest');
      run();
      await west.look(40);
      await wait(20);
      expect(east.open).toEqual(FOUR);
    },
  );

  story(
    'if a console consumer acknowledges a part and leaves, and the standby is cleared at once',
    {},
    async (stage) => {
      const program = await stopWithBacklog(stage);
      stage.west.consume('m2', 'm3');
      stage.west.clear();
      await wait(30);
      expect([stage.east.open, lineOf(program)?.state]).toEqual([FOUR, 'stopped']);
    },
  );

  story('if one message is skipped on the standby, just before a consumer gets all others', PLAIN, async (stage) => {
    const { east, west } = stage;
    await stopWithBacklog(stage);
    west.subscriptions[0]?.skip(1);
    west.connect();
    west.consume('m2', 'm3');
    await wait(30);
    expect([west.open, east.open]).toEqual([['m2', 'm3'], FOUR]);
  });

  story('if a switch has its clusters swapped, until that is confirmed', {}, async ({ east, west, command }) => {
    east.publish('m', 4);
    await wait(1);
    west.subscribe('latest');
    const refusal = /4 messages .* without evidence .* Nothing was changed/;
    expect(await command(SETTLE)).toEqual({ code: 1, said: [expect.stringMatching(refusal)] });
    expect(east.open).toEqual(FOUR);
    expect([(await command(`${SETTLE} --yes`)).code, east.open]).toEqual([0, []]);
  });

  story(
    'if a confirmed switch meets a consumer that only looks at the standby',
    {},
    async ({ east, west, command }) => {
      east.publish('m', 4);
      await wait(1);
      west.subscribe('latest');
      west.connect();
      expect([(await command(`${TOPIC} billing --from east --to west --yes`)).code, east.open]).toEqual([1, FOUR]);
    },
  );
});

describe('a mirror', () => {
  story('is created for a subscription that has never had a consumer', {}, async ({ east, west, run }) => {
    east.publish('m', 4);
    const program = run();
    await wait(20);
    expect([west.subscriptions.length, west.open]).toEqual([2, FOUR]);
    expect(lineOf(program)).toMatchObject({ from: 'east', repeats: 0, failure: undefined });
  });

  story('gets a cleared backlog, also after a look, an unload and a restart', {}, async (stage) => {
    const program = await stopWithBacklog(stage);
    stage.west.unload();
    await stage.west.look();
    await wait(25);
    await program.stop();
    stage.east.clear();
    stage.run();
    await wait(20);
    expect(stage.west.open).toEqual([]);
  });

  for (const isUnloaded of [false, true]) {
    story(
      `gets no cleared backlog after a failover without isthmus${isUnloaded ? ' and an unload' : ''}`,
      {},
      async (stage) => {
        await (await stopWithBacklog(stage, { active: 'east' })).stop();
        stage.west.consume('m1', 'm2', 'm3');
        if (isUnloaded) stage.west.unload();
        stage.east.clear();
        stage.run({ active: 'east' });
        await wait(40);
        expect(stage.west.open).toEqual(['m1', 'm2', 'm3']);
      },
    );
  }

  story('ends with a switch, and the old cluster becomes one', {}, async (stage) => {
    const { east, west, command } = stage;
    const program = await stopWithBacklog(stage);
    expect((await command(`${TOPIC} billing --from east --to west`)).code).toBe(0);
    east.clear();
    east.publish('new', 2);
    await wait(20);
    expect([west.open, lineOf(program)?.from]).toEqual([[...FOUR, 'new0', 'new1'], 'west']);
    west.clear();
    await wait(7);
    expect(east.open).toEqual([]);
  });

  story('with an idle consumer is a problem only while that holds acknowledgements up', {}, async (stage) => {
    const program = await stopWithBacklog(stage);
    stage.west.connect();
    await wait(20);
    expect(lineOf(program)).toMatchObject({ from: 'east', repeats: 0, failure: undefined });
    stage.east.consume();
    await wait(7);
    expect(lineOf(program)?.failure).toBe('consumers are connected on the standby west');
    stage.west.disconnect();
    await wait(10);
    expect([stage.west.open, lineOf(program)?.failure]).toEqual([[], undefined]);
  });

  story('is reported when the active cluster has lost the subscription', {}, async (stage) => {
    const program = await stopWithBacklog(stage);
    for (const partition of stage.east.partitions) partition.unsubscribe('billing');
    await wait(20);
    expect([stage.east.subscriptions, stage.west.open]).toEqual([[], FOUR]);
    expect(lineOf(program)?.failure).toContain('the active cluster east lacks the subscription');
  });

  story('keeps its messages although subscriptions expire', { retains: false }, async ({ east, west, run }) => {
    for (const site of [east, west]) site.setPolicies({ subscriptionExpirationTime: 1 });
    east.connect();
    run();
    await wait(20);
    east.publish('m', 4);
    await wait(1);
    west.unload();
    await wait(200);
    east.broker.end('killed');
    await wait(200);
    expect(west.open).toEqual(FOUR);
  });

  story('that was deleted with all its messages is reported', { retains: false }, async (stage) => {
    const program = await stopWithBacklog(stage);
    for (const partition of stage.west.partitions) {
      partition.roll();
      partition.unsubscribe('billing');
      partition.trim();
    }
    await wait(20);
    expect([stage.west.open, lineOf(program)?.failure]).toEqual([[], expect.stringContaining('would skip messages')]);
  });
});

story(
  'a switch asks for cleared messages that were delivered seconds after the last acknowledgement',
  {},
  async ({ east, west, command }) => {
    west.subscribe();
    east.publish('old', 2);
    east.consume();
    await wait(3);
    east.publish('m', 4);
    await east.look();
    east.clear();
    expect((await command(`${TOPIC} billing --from east --to west`)).said).toEqual([
      expect.stringContaining('without evidence'),
    ]);
  },
);
