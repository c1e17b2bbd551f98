/** The stories of syncing that only a classic topic has. */
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { createSupervisor, type Supervisor } from '../../../src/index.js';
import { supervisedCluster } from '../../../src/pulsar/adapter/cluster/index.js';
import * as deletion from '../../../src/pulsar/classic/decide/sync/deletion.js';
import { type ClassicRemains, classicRemains, endClassic } from '../../../src/pulsar/classic/index.js';
import {
  onStage,
  type Site,
  type Stage,
  type StageOptions,
  TOPIC,
  wait,
} from '../../pulsar/classic/sync/standby-stage.js';
import { CODECS } from '../actors/product.js';
import { connectTo, failRequests, runCommand } from './command-line.js';

const ALL = { subscriptions: ['*'], active: 'east' };
const FILE = { classicTopics: { [TOPIC]: ALL } };
const DRY_RUN = 'switch --all --from east --to west --dry-run';
const linesOf = (program: Supervisor) => program.status().topics.flatMap(({ subscriptions }) => subscriptions);
const codesOf = (program: Supervisor) => program.status().problems.map(({ code }) => code);

function story(title: string, options: StageOptions, script: (stage: Stage) => Promise<void>) {
  it(title, () => onStage(options, script), 120_000);
}

function unsubscribe(site: Site): void {
  for (const partition of site.partitions) partition.unsubscribe('billing');
}

/** Both clusters have a backlog of two messages. */
async function mirrored({ east, run }: Stage): Promise<Supervisor> {
  const program = run(ALL);
  east.publish('m', 2);
  await wait(25);
  return program;
}

describe('the mirror of a deleted subscription', () => {
  /** For the deletion alone, five minutes count as an hour. An hour of rounds would cost seconds in each story. */
  const SPEED = 12;
  const DELETED_SECONDS = 340;
  const { isDeletionDue } = deletion;
  beforeAll(() => {
    vi.spyOn(deletion, 'isDeletionDue').mockImplementation((original, nowMs) =>
      isDeletionDue(original, nowMs + (SPEED - 1) * (original.state === 'deleted' ? nowMs - original.sinceMs : 0)),
    );
  });
  afterAll(() => void vi.restoreAllMocks());

  story('is deleted after an hour, and a new subscription gets a new one', {}, async (stage) => {
    const { east, west } = stage;
    const program = await mirrored(stage);
    unsubscribe(east);
    await wait(295);
    expect([west.subscriptions.length, linesOf(program)[0]?.advice?.remedy]).toEqual([
      2,
      expect.stringMatching(/^first save .* deletes this mirror an hour after/),
    ]);
    await wait(90);
    expect([west.subscriptions, linesOf(program), codesOf(program)]).toEqual([[], [], []]);
    east.subscribe();
    await wait(30);
    expect([west.subscriptions.length, linesOf(program)]).toMatchObject([2, [{ state: 'mirror' }]]);
  });

  story('is deleted also if the original goes while the mirror is created', { partitions: 0 }, async (stage) => {
    let created = 0;
    stage.west.broker.observer.onSubscribed = (_, name) => {
      if (name === 'billing' && ++created === 1) unsubscribe(stage.east);
    };
    await mirrored(stage);
    await wait(DELETED_SECONDS);
    expect([created, stage.west.subscriptions]).toEqual([1, []]);
  });

  story('is deleted alone, and the other mirrors of its topic stay', { partitions: 0 }, async (stage) => {
    const { east, west } = stage;
    east.partitions[0]?.subscribe('shipping', 'earliest');
    await mirrored(stage);
    const other = west.partitions[0]?.subscriptions.get('shipping') ?? expect.unreachable();
    unsubscribe(east);
    await wait(DELETED_SECONDS);
    expect(west.subscriptions.length).toBe(0);
    expect(west.partitions[0]?.subscriptions.get('shipping')).toBe(other);
  });

  story('stays in all partitions while one partition has the original', {}, async (stage) => {
    const { east, west } = stage;
    await mirrored(stage);
    const before = west.subscriptions;
    east.partitions[1]?.unsubscribe('billing');
    await wait(DELETED_SECONDS);
    expect(west.subscriptions.map((one) => before.indexOf(one))).toEqual([0, 1]);
  });

  story('stays as a problem if no process has seen the deletion, until the remedy ends it', {}, async (stage) => {
    await (await mirrored(stage)).stop();
    unsubscribe(stage.east);
    const program = stage.run(ALL);
    await wait(DELETED_SECONDS);
    expect([stage.west.subscriptions.length, program.status().problems]).toMatchObject([
      2,
      [{ remedy: expect.stringContaining('unsubscribe it on west') }],
    ]);
    unsubscribe(stage.west);
    await wait(40);
    expect([stage.west.subscriptions, codesOf(program)]).toEqual([[], []]);
  });

  const DOUBTS: Record<string, (stage: Stage, program: Supervisor) => Promise<void>> = {
    async 'the active cluster has come back without it, as after a restore'({ east }) {
      unsubscribe(east);
      east.unload();
    },
    async 'the topic is created again meanwhile'({ east }) {
      unsubscribe(east);
      await wait(30);
      for (const { name } of east.partitions) east.broker.deleteTopic(name);
      east.broker.createClassic(TOPIC, 0);
    },
    async 'a consumer uses it meanwhile'({ east, west }) {
      unsubscribe(east);
      await wait(30);
      west.consume('m1');
    },
    async 'the setting active names its cluster'({ east }, program) {
      program.change({ topics: {}, classicTopics: { 'geo/shop/*': { ...ALL, active: 'west' } } });
      unsubscribe(east);
    },
    async 'isthmus has not created it'({ east, west }) {
      unsubscribe(west);
      west.subscribe();
      await runCommand('resync --all --from east --to west --yes', FILE);
      await wait(30);
      unsubscribe(east);
    },
  };
  for (const [doubt, act] of Object.entries(DOUBTS)) {
    story(`stays as a problem if ${doubt}`, { partitions: 0 }, async (stage) => {
      const program = await mirrored(stage);
      await act(stage, program);
      await wait(DELETED_SECONDS);
      expect(stage.west.subscriptions).toHaveLength(1);
      expect(
        program
          .status()
          .problems.map(({ remedy }) => remedy)
          .join(),
      ).toContain('the application belongs on east');
    });
  }
});

for (const flag of ['--from', '--lost']) {
  story(
    `a switch with ${flag} and its failback plant no subscription of the standby on the primary`,
    {},
    async (stage) => {
      const { east, west } = stage;
      for (const partition of west.partitions) partition.subscribe('report', 'earliest');
      const program = await mirrored(stage);
      const cause = `not covered: the subscription report of ${TOPIC}`;
      expect((await runCommand(`switch --all ${flag} east --to west`, FILE)).code).toBe(0);
      await wait(30);
      expect((await runCommand('switch --all --from west --to east', FILE)).said).toContain(cause);
      await wait(30);
      expect(east.partitions.some(({ subscriptions }) => subscriptions.has('report'))).toBe(false);
      expect([linesOf(program), program.status().problems]).toMatchObject([
        [{ from: 'east', state: 'mirror' }],
        [{ cause }],
      ]);
      expect((await program.check()).findings.map(({ what }) => what)).toContain(cause);
    },
  );
}

story(
  'a standby is not called a mirror while its subscription is still being created',
  { partitions: 0 },
  async (stage) => {
    const program = stage.run(ALL);
    const states: unknown[] = [];
    stage.west.broker.observer.onSubscribed = (_, name) => {
      if (name === 'billing') states.push(...linesOf(program).map(({ state }) => state));
    };
    await wait(25);
    expect([states, linesOf(program)[0]?.state]).toEqual([['waiting'], 'mirror']);
  },
);

story('a change of the list leaves no gap in the line of a subscription that stays in it', {}, async (stage) => {
  const program = await mirrored(stage);
  const exclude = (name: string) =>
    program.change({ topics: {}, classicTopics: { 'geo/shop/*': { ...ALL, subscriptions: ['*', `!${name}`] } } });
  exclude('report');
  for (let i = 0; i < 60; i++, await wait(0.2)) expect(linesOf(program)).toHaveLength(1);
  exclude('billing');
  expect(linesOf(program)).toEqual([]);
});

story('the status names --lost for a stopped standby, although the dead cluster has no leader', {}, async (stage) => {
  const first = await mirrored(stage);
  await first.stop();
  stage.east.broker.end('killed');
  stage.west.consume();
  const program = stage.run(ALL);
  await wait(60);
  expect(linesOf(program)[0]?.advice?.command?.join(' ')).toBe(`switch ${TOPIC} billing --lost east --to west`);
});

story('the subscription that consumers have left without a command does not expire', {}, async (stage) => {
  const { east, west } = stage;
  east.setPolicies({ subscriptionExpirationTime: 1 });
  east.connect();
  await mirrored(stage);
  east.disconnect();
  west.connect();
  west.consume();
  await wait(120);
  expect(east.subscriptions).toHaveLength(2);
});

story('--lost leaves a subscription whose active cluster is a third one', { hasNorth: true }, async (stage) => {
  const program = await mirrored(stage);
  expect((await stage.command(`${TOPIC} billing --lost north --to west`)).said.join()).toContain(
    'is east, and not north',
  );
  await wait(30);
  expect(linesOf(program)).toMatchObject([{ from: 'east' }, { from: 'east' }]);
});

story('--lost holds against a higher term that only the lost cluster has', { partitions: 0 }, async (stage) => {
  await (await mirrored(stage)).stop();
  const role = JSON.stringify({ version: 1, cluster: 'east', active: 'east', term: 9 });
  for (const { stored } of stage.east.partitions)
    stored.subscriptionProperties = new Map([['billing', { 'isthmus.role': role }]]);
  await stage.command(`${TOPIC} billing --lost east --to west`);
  const program = stage.run(ALL);
  await wait(30);
  expect(linesOf(program)).toMatchObject([{ from: 'west', to: 'east' }]);
});

story('a cluster that release 0.6.0 has replaced by itself returns stopped', {}, async ({ east, west, run }) => {
  const replaced = { cluster: 'east', newestLedger: '0', acknowledged: '0:0' };
  const role = JSON.stringify({ version: 1, cluster: 'west', active: 'west', term: 2, replaced });
  west.subscribe();
  for (const { stored } of west.partitions)
    stored.subscriptionProperties = new Map([['billing', { 'isthmus.role': role }]]);
  east.publish('m', 2);
  await wait(1);
  west.consume();
  const program = run(ALL);
  await wait(30);
  expect([east.open, linesOf(program)]).toMatchObject([['m0', 'm1'], [{ from: 'west', state: 'stopped' }]]);
});

describe('a subscription that Pulsar replicates too', () => {
  const replicate = ({ partitions }: Site) => {
    for (const { replication } of partitions) replication.subscriptions.add('billing');
  };

  story('passes check and the dry run with a note, and is no problem', {}, async (stage) => {
    replicate(stage.east);
    const program = await mirrored(stage);
    const note = expect.stringContaining('test consumers under that name on a standby would erase the backlog');
    const { isReady, findings } = await program.check();
    expect([isReady, codesOf(program)]).toEqual([true, []]);
    expect(findings).toContainEqual(
      expect.objectContaining({ code: 'subscriptionReplicated', severity: 'advice', what: note }),
    );
    expect(await runCommand(DRY_RUN, FILE)).toEqual({ code: 0, said: note });
  });

  story('becomes a mirror under a pattern, although Pulsar has created it on the standby', {}, async (stage) => {
    const { east, west } = stage;
    replicate(east);
    east.publish('old', 2);
    await wait(5);
    east.connect();
    east.consume();
    await wait(5);
    expect(west.subscriptions.length).toBe(2);
    const program = await mirrored(stage);
    east.consume('m0');
    await wait(70);
    expect([west.open, linesOf(program)[0]?.state, codesOf(program)]).toEqual([['m0'], 'mirror', []]);
  });
});

story(
  'a dry run fails, and counts the backlog as skipped, if the standby lacks the subscription',
  {},
  async ({ east }) => {
    east.publish('m', 5);
    east.consume('m2', 'm3', 'm4');
    await wait(1);
    expect(await runCommand(DRY_RUN, FILE)).toEqual({
      code: 1,
      said: expect.stringContaining('skip 3 messages on west'),
    });
  },
);

story('a switch fails if the retry topics cannot be listed', {}, async ({ east, west }) => {
  west.subscribe();
  failRequests(east.broker, (path) => path.endsWith('/geo/shop') || path.endsWith('/geo/shop/topics'));
  expect(await runCommand(`switch ${TOPIC} --from east --to west`, FILE)).toEqual({
    code: 1,
    said: expect.stringContaining('the retry topics in geo/shop cannot be listed'),
  });
});

describe.each([[['west', 'north']], [['east', 'west', 'north']]])(
  'after a move of the primary, with the clusters %j',
  (names) => {
    const file = { classicTopics: { [TOPIC]: { subscriptions: ['billing'], active: 'north' } } };
    const link = (...sites: readonly Site[]) => {
      for (const site of sites) site.setPolicies({ replication: sites.map(({ broker }) => broker.name) });
      for (const { broker } of sites) broker.checkReplication();
    };

    /** West keeps two copies from east, which north has got under other identities. */
    async function move(stage: Stage): Promise<void> {
      const { east, west, north } = stage;
      link(north);
      link(east, west);
      north.publish('moved', 2);
      await wait(1);
      await (await mirrored(stage)).stop();
      link(east);
      link(west, north);
      await wait(5);
      north.subscribe();
      north.publish('new', 2);
      north.consume();
    }

    story('the old mirror gets nothing until the command that the status names', { hasNorth: true }, async (stage) => {
      const { west, north } = stage;
      await move(stage);
      const clusters = Array.from(connectTo(names, file).clusters.values(), (one) => supervisedCluster(one));
      const program = createSupervisor({ clusters }, { codecs: CODECS, topics: {}, ...file });
      const found = (await program.check()).findings.map(({ what }) => what).join();
      expect(found.includes('east, which is not in the configuration')).toBe(!names.includes('east'));
      program.start();
      await wait(30);
      expect([west.open.length, linesOf(program)]).toMatchObject([
        4,
        [{ from: 'north', to: 'west', state: 'waiting' }],
      ]);
      expect(await runCommand(`${linesOf(program)[0]?.advice?.command?.join(' ')} --yes`, file, names)).toMatchObject({
        code: 0,
      });
      north.publish('later', 2);
      north.consume();
      await wait(40);
      expect([west.open, linesOf(program)]).toMatchObject([
        ['m0', 'm1'],
        [{ state: 'mirror', repeats: 2, failure: undefined }],
      ]);
      expect((await runCommand('switch --all --from north --to west --dry-run', file, names)).said).toContain(
        'repeat 2 messages',
      );
    });

    story('end does not take the subscription of the application for a leftover', { hasNorth: true }, async (stage) => {
      await move(stage);
      const role = JSON.stringify({ version: 1, cluster: 'north', active: 'east', term: 1, stop: 'used' });
      for (const { stored } of stage.north.partitions)
        stored.subscriptionProperties = new Map([['billing', { 'isthmus.role': role }]]);
      const found = new Map<string, ClassicRemains>();
      for (const [name, one] of connectTo(names, file).clusters) {
        const remains = await classicRemains(TOPIC, one.classicTopics, one.followedTopic(TOPIC));
        if (remains !== undefined) found.set(name, remains);
      }
      const steps: object[] = [];
      const ending = { topic: TOPIC, settings: {}, lost: undefined, isDryRun: true, isComplete: true };
      const installation = { isUninstalling: async () => false, stateOn: () => ({}) };
      for await (const step of endClassic(found, {
        ...ending,
        ...installation,
        auditRecord: async () => ({ state: 'absent' }),
        removedReplicators: [],
        isNamed: () => true,
        confirm: async () => false,
      }))
        steps.push(step);
      expect(steps).toContainEqual(expect.objectContaining({ cluster: 'north', reason: 'used' }));
    });
  },
);
