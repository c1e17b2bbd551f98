/** Each row of the rule of syncing on classic topics, with the whole program, and the command `resync`. */
import { describe, expect, it } from 'vitest';
import type { Supervisor } from '../../../../src/index.js';
import { statusText } from '../../../../src/pulsar/cli/status/index.js';
import { onStage, type Site, type Stage, type StageOptions, TOPIC, wait } from './standby-stage.js';

const lineOf = (supervisor: Supervisor) => supervisor.status().topics[0]?.subscriptions[0];
const codesOf = (supervisor: Supervisor) => supervisor.status().problems.map(({ code }) => code);
const FOUR = ['m0', 'm1', 'm2', 'm3'];
const EAST = { active: 'east' };
const TO_WEST = `${TOPIC} billing --from east --to west`;
const TO_EAST = `${TOPIC} billing --from west --to east`;
const LOST = `${TOPIC} billing --lost east --to west`;
const RESYNC = `resync ${TO_WEST}`;

function story(title: string, options: StageOptions, script: (stage: Stage) => Promise<void>) {
  it(title, () => onStage(options, script), 60_000);
}

/** Consumers connect, and acknowledge two new messages. They stay connected. */
async function work(site: Site, producer = site, except: readonly string[] = FOUR): Promise<void> {
  site.connect();
  producer.publish(`work${Date.now()}-`, 2);
  await wait(1);
  site.consume(...except);
}

/** The application runs on east, and is four messages behind. West is its mirror. */
async function inSync({ east, run }: Stage, settings: object = EAST): Promise<Supervisor> {
  const program = run(settings);
  await work(east);
  east.publish('m', 4);
  await wait(20);
  return program;
}

/** Test consumers work off the backlog of west. */
async function drill({ west }: Stage): Promise<void> {
  west.connect();
  west.consume();
  await wait(20);
}

describe('both regions consume under one name', () => {
  for (const settings of [EAST, {}]) {
    story(`no deployment loses a message, with ${JSON.stringify(settings)}`, {}, async ({ east, west, run }) => {
      west.subscribe();
      await work(east);
      await work(west, east);
      let program = run(settings);
      await wait(30);
      expect((await program.check()).findings).toContainEqual(
        expect.objectContaining({
          severity: 'fault',
          what: expect.stringContaining('acknowledge on east and on west'),
        }),
      );
      for (const [away, there] of [
        [west, east],
        [east, west],
      ] as const) {
        away.consume();
        away.disconnect();
        await program.stop();
        away.unload();
        program = run(settings);
        east.publish('m', 4);
        await wait(1);
        there.consume();
        await wait(40);
        expect([away.open, codesOf(program)]).toEqual([FOUR, ['syncingStopped']]);
        away.connect();
        away.consume();
      }
    });
  }
});

describe('a drill', () => {
  story('takes nothing from an application that restarts meanwhile', {}, async (stage) => {
    const program = await inSync(stage);
    await drill(stage);
    stage.east.disconnect();
    await wait(30);
    expect([stage.east.open, lineOf(program)]).toMatchObject([FOUR, { from: 'east', state: 'stopped' }]);
  });

  story('stops syncing beyond an unload and a restart, and the status names resync', {}, async (stage) => {
    const { east, west } = stage;
    const first = await inSync(stage);
    await drill(stage);
    west.disconnect();
    await first.stop();
    west.unload();
    const program = stage.program();
    east.publish('new', 2);
    east.consume(...FOUR);
    await wait(40);
    expect(west.open).toEqual(['new0', 'new1']);
    const text = statusText(program.status());
    expect(text).toMatch(/^1 problem, 0 critical; .* 0 of 1 subscription synced\n/);
    expect(text).toContain('standby west: stopped');
    expect(text).toContain(`make west a mirror: isthmus ${RESYNC}`);
    expect(program.metrics()).toMatch(/^isthmus_subscription_standby\{.*state="stopped".*\} 1$/m);
  });

  story('never shows that a failover would skip nothing', {}, async (stage) => {
    const { east } = stage;
    const program = await inSync(stage);
    await wait(30);
    await drill(stage);
    expect(lineOf(program)?.skips).not.toBe(0);
    stage.west.disconnect();
    east.publish('new', 10);
    east.consume(...FOUR);
    await wait(90);
    expect(lineOf(program)).toMatchObject({ misses: 0, skips: 4 });
  });

  story('ends with resync, which rewinds the standby and writes nothing on the active cluster', {}, async (stage) => {
    const { east, west, command } = stage;
    const program = await inSync(stage);
    await drill(stage);
    expect(await command(RESYNC)).toEqual({ code: 1, said: [expect.stringContaining('on west. Stop them first')] });
    west.disconnect();
    east.publish('new', 2);
    east.consume(...FOUR);
    const writes: string[] = [];
    east.broker.observer.onStep = ({ step, isDurable, topic }) => {
      if (topic?.includes('orders') && (step === 'rest' || (step === 'subscribe' && isDurable))) writes.push(step);
    };
    const changes = 'a mirror of east, with 4 messages rewound and 2 messages acknowledged there';
    expect((await command(`${RESYNC} --dry-run`)).said).toEqual([expect.stringContaining(`would become ${changes}`)]);
    expect([west.open, lineOf(program)?.state]).toEqual([['new0', 'new1'], 'stopped']);
    expect((await program.check()).findings.map(({ what }) => what).join()).toContain('has stopped on west');
    expect(await command(RESYNC)).toEqual({ code: 1, said: [expect.stringContaining('add --yes')] });
    expect(west.open).toEqual(['new0', 'new1']);
    expect(await command(`${RESYNC} --yes`)).toEqual({ code: 0, said: [expect.stringContaining(`is now ${changes}`)] });
    expect(west.open).toEqual(FOUR);
    east.consume('m3');
    await wait(40);
    expect([west.open, lineOf(program)?.state, codesOf(program), writes]).toEqual([['m3'], 'mirror', [], []]);
    expect((await command(RESYNC)).said).toEqual([expect.stringContaining('is a mirror of east already')]);
  });

  for (const agrees of [false, true]) {
    story(`is shown in a terminal before resync asks, and the answer is ${agrees}`, {}, async (stage) => {
      await inSync(stage);
      await drill(stage);
      stage.west.disconnect();
      const { code, said } = await stage.command(RESYNC, undefined, async () => agrees);
      expect(said[0]).toContain('would become a mirror of east, with 4 messages rewound');
      expect([code, stage.west.open]).toEqual(agrees ? [0, FOUR] : [1, []]);
    });
  }

  story('leaves no partly acknowledged batch after resync', { partitions: 0 }, async (stage) => {
    const { west, command } = stage;
    await inSync(stage);
    west.connect();
    const [subscription] = west.subscriptions;
    const batch = west.partitions[0]?.ledgers.entries.at(-1);
    Object.assign(batch ?? {}, { payloads: ['m3', 'm3b'] });
    subscription?.acknowledge(batch?.position ?? 0, 'app', 1n);
    await wait(20);
    west.disconnect();
    expect(subscription?.cursor.later.size).toBe(1);
    await command(`${RESYNC} --yes`);
    expect(subscription?.cursor.later.size).toBe(0);
  });

  story('whose messages the standby has deleted is named by resync', { retains: false }, async (stage) => {
    const { west, command } = stage;
    await inSync(stage);
    await drill(stage);
    west.disconnect();
    for (const partition of west.partitions) partition.roll();
    await wait(70);
    const { code, said } = await command(`${RESYNC} --yes`);
    expect([code, said.at(-1)]).toEqual([0, expect.stringContaining('west does not have 4 messages')]);
  });

  story('whose subscription was deleted afterwards ends with resync', {}, async (stage) => {
    const { west, command } = stage;
    const program = await inSync(stage);
    await drill(stage);
    west.disconnect();
    for (const partition of west.partitions) partition.unsubscribe('billing');
    await wait(20);
    expect([west.subscriptions, lineOf(program)?.state]).toEqual([[], 'stopped']);
    await command(`${RESYNC} --yes`);
    await wait(20);
    expect([west.open, lineOf(program)?.state]).toEqual([FOUR, 'mirror']);
  });

  story('is not carried to the active cluster by a swapped command', {}, async (stage) => {
    const { east, west, command } = stage;
    await inSync(stage);
    await drill(stage);
    for (const site of [east, west]) site.disconnect();
    expect(await command(`resync ${TO_EAST} --yes`)).toEqual({
      code: 1,
      said: [expect.stringContaining('the active cluster of billing is east, and not west')],
    });
    expect(await command(TO_EAST)).toEqual({ code: 1, said: [expect.stringContaining('add --yes')] });
    expect(east.open).toEqual(FOUR);
  });

  story('makes the problem critical when the backlog of the standby is near a quota', {}, async (stage) => {
    const { east, west } = stage;
    west.setPolicies({ backlogQuota: { limitSize: 5_000, limitTime: -1, policy: 'producer_request_hold' } });
    const program = await inSync(stage);
    await drill(stage);
    west.disconnect();
    await wait(20);
    expect(program.status().problems).toMatchObject([{ code: 'syncingStopped', severity: 'warning' }]);
    while (!codesOf(program).includes('standbyNearQuota')) await work(east);
    expect(program.status().problems[0]).toMatchObject({ severity: 'critical', command: RESYNC.split(' ') });
    expect(west.partitions.some(({ isOverQuota }) => isOverQuota)).toBe(false);
  });
});

describe('a standby that has the subscription already', () => {
  story('keeps the backlog of an idle job whose topic was unloaded, until resync is confirmed', {}, async (stage) => {
    const { east, west, run, command } = stage;
    west.subscribe();
    await work(west, east, []);
    west.unload();
    east.publish('m', 4);
    const program = run(EAST);
    await work(east, east, []);
    await wait(90);
    expect(west.open).toHaveLength(6);
    expect(program.status().problems).toMatchObject([
      {
        cause: expect.stringContaining('isthmus has not created the subscription on west'),
        command: RESYNC.split(' '),
      },
    ]);
    await command(`${RESYNC} --yes`);
    await wait(20);
    expect([west.open, lineOf(program)?.state, codesOf(program)]).toEqual([[], 'mirror', []]);
  });

  story('waits after a look, until resync is confirmed', {}, async ({ east, west, run, command }) => {
    west.subscribe();
    east.publish('m', 4);
    await west.look();
    const program = run(EAST);
    await work(east, east, []);
    await wait(30);
    expect(lineOf(program)).toMatchObject({ state: 'waiting', advice: { command: RESYNC.split(' ') } });
    expect(await command(RESYNC)).toEqual({ code: 1, said: [expect.stringContaining('add --yes')] });
    expect(west.open).toHaveLength(6);
    await command(`${RESYNC} --yes`);
    await wait(20);
    expect([west.open, lineOf(program)?.state]).toEqual([[], 'mirror']);
  });

  story(
    'takes no backlog from production if no setting names it, and the standby consumes first',
    {},
    async (stage) => {
      const { east, west, run } = stage;
      west.subscribe();
      east.publish('m', 4);
      const program = run();
      await work(west, east, []);
      await wait(90);
      expect(east.open).toHaveLength(6);
      expect(lineOf(program)).toMatchObject({ to: 'east', state: 'waiting' });
      expect(lineOf(program)?.advice).toEqual({ remedy: expect.stringContaining('set active to east') });
    },
  );
});

describe('a planned switch of all topics', () => {
  const ALL = '--all --from east --to west';

  story(
    'names a source that has deleted its topic, and the failover that keeps the backlog',
    { partitions: 0 },
    async (stage) => {
      const { east, west, command } = stage;
      await (await inSync(stage)).stop();
      east.broker.deleteTopic(`persistent://${TOPIC}`);
      const cause = `east no longer has the topic ${TOPIC}, but is still the active cluster of billing`;
      const { code, said } = await command(ALL, 'east');
      expect([code, said]).toEqual([1, [expect.stringContaining(cause)]]);
      const advised = said[0]?.split('isthmus switch ')[1] ?? '';
      expect(await command(advised, 'east')).toMatchObject({ code: 0 });
      expect(west.open).toEqual(FOUR);
    },
  );

  story('names a source that lacks the listed subscriptions', {}, async ({ east, command }) => {
    for (const partition of east.partitions) partition.unsubscribe('billing');
    expect(await command(ALL, 'east')).toEqual({
      code: 1,
      said: ['east has none of the subscriptions that the configuration lists for its topics'],
    });
  });
});

describe('a wrong or old file', () => {
  for (const isUnloaded of [false, true]) {
    story(`takes nothing from a stopped job, whose topic was unloaded: ${isUnloaded}`, {}, async (stage) => {
      const { east, west, run, command } = stage;
      await work(east);
      east.disconnect();
      east.publish('m', 4);
      await wait(1);
      west.subscribe('latest');
      if (isUnloaded) east.unload();
      const wrong = run({ active: 'west' });
      await wait(90);
      expect([east.open, codesOf(wrong).length]).toEqual([FOUR, 1]);
      await wrong.stop();
      const corrected = run(EAST);
      await work(east);
      await command(`${RESYNC} --yes`);
      await wait(30);
      expect(lineOf(corrected)).toMatchObject({ from: 'east', state: 'mirror' });
    });
  }

  story('takes nothing from a stopped job in a later drill', {}, async (stage) => {
    const { east, west, run } = stage;
    west.subscribe();
    const first = run({ active: 'west' });
    await work(east);
    await wait(30);
    east.disconnect();
    await first.stop();
    east.unload();
    east.publish('m', 4);
    run({ active: 'west' });
    await wait(1);
    await drill(stage);
    await wait(20);
    expect(east.open).toEqual(FOUR);
  });

  story('takes nothing from a stopped job after a standby with consumers has lost its role', {}, async (stage) => {
    const { east, west, run } = stage;
    const first = await inSync(stage);
    await drill(stage);
    await first.stop();
    for (const site of [east, west]) site.disconnect();
    east.unload();
    for (const partition of west.partitions) partition.unsubscribe('billing');
    west.subscribe();
    run({ active: 'west' });
    await drill(stage);
    await wait(20);
    expect(east.open).toEqual(FOUR);
  });

  story('is corrected in a running process without a gap in the status', {}, async ({ run }) => {
    const program = run({ active: 'west' });
    await wait(30);
    program.change({ topics: {}, classicTopics: { 'geo/shop/*': { subscriptions: ['billing'], ...EAST } } });
    expect(lineOf(program)).toMatchObject({ state: 'waiting' });
    await wait(10);
    expect(lineOf(program)).toMatchObject({ from: 'east', state: 'mirror' });
  });

  story('does not advise to unsubscribe the only subscription', {}, async ({ run }) => {
    const program = run({ active: 'west' });
    await wait(30);
    expect(lineOf(program)?.advice?.remedy).toBe('if the application runs on east, correct the setting active');
  });

  story('is weaker than the stored role, also in a second process', {}, async (stage) => {
    const { east, west, run, command } = stage;
    const first = await inSync(stage);
    east.disconnect();
    await command(TO_WEST, 'east');
    await first.stop();
    const programs = [run(EAST), run({ active: 'west' })];
    await wait(30);
    east.clear();
    await wait(30);
    expect(west.open).toEqual(FOUR);
    await programs[1]?.stop();
    await wait(30);
    expect(lineOf(programs[0] ?? first)).toMatchObject({ from: 'west', state: 'mirror' });
    expect(lineOf(programs[0] ?? first)?.advice?.command).toEqual(['switch', ...TO_EAST.split(' ')]);
  });
});

describe('a mirror that is created without a setting or a consumer', () => {
  story('gets nothing that the only subscription drops, until consumers acknowledge there', {}, async (stage) => {
    const { east, west, run } = stage;
    east.publish('m', 4);
    const program = run();
    await wait(20);
    east.clear();
    await wait(20);
    expect([west.open, lineOf(program)?.state]).toEqual([FOUR, 'waiting']);
    await work(east);
    await wait(20);
    expect([west.open, lineOf(program)?.state]).toEqual([[], 'mirror']);
  });

  story('does not begin after a long history', { partitions: 0 }, async ({ east, west, run }) => {
    east.publish('m', 300);
    await wait(2);
    east.clear();
    const program = run();
    await wait(30);
    expect([west.subscriptions, lineOf(program)?.state]).toEqual([[], 'waiting']);
  });
});

describe('consumers that move while both clusters answer', () => {
  story('stop the syncing until the switch that the status names', {}, async (stage) => {
    const { east, west, command } = stage;
    const program = await inSync(stage);
    east.disconnect();
    await drill(stage);
    expect([east.open, lineOf(program)?.advice?.command]).toEqual([FOUR, ['switch', ...TO_WEST.split(' ')]]);
    await command(`${TO_WEST} --yes`);
    await work(west);
    await wait(20);
    expect([east.open, lineOf(program), codesOf(program)]).toMatchObject([[], { from: 'west', state: 'mirror' }, []]);
  });

  story('leave a third cluster a mirror', { hasNorth: true }, async (stage) => {
    await inSync(stage);
    await drill(stage);
    stage.east.consume('m3');
    await wait(10);
    expect(stage.north.open).toEqual(['m3']);
  });
});

describe('a failover', () => {
  /** East is killed and declared lost, and the consumers process all but `m3` on west. */
  async function failOver(stage: Stage): Promise<Supervisor> {
    const program = await inSync(stage);
    stage.east.broker.end('killed');
    await stage.command(LOST);
    stage.west.connect();
    stage.west.consume('m3');
    await wait(20);
    return program;
  }

  for (const restarts of [false, true]) {
    story(`makes the old cluster a mirror, and the failback asks nothing; restart: ${restarts}`, {}, async (stage) => {
      const { east, west, command } = stage;
      let program = await failOver(stage);
      if (restarts) program = await program.stop().then(() => stage.run(EAST));
      east.broker.start();
      await wait(60);
      expect([east.open, lineOf(program)]).toMatchObject([['m3'], { from: 'west', state: 'mirror' }]);
      west.consume();
      west.disconnect();
      expect([(await command(TO_EAST)).code, east.open]).toEqual([0, []]);
    });
  }

  story(
    'accounts for the acknowledgements that the crash has undone',
    { east: { checkMs: 3_000_000 } },
    async (stage) => {
      const { east, west } = stage;
      const program = await inSync(stage);
      // The broker stores only the first acknowledgement of a second, until its next flush.
      east.consume();
      east.publish('new', 2);
      await wait(4);
      east.broker.end('killed');
      await stage.command(LOST);
      west.connect();
      west.consume();
      await wait(20);
      east.broker.start();
      expect(east.open).toEqual(['m2', 'm3', 'new0', 'new1']);
      await wait(20);
      expect([east.open, lineOf(program)]).toMatchObject([[], { from: 'west', failure: undefined }]);
    },
  );

  story('leaves the old cluster stopped if consumers have used the standby before the command', {}, async (stage) => {
    const { east, west } = stage;
    const program = await inSync(stage);
    east.broker.end('killed');
    west.clear();
    await work(west);
    await stage.command(LOST);
    east.broker.start();
    await wait(60);
    expect([east.open, lineOf(program)]).toMatchObject([expect.arrayContaining(FOUR), { state: 'stopped' }]);
  });

  story('leaves the old cluster stopped if its consumers have come back by themselves', {}, async (stage) => {
    const { east, command } = stage;
    const program = await failOver(stage);
    stage.west.disconnect();
    east.broker.start();
    east.connect();
    east.consume('m2', 'm3');
    await wait(60);
    expect([east.open, lineOf(program)?.state]).toEqual([['m2', 'm3'], 'stopped']);
    await command(`${TO_EAST} --yes`);
    await wait(20);
    expect(lineOf(program)).toMatchObject({ from: 'east', state: 'mirror' });
  });

  story('takes nothing from a cluster that was only cut off, also after a later unload', {}, async (stage) => {
    const { east, network } = stage;
    east.subscribe();
    const program = stage.run(EAST);
    east.publish('m', 4);
    await wait(20);
    const unblock = network.route('test', 'east').block();
    await drill(stage);
    for (const partition of east.partitions) partition.roll();
    unblock();
    await wait(120);
    east.unload();
    await wait(30);
    expect([east.open, lineOf(program)]).toMatchObject([FOUR, { from: 'east', state: 'stopped' }]);
  });

  story('is not concluded from a topic that does not answer', {}, async (stage) => {
    const { east } = stage;
    const program = await inSync(stage);
    const serve = east.broker.serve.bind(east.broker);
    east.broker.serve = (request, process, answer) =>
      request.url.pathname.includes('orders') ? answer({ status: 503, text: '' }) : serve(request, process, answer);
    await wait(10);
    await drill(stage);
    east.broker.serve = serve;
    east.disconnect();
    east.unload();
    await wait(40);
    expect([east.open, lineOf(program)]).toMatchObject([FOUR, { from: 'east', state: 'stopped' }]);
  });

  story('has one line in the log', {}, async (stage) => {
    const log: string[] = [];
    stage.program(log);
    stage.east.publish('m', 4);
    await wait(20);
    await stage.west.look(20);
    stage.east.broker.end('killed');
    await stage.command(LOST);
    await drill(stage);
    const pattern = /the active cluster of the subscription billing is now (\w+)/;
    expect(log.flatMap((line) => pattern.exec(line)?.[1] ?? [])).toEqual(['east', 'west']);
  });
});

story('a mirror that was unobserved waits until consumers acknowledge on the active cluster', {}, async (stage) => {
  const { east, west } = stage;
  const first = await inSync(stage);
  east.disconnect();
  await first.stop();
  west.consume('m1', 'm2', 'm3');
  west.unload();
  east.clear();
  const program = stage.run(EAST);
  await wait(30);
  expect([west.open, lineOf(program)?.state]).toEqual([['m1', 'm2', 'm3'], 'waiting']);
  await work(east);
  await wait(10);
  expect([west.open, lineOf(program)?.state]).toEqual([[], 'mirror']);
});

story('a forced switch keeps the messages that it leaves behind on the old cluster', {}, async (stage) => {
  const { east, west, command } = stage;
  const program = await inSync(stage);
  east.disconnect();
  west.clear();
  await command(`${TO_WEST} --force --yes`);
  east.unload();
  await work(west);
  await wait(30);
  expect([east.open, lineOf(program)]).toMatchObject([expect.arrayContaining(FOUR), { state: 'stopped' }]);
});
