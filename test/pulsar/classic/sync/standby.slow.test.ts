/** Following and `isthmus switch` for classic topics that Pulsar's own replicator copies, on the model of a broker. */
import { describe, expect, it } from 'vitest';
import type { Supervisor } from '../../../../src/index.js';
import { statusText } from '../../../../src/pulsar/cli/status/index.js';
import { SOURCE_POSITION } from '../../../world/broker/entries.js';
import { showPosition } from '../../../world/broker/position.js';
import { routeBetween } from '../../../world/broker/replication.js';
import { onStage, type Site, type Stage, type StageOptions, TOPIC, wait } from './standby-stage.js';

const linesOf = (supervisor: Supervisor) => supervisor.status().topics.flatMap(({ subscriptions }) => subscriptions);
const SKIPS = expect.stringContaining('a failover would skip messages');

/** Consumers run on east, and the program has followed them once. */
function following(title: string, options: StageOptions, script: (stage: Stage, program: Supervisor) => Promise<void>) {
  it(title, () =>
    onStage(options, async (stage) => {
      stage.east.connect();
      const program = stage.run();
      await wait(20);
      await script(stage, program);
    }),
  );
}

describe('the follower', { timeout: 60_000 }, () => {
  for (const options of [{}, { partitions: 0 }, { isOneWay: true }]) {
    const title = `keeps only the open message on the standby, and follows back after a failover, with ${JSON.stringify(options)}`;
    following(title, options, async ({ east, west, command }, program) => {
      east.publish('m', 20);
      await wait(1);
      east.consume('m1', 'm18', 'm19');
      await wait(7);
      expect(west.open).toEqual(['m1', 'm18', 'm19']);
      expect(linesOf(program)).toMatchObject([{ from: 'east', to: 'west', repeats: 0, failure: undefined }]);
      east.broker.end('stopped');
      await command(`${TOPIC} billing --lost east --to west`);
      west.connect();
      west.consume('m19');
      await wait(30);
      east.broker.start();
      await wait(10);
      expect(east.open).toEqual(['m19']);
      expect(linesOf(program)).toMatchObject([{ from: 'west', to: 'east', repeats: 0, failure: undefined }]);
    });
  }

  following(
    'follows the messages of three clusters, and from the second when the first is lost',
    { hasNorth: true },
    async ({ east, west, north, command }) => {
      for (const site of [east, west, north]) site.publish(site.broker.name, 6);
      await wait(1);
      east.consume('east0', 'west1', 'north2');
      await wait(7);
      expect([west.open, north.open]).toEqual([east.open, ['east0', 'north2', 'west1']]);
      east.broker.end('killed');
      await command(`${TOPIC} billing --lost east --to west`);
      west.connect();
      west.consume('west1');
      await wait(7);
      expect(north.open).toEqual(['west1']);
    },
  );

  following('follows a partition that is added while it runs', {}, async ({ east, west }, program) => {
    east.publish('old', 2);
    for (const { broker } of [west, east]) broker.createClassic(TOPIC, 3);
    east.subscribe();
    east.publish('m', 9);
    east.consume('m2');
    await wait(7);
    expect([west.open, west.subscriptions.length]).toEqual([['m2'], 3]);
    expect(linesOf(program)).toMatchObject([{ repeats: 0, failure: undefined }]);
  });

  following(
    'acknowledges all chunks of a consumed message, and none of an open one between them',
    { partitions: 0 },
    async ({ east, west }) => {
      for (const id of [0, 1, 2])
        for (const uuid of ['done', 'open']) east.publish(uuid, 1, { chunk: { uuid, id, count: 3, bytes: 30 } });
      const chunksOn = ({ partitions, subscriptions: [one] }: Site) =>
        (partitions[0]?.ledgers.entries ?? [])
          .filter(({ position }) => position > (one?.cursor.markDelete ?? 0) && !one?.cursor.later.has(position))
          .map(({ chunk }) => `${chunk?.uuid} ${chunk?.id}`);
      for (const { position, chunk } of east.partitions[0]?.ledgers.entries ?? [])
        if (chunk?.uuid === 'done') east.subscriptions[0]?.acknowledge(position, 'app');
      await wait(7);
      expect(chunksOn(west)).toEqual(['open 0', 'open 1', 'open 2']);
    },
  );

  following('follows the last acknowledgements of consumers that have stopped', {}, async ({ east, west }) => {
    east.publish('m', 4);
    east.consume();
    east.disconnect();
    await wait(7);
    expect(west.open).toEqual([]);
  });

  following('follows nothing while both clusters have consumers, and says so', {}, async ({ east, west }, program) => {
    west.connect();
    await wait(4);
    east.publish('m', 2);
    east.consume();
    await wait(70);
    expect(west.open).toEqual(['m0', 'm1']);
    expect(program.status().problems).toContainEqual(
      expect.objectContaining({ code: 'failoverAtRisk', cause: 'consumers are connected on east and on west' }),
    );
  });

  following(
    'never carries back a backlog that was cleared on the standby, also after a restart',
    {},
    async (stage, program) => {
      const { east, west } = stage;
      east.publish('m', 4);
      await wait(4);
      for (const { subscriptions, ledgers } of west.partitions)
        subscriptions.get('billing')?.acknowledgeUpTo(ledgers.last, 'operator');
      await wait(7);
      expect(linesOf(program)).toMatchObject([{ failure: SKIPS }]);
      await program.stop();
      east.disconnect();
      west.connect();
      stage.run();
      await wait(20);
      west.publish('w', 2);
      west.consume();
      await wait(30);
      expect(east.open).toEqual(['m0', 'm1', 'm2', 'm3', 'w0', 'w1']);
    },
  );

  it('never carries back the start of a subscription that was created at the end', () =>
    onStage({}, async ({ east, west, run }) => {
      east.publish('m', 2);
      await wait(1);
      west.subscribe('latest');
      east.publish('old', 2);
      east.connect();
      east.consume('m0', 'm1');
      const program = run();
      await wait(20);
      expect(linesOf(program)).toMatchObject([{ from: 'east', state: 'waiting' }]);
      east.disconnect();
      west.connect();
      await wait(10);
      expect(east.open).toEqual(['m0', 'm1']);
    }));

  following(
    'acknowledges a copy that is stored again after its original was consumed',
    {},
    async ({ east, west, network }) => {
      east.publish('m', 4);
      east.consume('m3');
      await wait(200);
      for (const { subscriptions } of east.partitions) subscriptions.get('pulsar.repl.west')?.seek(0);
      routeBetween(network, 'east', 'west').cut(true);
      await wait(15);
      expect(west.open).toEqual(['m3', 'm3']);
    },
  );

  following('keeps a retry that carries the stamp of a consumed message', { partitions: 0 }, async ({ east, west }) => {
    east.publish('m', 1);
    east.consume();
    const properties = { [SOURCE_POSITION]: showPosition(east.partitions[0]?.ledgers.last ?? 0) };
    east.publish('east retry', 1, { properties });
    west.publish('west retry', 1, { properties });
    await wait(7);
    expect(west.open).toEqual(['east retry0', 'west retry0']);
  });

  following('keeps the messages that never reached the consumers', {}, async ({ east, west, network }, program) => {
    west.publish('excluded', 1, { replicateTo: ['west'] });
    const unblock = routeBetween(network, 'west', 'east').block();
    west.publish('lost', 1);
    for (const { subscriptions, ledgers } of west.partitions)
      subscriptions.get('pulsar.repl.east')?.acknowledgeUpTo(ledgers.last, 'operator');
    unblock();
    west.publish('m', 4);
    await wait(15);
    east.consume();
    await wait(7);
    expect([west.open, linesOf(program)[0]?.failure]).toEqual([['excluded0', 'lost0'], undefined]);
  });

  following(
    'follows the originals and the copies that the source has deleted unread',
    { retains: false, east: { entriesPerLedger: 2 } },
    async (stage, first) => {
      const { east, west } = stage;
      await first.stop();
      west.publish('w', 2);
      await wait(1);
      east.publish('e', 2);
      await wait(1);
      east.consume();
      await wait(20);
      const program = stage.run();
      await wait(20);
      expect([west.open, linesOf(program)[0]?.repeats]).toEqual([[], 0]);
    },
  );

  following(
    'keeps the messages that a restored source has forgotten, also when it has deleted their ledgers',
    { retains: false },
    async (stage, program) => {
      const { east, west } = stage;
      east.publish('old', 2);
      await wait(10);
      const backup = structuredClone(east.broker.disk);
      east.publish('forgotten', 2);
      for (const partition of east.partitions) partition.roll();
      east.publish('repeated position', 2);
      await wait(10);
      east.broker.end('killed');
      east.broker.disk = backup;
      east.broker.start();
      east.connect();
      east.publish('new', 4);
      await wait(20);
      // Another subscription keeps the ledgers for a moment, because a deletion proves nothing after a restore.
      for (const partition of east.partitions) partition.subscribe('slow', 'earliest');
      east.consume();
      await wait(15);
      for (const partition of east.partitions) partition.unsubscribe('slow');
      const forgotten = ['forgotten0', 'forgotten1', 'repeated position0', 'repeated position1'];
      expect(west.open).toEqual(forgotten);
      await program.stop();
      for (const partition of east.partitions) partition.roll();
      await wait(20);
      expect(east.partitions.flatMap(({ ledgers }) => ledgers.entries)).toEqual([]);
      stage.run();
      await wait(30);
      expect(west.open).toEqual(forgotten);
    },
  );

  following(
    'keeps the messages of a topic that was deleted and created again on the source',
    {},
    async ({ east, west }) => {
      east.publish('old', 2);
      await wait(7);
      for (const { name } of east.partitions) east.broker.deleteTopic(name);
      east.subscribe();
      east.connect();
      east.publish('new', 2);
      east.consume();
      await wait(15);
      expect(west.open).toEqual(['old0', 'old1']);
    },
  );

  following(
    'reports a seek backwards until the consumers have caught up, and does not undo it',
    {},
    async ({ east }, program) => {
      east.publish('m', 4);
      east.consume();
      await wait(7);
      for (const one of east.subscriptions) one.seek(0);
      await wait(10);
      expect([east.open.length, linesOf(program)[0]?.failure]).toEqual([4, SKIPS]);
      east.consume();
      await wait(7);
      expect(linesOf(program)).toMatchObject([{ repeats: 0, failure: undefined }]);
    },
  );

  following(
    'acknowledges no copy without a position, and names the versions',
    { east: { olderVersion: '3.0.7' } },
    async ({ east, west }, program) => {
      east.publish('m', 2);
      east.consume();
      await wait(7);
      expect(west.open).toEqual(['m0', 'm1']);
      expect(linesOf(program)).toMatchObject([{ repeats: 2, failure: expect.stringContaining('3.0.11') }]);
    },
  );

  following(
    'counts the originals whose consumed copies lack the position',
    { west: { olderVersion: '3.0.7' } },
    async ({ east, west }, program) => {
      west.publish('m', 2);
      await wait(7);
      east.consume();
      await wait(7);
      expect(linesOf(program)).toMatchObject([{ repeats: 2, failure: expect.stringContaining('3.0.11') }]);
    },
  );

  following(
    'acknowledges again what a standby has not stored',
    { west: { maxStoredRanges: 1 } },
    async ({ east, west }) => {
      east.publish('m', 20);
      east.consume('m0', 'm4', 'm8', 'm12');
      await wait(7);
      for (const { name } of west.partitions) west.broker.unload(name);
      expect(west.open.length).toBeGreaterThan(4);
      await wait(7);
      expect(west.open).toEqual(east.open);
    },
  );
});

it(
  'the status, the metric and the log show how following begins, what would come again, and when that is unknown',
  () =>
    onStage({}, async ({ east, west, program: start }) => {
      const log: string[] = [];
      const program = start(log);
      const text = () => statusText(program.status());
      const metric = () => /^isthmus_subscription_repeats\{(.*)\} (.*)$/m.exec(program.metrics())?.slice(1);
      for (const partition of east.partitions) partition.unsubscribe('billing');
      await wait(20);
      expect([text(), metric()]).toEqual([expect.stringContaining('no subscription is synced yet'), undefined]);

      east.subscribe();
      east.connect();
      east.publish('first', 2);
      east.consume();
      await wait(20);
      east.publish('e', 2);
      await wait(1);
      east.consume();
      while (metric()?.[1] === '0') await wait(0.5);
      expect(text()).toMatch(/^no problems; 2 directions: 2 up to date; 1 of 1 subscription synced\n/);
      expect(text()).toContain('(active: east): a failover to west would miss 0 messages, repeat 2 and skip 0');
      const labels = `topic="${TOPIC}",subscription="billing",cluster="east",remote_cluster="west",namespace="geo/shop"`;
      expect(metric()).toEqual([labels, '2']);
      expect(text()).toContain('\n    standby west: mirror');
      expect(program.metrics()).toMatch(/^isthmus_subscription_standby\{.*state="mirror".*\} 1$/m);
      const table = () => {
        const status = program.status();
        const topics = status.topics.flatMap((one) => [...'abcdef'].map((topic) => ({ ...one, topic })));
        return statusText({ ...status, topics });
      };
      expect(table()).toMatch(/ east +mirror +0 +0 s +2 +0 +a$/m);

      west.broker.end('killed');
      await wait(30);
      expect([table(), metric()]).toEqual([expect.stringMatching(/^at risk .* \? .* a$/m), [labels, 'Inf']]);
      expect(log.filter((line) => line.includes('the subscription billing follows its consumers'))).toHaveLength(1);
    }),
  60_000,
);

it('check warns that a client which fails over by itself remembers message ids', () =>
  onStage({}, async ({ run }) => {
    const program = run();
    await wait(20);
    const advice = { severity: 'advice', what: expect.stringContaining('lower ids') };
    expect((await program.check()).findings).toContainEqual(expect.objectContaining(advice));
  }));

describe('isthmus switch', { timeout: 60_000 }, () => {
  const WAY = '--from east --to west';

  it('waits for replication, creates the subscription, carries open messages over, and back again', () =>
    onStage({}, async ({ east, west, network, command }) => {
      west.publish('w', 4);
      await wait(1);
      setTimeout(routeBetween(network, 'east', 'west').block(), 5_000);
      east.publish('e', 4);
      east.consume('e0', 'w1');
      expect(await command(`${TOPIC} billing ${WAY}`)).toEqual({
        code: 0,
        said: [
          'waiting until Pulsar has replicated all messages of east to west',
          `6 entries and parts of 0 batches are acknowledged for billing of ${TOPIC} on west`,
          'consumers on west continue with 2 messages',
        ],
      });
      expect(west.open).toEqual(['e0', 'w1']);
      west.consume('w1');
      expect((await command('geo/shop/* billing --from west --to east')).code).toBe(0);
      expect(east.open).toEqual(['w1']);
    }));

  it('carries the messages whose ledger the source deletes while it is read', () =>
    onStage({ retains: false, partitions: 0, east: { checkMs: 3_000_000 } }, async ({ east, west, command }) => {
      west.subscribe();
      east.publish('m', 3);
      await wait(1);
      east.consume();
      const [partition] = east.partitions;
      east.broker.observer.onStep = ({ step }) => {
        if (step !== 'subscribe') return;
        partition?.roll();
        partition?.trim();
      };
      expect((await command(`${TOPIC} billing ${WAY} --yes`)).said[0]).toMatch(/^3 entries/);
      expect([partition?.ledgers.entries, west.open]).toEqual([[], []]);
    }));

  it('goes on syncing the other partitions while one cannot be read, and reports that one', () =>
    onStage({}, async ({ east, west, run }) => {
      const supervisor = run();
      east.publish('m', 2);
      await wait(30);
      east.broker.unreadable.add(`persistent://${TOPIC}-partition-1`);
      east.consume();
      await wait(30);
      const [line] = supervisor.status().topics.flatMap(({ subscriptions }) => subscriptions);
      expect([west.open, line?.failure]).toEqual([['m1'], expect.stringContaining('partition 1 cannot be read')]);
    }));

  it('does not take the messages of a running producer for missing', () =>
    onStage({}, async ({ east, west, command }) => {
      west.subscribe();
      const producer = setInterval(() => east.publish(`m${Date.now()}.`, 2), 3);
      const { code } = await command(`${TOPIC} billing ${WAY}`).finally(() => clearInterval(producer));
      expect(code).toBe(0);
    }));

  it('says in a dry run what a failover would miss, repeat and skip while consumers run, and changes nothing', () =>
    onStage({ partitions: 0 }, async ({ east, west, network, command }) => {
      east.publish('skipped', 1);
      await wait(1);
      west.subscribe('latest');
      east.publish('repeated', 3);
      await wait(1);
      routeBetween(network, 'east', 'west').block();
      east.consume('skipped0');
      east.publish('missed', 2);
      east.connect();
      await wait(10);
      const before = structuredClone([east.broker.disk.topics, west.broker.disk.topics]);
      const { code, said } = await command(`geo/shop/* ${WAY} --dry-run`);
      expect([code, said[0]]).toEqual([
        1,
        `if east was lost now, billing of ${TOPIC} would miss 2 messages, repeat 3 messages and skip 1 message on west`,
      ]);
      expect(said.slice(1)).toEqual([
        `billing of ${TOPIC}: a switch would not succeed now: 3 messages would be missed on west`,
        'the compared permissions, limits, schemas, transactions and delayed delivery show no obstacle on west',
        'dry run of 1 subscription: 1 with differences; a failover now would miss 2 messages; repeat 3 messages; skip 1 message',
      ]);
      await wait(10);
      expect([east.broker.disk.topics, west.broker.disk.topics]).toEqual(before);
    }));

  it('counts a dry run as nothing to do if a failover would change nothing', () =>
    onStage({}, async ({ west, command }) => {
      west.subscribe();
      const { said } = await command(`geo/shop/* ${WAY} --dry-run`);
      expect(said.at(-1)).toContain('dry run of 1 subscription: 1 with nothing to do');
    }));

  it("finds the repeats of Pulsar's own replicated subscription after one open message", () =>
    onStage({ partitions: 0 }, async ({ east, west, command }) => {
      west.subscribe();
      east.partitions[0]?.replication.subscriptions.add('billing');
      for (let i = 0; i < 10; i++, await wait(1)) east.publish(`m${i}.`, 10);
      east.consume('m0.0');
      await wait(7);
      const { said } = await command(`${TOPIC} billing ${WAY} --dry-run --json`);
      expect(JSON.parse(said[0] ?? '').items[0].results[0].failover).toEqual({ missing: 0, repeated: 99, skipped: 0 });
    }));

  it('refuses running consumers, an unknown subscription, and a loss unless it is forced', () =>
    onStage({}, async ({ east, west, command }) => {
      east.publish('skipped', 1);
      await wait(1);
      west.subscribe('latest');
      east.publish('m', 2);
      east.consume('skipped0');
      east.connect();
      const failure = async (line: string) => {
        const { code, said } = await command(line);
        return code === 1 && said.at(-1);
      };
      expect(await failure(`${TOPIC} billing ${WAY}`)).toContain(
        'applications consume billing on east. Stop them first',
      );
      east.disconnect();
      expect(await failure(`${TOPIC} biling ${WAY}`)).toContain('east has no subscription biling. It has billing');
      expect(await failure(`${TOPIC} billing ${WAY}`)).toMatch(/1 message that .* Nothing was changed/);
      expect(west.open).toEqual(['m0', 'm1']);
      expect([await failure(`${TOPIC} billing ${WAY} --force`), west.open]).toEqual([false, []]);
      expect([await failure(`${TOPIC} billing --from west --to east`), east.open]).toEqual([
        expect.stringContaining('without evidence'),
        ['skipped0'],
      ]);
    }));

  it('makes a mirror the active cluster without the lost one', () =>
    onStage({}, async ({ east, run, command }) => {
      run({ active: 'east' });
      await wait(20);
      east.broker.end('killed');
      expect(await command(`${TOPIC} billing --lost east --to west`)).toEqual({
        code: 0,
        said: [expect.stringContaining('east returns as its mirror')],
      });
    }));

  it('makes a standby that is no mirror the active cluster without the lost one', () =>
    onStage({}, async ({ east, west, run, command }) => {
      east.publish('m', 2);
      await wait(1);
      east.broker.end('killed');
      const lost = () => command(`${TOPIC} billing --lost east --to west`);
      expect((await lost()).said.at(-1)).toContain('west does not have billing');
      west.subscribe();
      expect(await lost()).toEqual({ code: 0, said: [expect.stringContaining('west is now the active cluster')] });
      expect(await lost()).toEqual({ code: 0, said: [expect.stringContaining('already')] });
      west.connect();
      west.consume();
      east.broker.start();
      const program = run({ active: 'east' });
      await wait(30);
      expect([east.open, linesOf(program)]).toMatchObject([['m0', 'm1'], [{ from: 'west', state: 'stopped' }]]);
    }));
});
