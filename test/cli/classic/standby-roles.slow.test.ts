/** Who may acknowledge what on classic topics, and what syncing costs, with careless operators and the usual policies. */
import { describe, expect, it } from 'vitest';
import type { Supervisor } from '../../../src/index.js';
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
    'except what a console consumer has processed, if the standby is cleared in the next round',
    {},
    async (stage) => {
      const { east, west } = stage;
      await stopWithBacklog(stage);
      west.connect();
      west.consume('m2', 'm3');
      while (east.open.length === 4) await wait(0.1);
      west.clear();
      await wait(30);
      expect(east.open).toEqual(['m2', 'm3']);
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
      expect([stage.east.open, lineOf(program)?.failure]).toEqual([FOUR, expect.stringContaining('without evidence')]);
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

  story(
    'if the standby is cleared under a consumer that has acknowledged a part, and is seen only once',
    PLAIN,
    async (stage) => {
      const { east, west } = stage;
      await stopWithBacklog(stage);
      west.connect();
      west.consume('m2', 'm3');
      west.clear();
      const roleOf = () =>
        Object.values(west.partitions[0]?.stored.subscriptionProperties?.get('billing') ?? {}).join();
      while (!roleOf().includes('"active":"west"')) await wait(0.001);
      west.disconnect();
      await wait(30);
      expect(east.open).toEqual(FOUR);
    },
  );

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

describe('a subscription that is no mirror', () => {
  const REMEDIES: Record<string, (stage: Stage, program: Supervisor) => Promise<unknown>> = {
    'the switch that the status names': ({ command }) => command(`${SETTLE} --yes`),
    'the setting active': ({ run }, program) => program.stop().then(() => run({ active: 'east' })),
  };
  for (const [remedy, apply] of Object.entries(REMEDIES)) {
    story(`gets only what consumers have processed, until ${remedy} declares it one`, {}, async (stage) => {
      const { east, west } = stage;
      west.subscribe();
      const program = await stopWithBacklog(stage);
      east.clear();
      await wait(7);
      east.connect();
      east.publish('new', 2);
      east.consume();
      await wait(10);
      expect(west.open).toEqual(FOUR);
      expect(lineOf(program)).toMatchObject({
        repeats: 4,
        failure: expect.stringContaining(`isthmus switch ${SETTLE}`),
      });
      await apply(stage, program);
      east.publish('later', 2);
      east.clear();
      await wait(25);
      expect(west.open).toEqual([]);
    });
  }

  for (const isDown of [false, true]) {
    story(`keeps an operator's rewind${isDown ? ' from while isthmus was down' : ''}`, {}, async (stage) => {
      stage.west.subscribe();
      const program = await stopWithBacklog(stage);
      if (isDown) await wait(40).then(() => program.stop());
      for (const one of stage.west.subscriptions) one.seek(0);
      if (isDown) stage.run();
      await wait(20);
      stage.east.consume();
      await wait(30);
      expect(stage.west.open).toEqual(['old0', 'old1']);
    });
  }

  story(
    'gets back the last acknowledgements that its killed broker had not stored',
    { east: { checkMs: 3_000_000 } },
    async (stage) => {
      const { east, west } = stage;
      const program = await stopWithBacklog(stage);
      east.connect();
      // The broker stores only the first acknowledgement of a second, until its next flush.
      east.consume();
      east.publish('new', 2);
      await wait(4);
      east.broker.end('killed');
      west.connect();
      west.consume();
      await wait(20);
      east.broker.start();
      expect(east.open).toEqual(['m2', 'm3', 'new0', 'new1']);
      await wait(20);
      expect([east.open, lineOf(program)]).toMatchObject([[], { from: 'west', failure: undefined }]);
    },
  );
});

story('a standby that is no mirror is not locked against Shared consumers', {}, async (stage) => {
  stage.west.subscribe();
  await stopWithBacklog(stage);
  expect([stage.west.open, stage.west.subscriptions.map(({ type }) => type)]).toEqual([FOUR, ['Shared', 'Shared']]);
});

story(
  'a skip that a crash has undone is not made again',
  { partitions: 0, west: { checkMs: 3_000_000 } },
  async (stage) => {
    const { east, west } = stage;
    west.subscribe();
    await stopWithBacklog(stage);
    east.clear();
    // The broker stores only the first change of a second.
    west.subscriptions[0]?.store();
    west.clear();
    await wait(7);
    west.broker.end('killed');
    await wait(10);
    west.broker.start();
    await wait(20);
    expect(west.open).toEqual(FOUR);
  },
);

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

story('a mirror whose counters may hide a consumer still gets what consumers process', {}, async (stage) => {
  const { east, west } = stage;
  await stopWithBacklog(stage);
  west.subscriptions[0]?.skip(1);
  west.unload();
  await wait(10);
  east.consume('m3');
  await wait(7);
  expect(west.open).toEqual(['m3']);
});

story('a failback needs no confirmation if isthmus has watched the consumers', {}, async (stage) => {
  const { east, west, command } = stage;
  await stopWithBacklog(stage);
  west.connect();
  west.consume('m2', 'm3');
  while (east.open.length === 4) await wait(0.1);
  west.consume('m3');
  west.disconnect();
  expect([(await command(SETTLE)).code, east.open]).toEqual([0, ['m3']]);
});

story(
  "another process's acknowledgement does not use up the delivery of a message that is held",
  PLAIN,
  async (stage) => {
    const { east, west } = stage;
    await stopWithBacklog(stage);
    await west.look();
    await wait(20);
    west.subscriptions[0]?.acknowledge(west.partitions[0]?.ledgers.last ?? 0, 'isthmus');
    west.connect();
    west.consume('m0');
    await wait(20);
    west.consume();
    await wait(20);
    expect(east.open).toEqual(['m1', 'm2', 'm3']);
  },
);

story('the log has one line for each change of the active cluster', {}, async ({ east, west, program }) => {
  const log: string[] = [];
  program(log);
  east.publish('m', 4);
  await wait(20);
  await west.look(20);
  await wait(20);
  west.consume();
  await wait(20);
  const changes = log.flatMap(
    (line) => /the active cluster of the subscription billing is now (\w+)/.exec(line)?.[1] ?? [],
  );
  expect(changes).toEqual(['east', 'west']);
});
