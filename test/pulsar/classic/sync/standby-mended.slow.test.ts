/** Rare orders of events on classic topics. The random worlds of `test/world/standby` have found each of them. */
import { expect, it } from 'vitest';
import type { Supervisor } from '../../../../src/index.js';
import { readEntry, SOURCE_POSITION, writeEntry } from '../../../world/broker/entries.js';
import { routeBetween } from '../../../world/broker/replication.js';
import { onStage, type Stage, type StageOptions, TOPIC, wait } from './standby-stage.js';

const lineOf = (supervisor: Supervisor) => supervisor.status().topics[0]?.subscriptions[0];
const TO_WEST = `${TOPIC} billing --from east --to west`;

function story(title: string, options: StageOptions, script: (stage: Stage) => Promise<void>) {
  it(title, () => onStage({ partitions: 0, ...options }, script), 60_000);
}

const OLD = { east: { olderVersion: '3.0.7' } } as const;
const OF_DELETED_LEDGER = { properties: { [SOURCE_POSITION]: '0:0' } };

story(
  'a retry stays on the mirror if an old broker passes its old stamp on',
  OLD,
  async ({ east, west, run, command }) => {
    east.publish('retry', 1, OF_DELETED_LEDGER);
    run();
    await wait(20);
    expect(west.open).toEqual(['retry0']);
    await command(`${TO_WEST} --force --yes`);
    expect(west.open).toEqual(['retry0']);
  },
);

story(
  'a retry with an old stamp stays on the mirror after the upgrade of its broker',
  OLD,
  async ({ east, west, run }) => {
    east.publish('m', 1);
    east.publish('retry', 1, OF_DELETED_LEDGER);
    await wait(1);
    Object.assign(east.broker.settings, { olderVersion: '4.0.8' });
    run();
    await wait(20);
    expect(west.open).toEqual(['m0', 'retry0']);
  },
);

story('a line has a failure until it has a number', { west: { workMs: 100 } }, async ({ run }) => {
  const program = run();
  while (lineOf(program) === undefined) await wait(0.05);
  expect(lineOf(program)).toMatchObject({ repeats: undefined, failure: expect.any(String) });
});

story(
  'a mirror loses a deleted copy although only older, late copies are left',
  { hasNorth: true, retains: false },
  async ({ east, west, north, run, network, command }) => {
    west.subscribe();
    await wait(1);
    const unblock = routeBetween(network, 'west', 'east').block();
    west.publish('late', 1);
    await wait(20);
    north.publish('deleted', 1);
    await wait(1);
    east.consume();
    for (const partition of east.partitions) partition.roll();
    unblock();
    await wait(5);
    await command(`resync ${TO_WEST} --yes`);
    run({ active: 'east' });
    await wait(20);
    expect(west.open).toEqual(['late0']);
  },
);

story(
  'a follower with older statistics keeps the mirror that a switch has made',
  { hasNorth: true },
  async ({ east, west, run, command }) => {
    run();
    await wait(20);
    for (let i = 0; i < 4; i++) {
      const [from, to] = i % 2 === 0 ? [east, west] : [west, east];
      from.connect();
      await wait(15.4);
      from.publish(`old${i}-`, 1);
      from.consume();
      from.disconnect();
      await command(`${TOPIC} billing --from ${from.broker.name} --to ${to.broker.name}`);
      to.connect();
      to.publish(`new${i}-`, 1);
      to.consume();
      await wait(20);
      to.disconnect();
      to.publish(`cleared${i}-`, 1);
      to.clear();
      await wait(10);
      expect(from.open).toEqual([]);
    }
  },
);

story(
  'the setting active does not undo a switch from before the first start',
  {},
  async ({ east, west, run, command }) => {
    await command(TO_WEST, 'east');
    east.publish('m', 2);
    east.clear();
    const program = run({ active: 'east' });
    await wait(20);
    expect([lineOf(program)?.from, west.open]).toEqual(['west', ['m0', 'm1']]);
  },
);

story('a used mirror has ended although its broker dies before that is stored', {}, async ({ east, west, run }) => {
  const { broker } = west;
  run();
  east.publish('old', 2);
  await wait(20);
  broker.observer.onStep = ({ step }) => step === 'rest' && broker.loop.after(0, () => broker.end('killed'));
  west.connect();
  west.consume('old1');
  while (broker.isUp) await wait(1);
  broker.observer.onStep = () => undefined;
  east.connect();
  east.consume();
  await wait(20);
  broker.start();
  await wait(40);
  east.publish('m', 2);
  east.clear();
  await wait(20);
  expect(west.open).toEqual(expect.arrayContaining(['m0', 'm1']));
});

story('a switch that is interrupted and then refused says that it has begun', {}, async ({ east, west, command }) => {
  const { broker } = east;
  east.publish('m', 2);
  east.consume('m1');
  await wait(10);
  broker.observer.onStep = ({ step }) =>
    step === 'rest' && west.subscriptions.length > 0 && broker.loop.after(0, () => broker.end('killed'));
  const switched = command(TO_WEST);
  while (broker.isUp) await wait(0.1);
  broker.observer.onStep = () => undefined;
  west.clear();
  await wait(20);
  broker.start();
  const { code, said } = await switched;
  expect([code, said.at(-1)]).toEqual([1, expect.stringContaining('had begun to acknowledge on west')]);
});

story(
  'the deleted subscription of a stopped application does not come back as a mirror',
  {},
  async ({ east, west, run }) => {
    run();
    east.publish('m', 3);
    await wait(20);
    for (const partition of east.partitions) partition.unsubscribe('billing');
    west.connect();
    west.consume('m1', 'm2');
    await wait(20);
    west.clear();
    await wait(20);
    expect([east.subscriptions, east.open]).toEqual([[], ['m0', 'm1', 'm2']]);
  },
);

story(
  'a skipped message is reported although many later entries of another origin hide it',
  { partitions: 0 },
  async ({ east, west, run, command }) => {
    west.subscribe();
    await command(`resync ${TOPIC} billing --from east --to west --yes`);
    east.connect();
    east.publish('skipped', 1);
    await wait(5);
    west.publish('local', 150);
    await wait(5);
    east.consume('skipped0');
    west.clear();
    const program = run();
    await wait(30);
    expect(lineOf(program)?.failure).toContain('would skip');
  },
);

story('the deleted subscription of an application does not come back as a mirror', {}, async ({ east, west, run }) => {
  east.publish('m', 2);
  await east.look();
  west.subscribe('latest');
  run();
  await wait(10);
  // A visitor makes the standby the first active cluster that isthmus sees.
  east.publish('new', 1);
  await wait(1);
  west.connect();
  west.consume();
  await wait(20);
  west.disconnect();
  for (const partition of east.partitions) partition.unsubscribe('billing');
  await wait(20);
  expect([east.subscriptions, east.open]).toEqual([[], ['m0', 'm1', 'new0']]);
});

story('a switch asks before it creates the subscription of the active cluster again', {}, async (stage) => {
  const { east, west, run, command } = stage;
  run();
  east.publish('m', 2);
  await wait(20);
  for (const partition of east.partitions) partition.unsubscribe('billing');
  west.clear();
  const { said } = await command(`${TOPIC} billing --from west --to east`);
  expect([said, east.open]).toEqual([[expect.stringContaining('without evidence')], ['m0', 'm1']]);
});

story('a cluster that has lost its lock topic gets a leader again', {}, async ({ east, west, run }) => {
  run();
  await wait(20);
  east.broker.deleteTopic('persistent://public/isthmus/lock');
  await wait(60);
  east.publish('m', 2);
  east.consume();
  await wait(30);
  expect(west.open).toEqual([]);
});

story('a first switch asks before it carries the acknowledgements of an unused subscription', {}, async (stage) => {
  const { east, west, command } = stage;
  east.publish('m', 2);
  await wait(1);
  for (const partition of east.partitions) partition.unsubscribe('billing');
  west.subscribe('latest');
  const { said } = await command(`${TOPIC} billing --from west --to east`);
  expect([said, east.open]).toEqual([[expect.stringContaining('without evidence')], ['m0', 'm1']]);
});

for (const workMs of [1, 40]) {
  story(
    `syncing begins as soon as the process leads, on brokers that need ${workMs} ms for a step`,
    { east: { workMs }, west: { workMs } },
    async ({ west, run }) => {
      run({ audit: true });
      await wait(12);
      expect(west.subscriptions).toHaveLength(1);
    },
  );
}

story('a new mirror keeps the old messages of producers on a one-way standby', { isOneWay: true }, async (stage) => {
  const { east, west, run } = stage;
  east.publish('old', 250);
  await wait(2);
  west.publish('own', 1);
  east.publish('later', 250);
  await wait(2);
  east.consume();
  run();
  await wait(30);
  expect([west.subscriptions.length, west.open]).toEqual([1, ['own0']]);
});

story(
  'the status names a skip that comes after an unacknowledged message of the standby',
  {},
  async ({ east, west, run }) => {
    const first = run({ active: 'east' });
    await wait(20);
    await first.stop();
    east.publish('m', 2);
    await wait(1);
    for (const { ledgers, subscriptions } of west.partitions)
      subscriptions.get('billing')?.acknowledge(ledgers.last, 'isthmus');
    const supervisor = run({ active: 'east' });
    await wait(20);
    expect([west.open, lineOf(supervisor)?.failure]).toEqual([['m0'], expect.stringContaining('would skip')]);
  },
);

story(
  'a dry run tells an old message from a new one that a restore has given its position',
  { isOneWay: true },
  async (stage) => {
    const { east, west, command } = stage;
    west.subscribe();
    east.publish('old', 1);
    await wait(5);
    // The source now has another message at that position, which its replicator has passed.
    for (const { ledgers } of east.partitions) {
      const outer = { producerName: 'app', sequenceId: 0, publishedAtMs: Date.now() };
      Object.assign(ledgers.entries[0] ?? {}, readEntry(writeEntry(outer, [{ key: 'k', payload: 'other' }], false)));
    }
    await wait(5);
    east.publish('new', 1);
    await wait(1);
    const { code, said } = await command(`${TOPIC} billing --from west --to east --dry-run`);
    expect([code, said[0]]).toEqual([1, expect.stringContaining('would miss 1 message,')]);
  },
);

story(
  'before any cluster is active, a visitor does not vouch for the backlog that is cleared after it',
  {},
  async (stage) => {
    const { east, west, run } = stage;
    west.subscribe();
    east.publish('m', 3);
    run();
    await wait(20);
    west.consume('m1', 'm2');
    west.clear();
    await wait(20);
    expect(east.open).toEqual(['m0', 'm1', 'm2']);
  },
);

for (const seconds of [100, 105, 110]) {
  story(
    `many copies that a replicator brings after ${seconds} quiet seconds are synced in the next rounds`,
    {},
    async (stage) => {
      const { east, west, network, run } = stage;
      east.connect();
      run();
      await wait(20);
      const unblock = routeBetween(network, 'east', 'west').block();
      east.publish('m', 200);
      east.consume();
      await wait(seconds);
      unblock();
      while (west.open.length < 200) await wait(0.01);
      await wait(7);
      expect(west.open).toEqual([]);
    },
  );
}

story(
  'after the deletion of one of two unused subscriptions, it does not get what the other one drops',
  {},
  async ({ east, west, run }) => {
    west.subscribe();
    east.publish('m', 2);
    run();
    await wait(20);
    for (const partition of east.partitions) partition.unsubscribe('billing');
    await wait(20);
    west.clear();
    await wait(20);
    expect(east.open).toEqual(['m0', 'm1']);
  },
);

story(
  'a new mirror keeps an old message of a one-way standby before a long history',
  { isOneWay: true },
  async (stage) => {
    const { east, west, run } = stage;
    east.publish('first', 10);
    await wait(1);
    west.publish('own', 1);
    east.publish('old', 1_200);
    await wait(5);
    east.consume();
    run();
    await wait(30);
    expect([west.subscriptions.length, west.open]).toEqual([1, ['own0']]);
  },
);

story('a new mirror keeps an old message that its producer has kept from the active cluster', {}, async (stage) => {
  const { east, west, run } = stage;
  west.publish('own', 1, { replicateTo: ['west'] });
  east.publish('old', 250);
  await wait(5);
  east.consume();
  run();
  await wait(30);
  expect([west.subscriptions.length, west.open]).toEqual([1, ['own0']]);
});

story(
  'under a quota, an old message of a one-way standby does not make a long history the backlog of a new mirror',
  { isOneWay: true },
  async (stage) => {
    const { east, west, run } = stage;
    west.setPolicies({ backlogQuota: { limitSize: 10_000, limitTime: -1, policy: 'producer_request_hold' } });
    west.publish('own', 1);
    east.publish('old', 1_200);
    await wait(5);
    east.consume();
    const program = run();
    while (west.subscriptions.length === 0) await wait(0.01);
    await wait(0.02);
    expect(west.open.length).toBe(0);
    await wait(10);
    expect(program.status().problems).toMatchObject([
      { code: 'messagesGivenUp', cause: expect.stringContaining('given up 1 entry') },
    ]);
  },
);

for (const [quota, limitSize] of [
  ['no quota', -1],
  ['a large quota', 10_000_000],
] as const) {
  story(
    `with ${quota}, a new mirror keeps and reports a message from before the replicator of the standby`,
    { isOneWay: true },
    async (stage) => {
      const { east, west, run } = stage;
      west.publish('own', 1);
      await wait(1);
      const backlogQuota = { limitSize, limitTime: -1, policy: 'producer_request_hold' };
      west.setPolicies({ replication: ['east', 'west'], backlogQuota });
      west.broker.checkReplication();
      east.publish('old', 1_200);
      await wait(5);
      east.consume();
      const program = run();
      await wait(100);
      expect([west.subscriptions.length, west.open]).toEqual([1, ['own0']]);
      expect(program.status().problems).toMatchObject([{ code: 'standbyKeepsMessages' }]);
    },
  );
}

story('a copy does not count as deleted while the acknowledged entries are read in parts', {}, async (stage) => {
  const { east, west, run, command } = stage;
  west.subscribe();
  await command(`resync ${TOPIC} billing --from east --to west --yes`);
  // Each publish time needs its own block of evidence.
  for (let i = 0; i < 3_500; i++) west.publish(`own${i}-`, 1, { publishedAtMs: Date.now() + 60_000 + 2_000 * i });
  await wait(5);
  east.connect();
  east.consume('own3000-0');
  run({ active: 'east' });
  await wait(30);
  expect(west.open).toEqual(['own3000-0']);
});

story('a switch stores its mirror again if a follower has overwritten it', {}, async ({ east, west, run, command }) => {
  east.publish('m', 2);
  east.consume();
  west.subscribe();
  await wait(1);
  const role = JSON.stringify({ version: 1, cluster: 'east', active: 'east', term: 1 });
  west.broker.observer.onStep = ({ step }) => {
    if (step === 'rest') east.partitions[0]?.stored.subscriptionProperties?.set('billing', { 'isthmus.role': role });
  };
  await command(`${TO_WEST} --yes`);
  west.broker.observer.onStep = () => undefined;
  const program = run();
  await wait(20);
  expect(lineOf(program)).toMatchObject({ from: 'west', to: 'east', state: 'mirror' });
});

story(
  'the stop of a standby is shown although it has no replicator with the active cluster',
  { hasNorth: true, isOneWay: true },
  async ({ east, north, run, command }) => {
    const program = run({ active: 'east' });
    await wait(20);
    await command(TO_WEST);
    east.publish('m', 2);
    await wait(1);
    north.connect();
    north.consume();
    await wait(40);
    expect(program.status().problems).toContainEqual(
      expect.objectContaining({ code: 'syncingStopped', place: expect.objectContaining({ to: 'north' }) }),
    );
  },
);
