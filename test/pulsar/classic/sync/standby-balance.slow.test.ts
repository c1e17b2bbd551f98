/** A standby is judged by what it holds: the balance, the quota, and an original that returns. */
import { describe, expect, it } from 'vitest';
import type { Supervisor } from '../../../../src/index.js';
import { readEntry, writeEntry } from '../../../world/broker/entries.js';
import { routeBetween } from '../../../world/broker/replication.js';
import { onStage, type Site, type Stage, type StageOptions, TOPIC, wait } from './standby-stage.js';

const EAST = { active: 'east' };
const TO_WEST = `${TOPIC} billing --from east --to west`;
const lineOf = (program: Supervisor) => program.status().topics[0]?.subscriptions[0];
const codesOf = (program: Supervisor) => program.status().problems.map(({ code }) => code);

function story(title: string, options: StageOptions, script: (stage: Stage) => Promise<void>) {
  it(title, () => onStage(options, script), 120_000);
}

/** The consumers of east have left a backlog of four messages, and the follower has become calm. */
async function mirrored({ east, run }: Stage): Promise<Supervisor> {
  const program = run(EAST);
  east.publish('m', 4);
  await wait(60);
  return program;
}

function unsubscribe(site: Site, partitions = site.partitions): void {
  for (const partition of partitions) {
    partition.subscriptions.get('billing')?.closeConsumers();
    partition.unsubscribe('billing');
  }
}

/** Consumers keep up with two messages a second, but have not acknowledged the newest ones. */
async function flow(east: Site, seconds: number, onSecond: () => void = () => undefined): Promise<void> {
  east.connect();
  for (let second = 0; second < seconds; second++) {
    east.consume();
    east.publish(`${Date.now()}-`, 2);
    await wait(1);
    onSecond();
  }
}

describe('the balance', () => {
  const CAUSES: Record<string, readonly [StageOptions, messages: number, (stage: Stage) => void]> = {
    'a producer has kept them from the active cluster': [
      {},
      2,
      ({ west }) => west.publish('own', 2, { replicateTo: ['west'] }),
    ],
    'the standby does not replicate back': [{ isOneWay: true }, 2, ({ west }) => west.publish('own', 2)],
    'the topic was created again': [
      { partitions: 0, isOneWay: true },
      4,
      ({ east }) => {
        east.broker.deleteTopic(`persistent://${TOPIC}`);
        east.broker.createClassic(TOPIC, 0);
        east.subscribe();
      },
    ],
  };
  for (const [cause, [options, surplus, act]] of Object.entries(CAUSES)) {
    story(`counts messages after a minute of traffic, if ${cause}`, options, async (stage) => {
      const { east, west } = stage;
      const program = await mirrored(stage);
      act(stage);
      await flow(east, 55, () => expect(codesOf(program)).toEqual([]));
      await flow(east, 45);
      expect([lineOf(program)?.surplus, program.status().problems]).toMatchObject([
        surplus,
        [
          {
            code: 'standbyKeepsMessages',
            remedy: expect.stringMatching(/only copies.* To process them.* To give them up/),
          },
        ],
      ]);
      east.consume();
      west.clear();
      await wait(30);
      expect(codesOf(program)).toEqual([]);
    });
  }

  story(
    'counts the backlog of a partition that has lost its original, until it is deleted there too',
    {},
    async (stage) => {
      const { east, west } = stage;
      const program = await mirrored(stage);
      unsubscribe(east, east.partitions.slice(1));
      await wait(90);
      expect(program.status().problems).toMatchObject([
        { cause: 'west keeps about 2 messages that consumers on east will not get' },
      ]);
      unsubscribe(west, west.partitions.slice(1));
      await wait(30);
      expect([codesOf(program), west.subscriptions.length]).toEqual([[], 1]);
    },
  );

  const EXPLAINED: Record<string, (stage: Stage) => Promise<unknown>> = {
    async 'a second copy of an unacknowledged message'({ west }) {
      for (const partition of west.partitions)
        partition.append({ ...(partition.ledgers.entries[0] ?? expect.unreachable()) });
    },
    async 'a message that waits for the replicator of the standby'({ west, network }) {
      routeBetween(network, 'west', 'east').block();
      west.publish('own', 2);
    },
    async 'a message that waits for the replicator of a third cluster'({ north, network }) {
      routeBetween(network, 'north', 'east').block();
      north.publish('third', 2);
    },
    async 'a message of the standby that the consumers have not processed'({ west }) {
      west.publish('own', 2);
    },
  };
  for (const [what, act] of Object.entries(EXPLAINED)) {
    story(`does not count ${what}`, { hasNorth: what.includes('third') }, async (stage) => {
      const program = await mirrored(stage);
      await act(stage);
      await wait(120);
      expect(stage.west.open).toHaveLength(6);
      expect(program.status().topics[0]?.subscriptions.flatMap(({ surplus }) => surplus ?? [])).toEqual([]);
    });
  }
});

describe('the quota', () => {
  /** The traffic of `flow` fills it in about 30 s for each partition. */
  const limit = ({ west }: Stage, limitSize = 3_000) =>
    west.setPolicies({ backlogQuota: { limitSize, limitTime: -1, policy: 'producer_exception' } });
  const expectRoom =
    ({ west }: Stage) =>
    () =>
      expect(west.partitions.map(({ isOverQuota }) => isOverQuota)).not.toContain(true);

  const HISTORIES: Record<string, (stage: Stage) => Promise<unknown>> = {
    'that is new': async () => undefined,
    async 'after a switch and a failback'({ command }) {
      await command(TO_WEST);
      await wait(20);
      await command(`${TOPIC} billing --from west --to east`);
    },
    async 'after consumers and a resync'({ west, command }) {
      west.consume();
      await wait(20);
      await command(`resync ${TO_WEST} --yes`);
    },
  };
  for (const [history, act] of Object.entries(HISTORIES)) {
    story(`is never filled by an orphan ${history}, which keeps its newest messages`, {}, async (stage) => {
      const { east, west } = stage;
      limit(stage);
      await mirrored(stage);
      await act(stage);
      await wait(60);
      unsubscribe(east);
      await flow(east, 120, expectRoom(stage));
      expect(west.open.length).toBeGreaterThan(20);
      expect(west.open).not.toContain('m0');
    });
  }

  story(
    'is never filled by a partition that has lost its original, and the other one keeps its backlog',
    {},
    async (stage) => {
      const { east, west } = stage;
      limit(stage);
      await mirrored(stage);
      unsubscribe(east, east.partitions.slice(1));
      for (let second = 0; second < 120; second++, await wait(1)) {
        const outer = { producerName: 'app', sequenceId: second, publishedAtMs: Date.now() };
        east.partitions[1]?.append(readEntry(writeEntry(outer, [{ key: 'k', payload: 'new' }], false)));
        expectRoom(stage)();
      }
      expect(west.open.filter((one) => one !== 'new')).toEqual(['m0', 'm2']);
    },
  );

  story(
    'is never filled by an orphan that a new process finds, while its ledgers change',
    { west: { entriesPerLedger: 5 } },
    async (stage) => {
      limit(stage);
      await (await mirrored(stage)).stop();
      unsubscribe(stage.east);
      stage.run(EAST);
      await wait(15);
      await flow(stage.east, 120, expectRoom(stage));
    },
  );

  const DOUBTS: Record<string, (stage: Stage, program: Supervisor) => Promise<unknown>> = {
    async 'the setting active names the standby'(_, program) {
      program.change({ topics: {}, classicTopics: { 'geo/shop/*': { subscriptions: ['billing'], active: 'west' } } });
    },
    async 'a consumer has acknowledged there'({ west }) {
      west.consume('m0', 'm1');
    },
    async 'isthmus has not created the subscription'({ west, command }) {
      unsubscribe(west);
      west.subscribe();
      await command(`resync ${TO_WEST} --yes`);
    },
  };
  for (const [doubt, act] of Object.entries(DOUBTS)) {
    story(`takes no message, and is a critical problem, if ${doubt}`, {}, async (stage) => {
      const { east, west } = stage;
      limit(stage);
      const program = await mirrored(stage);
      await act(stage, program);
      await wait(30);
      unsubscribe(east, east.partitions.slice(1));
      await flow(east, 60);
      expect(west.open).toContain('m1');
      expect(program.status().problems).toContainEqual(
        expect.objectContaining({ code: 'standbyNearQuota', severity: 'critical' }),
      );
    });
  }

  story('takes no message while the active cluster does not answer', {}, async (stage) => {
    const { east, west, network } = stage;
    limit(stage);
    await mirrored(stage);
    unsubscribe(east);
    await wait(20);
    network.route('test', 'east').block();
    await flow(east, 90);
    expect(west.open).toContain('m0');
  });
});

describe('a subscription that was deleted and returns', () => {
  for (const lost of [1, 2]) {
    story(
      `takes nothing from the mirror until a resync, also after a restart; partitions: ${lost}`,
      {},
      async (stage) => {
        const { east, west, run, command } = stage;
        const first = await mirrored(stage);
        unsubscribe(east, east.partitions.slice(-lost));
        await wait(30);
        await first.stop();
        east.subscribe('latest');
        const program = run(EAST);
        await wait(20);
        await flow(east, 70);
        expect(west.open).toEqual(expect.arrayContaining(['m1', 'm3']));
        expect(program.status().problems).toMatchObject([
          {
            cause: expect.stringContaining('deleted and created again'),
            remedy: expect.stringMatching(/^first save/),
            command: ['resync', ...TO_WEST.split(' ')],
          },
        ]);
        expect((await command(`resync ${TO_WEST}`)).code).toBe(1);
        await command(`resync ${TO_WEST} --yes`);
        east.consume();
        await wait(30);
        expect([west.open, codesOf(program)]).toEqual([[], []]);
      },
    );
  }

  for (const isRunning of [true, false]) {
    story(
      `takes nothing from the mirror if no reading has seen it absent; isthmus runs: ${isRunning}`,
      {},
      async (stage) => {
        const { east, west, run, command } = stage;
        const first = await mirrored(stage);
        if (!isRunning) await first.stop();
        unsubscribe(east);
        east.subscribe('latest');
        await flow(east, 2);
        east.disconnect();
        if (!isRunning) expect((await command(TO_WEST)).said).toEqual([expect.stringContaining('add --yes')]);
        const program = isRunning ? first : run(EAST);
        await flow(east, 90);
        expect(west.open).toEqual(expect.arrayContaining(['m0', 'm1', 'm3']));
        expect(program.status().problems).toMatchObject([{ command: ['resync', ...TO_WEST.split(' ')] }]);
        await command(`resync ${TO_WEST} --yes`);
        east.consume();
        await wait(30);
        expect([west.open, codesOf(program)]).toEqual([[], []]);
      },
    );
  }

  story('is followed again at once if it has the old backlog', {}, async (stage) => {
    const { east, west } = stage;
    const program = await mirrored(stage);
    unsubscribe(east);
    await wait(30);
    east.subscribe();
    await wait(30);
    east.consume('m3');
    await wait(30);
    expect([west.open, lineOf(program)?.state, codesOf(program)]).toEqual([['m3'], 'mirror', []]);
  });

  story('makes a switch ask, however many messages its consumers have got', {}, async (stage) => {
    const { east, west, command } = stage;
    await mirrored(stage);
    unsubscribe(east);
    await wait(30);
    east.subscribe('latest');
    await flow(east, 2);
    east.disconnect();
    await east.look();
    east.publish('prefetched', 10);
    await east.look();
    expect(await command(TO_WEST)).toEqual({ code: 1, said: [expect.stringContaining('add --yes')] });
    expect(west.open).toContain('m0');
  });
});

describe('consumers that reach the standby before --lost', () => {
  const LOST = `${TOPIC} billing --lost east --to west`;

  /** Returns the state and the backlog of east after its return. */
  async function afterReturn({ east, west }: Stage, program: Supervisor) {
    east.broker.start();
    await wait(30);
    west.consume();
    await wait(40);
    return [lineOf(program)?.state, east.open.length];
  }

  for (const answer of [true, false, undefined]) {
    story(`make the lost cluster a mirror only with a yes; the answer is ${answer}`, {}, async (stage) => {
      const program = await mirrored(stage);
      stage.east.broker.end('killed');
      await flow(stage.west, 30);
      let questions = 0;
      const confirm = async () => ++questions > 0 && answer === true;
      expect((await stage.command(`${LOST} --dry-run`, undefined, confirm)).said[0]).toContain('If you confirm');
      expect((await stage.command(LOST, undefined, answer === undefined ? undefined : confirm)).code).toBe(0);
      expect(questions).toBe(answer === undefined ? 0 : 1);
      expect(await afterReturn(stage, program)).toEqual(answer ? ['mirror', 0] : ['stopped', 64]);
    });
  }

  story('leave it stopped despite --yes, if the standby had stopped before the outage', {}, async (stage) => {
    const program = await mirrored(stage);
    stage.west.consume();
    await wait(30);
    stage.east.broker.end('killed');
    await flow(stage.west, 30);
    await stage.command(`${LOST} --yes`);
    expect(await afterReturn(stage, program)).toEqual(['stopped', 64]);
  });
});
