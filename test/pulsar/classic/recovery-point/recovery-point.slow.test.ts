/** What the status says about Pulsar's replicators and a failover of a classic topic, on the model of a broker. */
import { describe, expect, it, vi } from 'vitest';
import type { Supervisor } from '../../../../src/index.js';
import { statusText } from '../../../../src/pulsar/cli/status/index.js';
import { readEntry, writeEntry } from '../../../world/broker/entries.js';
import { routeBetween } from '../../../world/broker/replication.js';
import { cursorName } from '../../../world/broker/replicator.js';
import { onStage, type Site, TOPIC, wait } from '../sync/standby-stage.js';

vi.setConfig({ testTimeout: 60_000 });

const lineOf = (program: Supervisor) => program.status().topics[0]?.subscriptions[0];
const lagsOf = (program: Supervisor) => program.status().lags.map(({ from, state }) => `${from} ${state}`);
const problemsOf = (program: Supervisor) => program.status().problems.map(({ code, cause }) => `${code}: ${cause}`);

function replicateTo(site: Site, replication: readonly string[]): void {
  site.setPolicies({ replication });
  site.broker.checkReplication();
}

function publishBatches(site: Site, count: number): void {
  for (let i = 0; i < count; i++) {
    const message = (name: string) => ({ key: 'k', payload: name + i });
    const outer = { producerName: 'app', sequenceId: 5 * i, publishedAtMs: Date.now() };
    site.partitions[0]?.append(readEntry(writeEntry(outer, [message('a'), ...[...'bcde'].map(message)], true)));
  }
}

describe.for([
  ['subscriptions', {}],
  ['an audit', { subscriptions: [], audit: true }],
] as const)('a topic with only %s', ([, settings]) => {
  it('has a problem within two minutes after its replicator has vanished, also after a restart, until it is back', () =>
    onStage({}, async ({ east, run }) => {
      let program = run(settings);
      east.publish('m', 10);
      await wait(40);
      replicateTo(east, ['east']);
      east.publish('new', 90);
      await wait(120);
      expect(problemsOf(program)).toEqual([
        expect.stringMatching(/^replicatorMissing: .*policy has only east. west lacks about 90 messages/),
      ]);
      expect(lagsOf(program)).toEqual(['east behind', 'west upToDate']);
      await program.stop();
      program = run(settings);
      await wait(120);
      expect(problemsOf(program)).toEqual([expect.stringMatching(/^replicatorMissing/)]);
      replicateTo(east, ['east', 'west']);
      await wait(45);
      expect(problemsOf(program).join()).not.toContain('replicatorMissing');
    }));

  it('has a problem that names the quota within two minutes after a full quota has stopped its replicator', () =>
    onStage({ partitions: 0 }, async ({ east, west, run }) => {
      const program = run(settings);
      west.partitions[0]?.subscribe('idle', 'earliest');
      east.publish('m', 10);
      await wait(20);
      west.setPolicies({ backlogQuota: { policy: 'producer_request_hold', limitSize: 100, limitTime: -1 } });
      west.unload();
      await wait(2);
      publishBatches(east, 4);
      await wait(120);
      expect(problemsOf(program)[0]).toBe(
        "replicatorStalled: Pulsar's replicator stands still: it is not connected, and the backlog quota on west is full. west lacks 20 messages",
      );
      west.setPolicies({ backlogQuota: undefined });
      await wait(45);
      expect(problemsOf(program).join()).not.toContain('replicatorStalled');
    }));

  it('is up to date if it is replicated one way on purpose, and only a mirror reports the messages of the standby', () =>
    onStage({ isOneWay: true }, async ({ east, west, run }) => {
      east.publish('m', 10);
      west.publish('local', 2);
      const program = run(settings);
      await wait(150);
      const kept = 'standbyKeepsMessages: west keeps about 2 messages that consumers on east will not get';
      const problems = 'audit' in settings ? [] : [kept];
      expect([problemsOf(program), lagsOf(program)]).toEqual([problems, ['east upToDate']]);
    }));
});

it('the status and the metrics count the messages of batches that wait since before the start, without copies and consumed ones', () =>
  onStage({ partitions: 0 }, async ({ east, west, network, program: start }) => {
    routeBetween(network, 'east', 'west').block();
    east.publish('consumed', 3);
    east.consume();
    await wait(300);
    publishBatches(east, 4);
    west.publish('copy', 7);
    await wait(240);
    const program = start();
    await wait(80);
    const text = statusText(program.status());
    expect(text).toMatch(/east -> west {2}lags 10 min \d+ s, 14 entries left/);
    expect(text).toMatch(
      /a failover to west would miss 20 messages \(recovery point 5 min \d+ s\), repeat 0 and skip 0/,
    );
    expect(program.metrics()).toMatch(/^isthmus_subscription_misses\{.*\} 20$/m);
    expect(program.metrics()).toMatch(/^isthmus_subscription_recovery_point_seconds\{.*\} 3[01]\d/m);
  }));

it('a long backlog of the replicator is estimated from its first entries', () =>
  onStage({ partitions: 0 }, async ({ east, network, run }) => {
    routeBetween(network, 'east', 'west').block();
    publishBatches(east, 300);
    const program = run();
    await wait(60);
    expect(lineOf(program)).toMatchObject({ misses: 1_500, isEstimate: true });
  }));

it('messages that the replicator has dropped count as missed until they are consumed, and excluded ones do not', () =>
  onStage({ partitions: 0 }, async ({ east, network, run }) => {
    const program = run();
    east.publish('m', 5);
    east.publish('local', 2, { replicateTo: ['__local__'] });
    await wait(50);
    expect(lineOf(program)).toMatchObject({ misses: 0, recoveryPointMs: 0, skips: 0 });
    const route = routeBetween(network, 'east', 'west');
    const unblock = route.block();
    east.publish('lost', 6);
    east.partitions[0]?.subscriptions.get(cursorName('west'))?.clear();
    route.cut(true);
    unblock();
    await wait(150);
    expect(lineOf(program)).toMatchObject({ misses: 6, skips: 0 });
    expect(program.status().problems).toMatchObject([
      { code: 'failoverAtRisk', command: expect.arrayContaining(['--repair']) },
    ]);
    east.consume();
    await wait(40);
    expect([lineOf(program)?.misses, problemsOf(program)]).toEqual([0, []]);
  }));

it.for([100, 3_500])(
  'a standby that has cleared %i messages shows them as skipped, and stays a problem after the consumers have moved',
  (count) =>
    onStage(
      { partitions: 0, east: { entriesPerLedger: 50_000 }, west: { entriesPerLedger: 50_000 } },
      async ({ east, west, run }) => {
        const program = run();
        east.publish('m', count);
        await wait(40);
        west.clear();
        await wait(100);
        expect(lineOf(program)).toMatchObject({ misses: 0, skips: count });
        expect(program.status().problems).toMatchObject([
          { remedy: expect.stringContaining('rewind the subscription on west') },
        ]);
        west.connect();
        west.publish('new', 1);
        await wait(20);
        west.consume();
        await wait(90);
        expect(problemsOf(program)).toEqual([expect.stringContaining('syncing has stopped')]);
        expect(program.status().problems[0]?.remedy).not.toContain('both directions');
      },
    ),
);

it('after the loss of the source, its lag is unknown, and the status keeps the time up to which it was replicated', () =>
  onStage({}, async ({ east, run }) => {
    const program = run();
    await wait(60);
    const lostAtMs = Date.now();
    east.broker.end('killed');
    await wait(150);
    const lag = program.status().lags.find(({ from }) => from === 'east');
    expect([lag?.state, lineOf(program)?.misses]).toEqual(['unknown', undefined]);
    expect(lag?.completeBeforeMs).toSatisfy((ms: number) => ms <= lostAtMs && ms > lostAtMs - 30_000);
    expect(program.status().problems.map(({ code }) => code)).toEqual(['clusterUnreachable']);
  }));

it.for([0, 700, 1_400])(
  'one local message at place %i of a backlog of 1,500 raises no alarm, and leaves the figures known',
  (place) =>
    onStage(
      { partitions: 0, east: { entriesPerLedger: 50_000 }, west: { entriesPerLedger: 50_000 } },
      async ({ east, run }) => {
        east.publish('before', place);
        east.publish('local', 1, { replicateTo: ['__local__'] });
        east.publish('after', 1_500 - place);
        const program = run();
        await wait(150);
        expect([lineOf(program), problemsOf(program)]).toMatchObject([{ misses: 0, skips: 0, failure: undefined }, []]);
      },
    ),
);

it('after the loss of the source, the status says so at once, and keeps what only it has beyond the failover', () =>
  onStage({ partitions: 0 }, async ({ east, west, network, command, program: start }) => {
    const program = start();
    await wait(40);
    const route = routeBetween(network, 'east', 'west');
    const unblock = route.block();
    east.publish('dropped', 6);
    east.partitions[0]?.subscriptions.get(cursorName('west'))?.clear();
    route.cut(true);
    unblock();
    await wait(90);
    route.block();
    east.publish('waiting', 30);
    await wait(50);
    east.broker.end('killed');
    await wait(1);
    expect(statusText(program.status())).toMatch(
      /^east has not answered since .*\n\n.* 36 messages of 1 topic.*Wait for/s,
    );
    await wait(30);
    expect(statusText(program.status())).toContain('Then start its consumers and producers on west.');
    expect((await command('--all --lost east --to west', 'east')).code).toBe(0);
    west.connect();
    west.publish('new', 1);
    west.consume();
    await wait(300);
    const text = statusText(program.status());
    expect(text).toContain('only east has 36 messages of 1 topic');
    expect(text).toContain('1 subscription is active on west');
    expect(text).not.toMatch(/would miss 0|--lost/);
    east.broker.start();
    await wait(90);
    expect(program.status().outages).toBeUndefined();
  }));

it('a namespace whose policy has lost the standby is one problem, for all its topics', () =>
  onStage({ partitions: 0 }, async ({ east, west, run }) => {
    for (const name of 'abcd') for (const { broker } of [east, west]) broker.createClassic(`geo/shop/${name}`, 0);
    const program = run({ subscriptions: [], audit: true });
    await wait(60);
    replicateTo(east, ['east']);
    east.publish('new', 9);
    await wait(150);
    expect(program.status().problems).toMatchObject([
      { code: 'replicatorMissing', place: { namespace: 'geo/shop' }, topics: expect.objectContaining({ length: 5 }) },
    ]);
  }));

it('a mistyped topic, a mistyped subscription and a subscription without an active cluster are problems', () =>
  onStage({}, async ({ west, run }) => {
    west.subscribe();
    const program = run();
    const classicTopics = { [TOPIC]: { subscriptions: ['billing', 'biling'] }, 'geo/shop/odrers': { audit: true } };
    program.change({ topics: {}, classicTopics });
    await wait(100);
    expect(program.status().problems.map(({ place }) => place)).toEqual(
      expect.arrayContaining([
        { topic: 'geo/shop/odrers' },
        { subscription: 'biling' },
        { topic: TOPIC, subscription: 'billing' },
      ]),
    );
  }));

it('an audit of topics that Pulsar has never replicated is a problem, until it does', () =>
  onStage({ isOneWay: true }, async ({ east, run }) => {
    replicateTo(east, ['east']);
    const program = run({ subscriptions: [], audit: true });
    await wait(40);
    expect(problemsOf(program)).toEqual([expect.stringContaining('Pulsar replicates no such topic')]);
    replicateTo(east, ['east', 'west']);
    await wait(30);
    expect([problemsOf(program), lagsOf(program)]).toEqual([[], ['east upToDate']]);
  }));

it.for([{}, { active: 'east' }])(
  'a local topic that both clusters have is no problem, with the settings %j',
  (settings) =>
    onStage({ east: { hasTopicPolicies: true }, west: { hasTopicPolicies: true } }, async ({ east, west, run }) => {
      const outer = { producerName: 'app', sequenceId: 0, publishedAtMs: Date.now() };
      for (const { broker } of [east, west]) {
        broker.disk.topicPolicies.set('geo/shop/local', { replication: [broker.name] });
        for (const topic of broker.createClassic('geo/shop/local', 0)) {
          topic.subscribe('billing', 'earliest');
          topic.append(readEntry(writeEntry(outer, [{ key: 'k', payload: 'local' }], false)));
        }
      }
      const program = run({ audit: true, ...settings });
      await wait(150);
      expect([problemsOf(program), program.status().topics.map(({ topic }) => topic)]).toEqual([[], [TOPIC]]);
    }),
);

it('a topic with a mirror does not count as local when its replicators have vanished without a copy', () =>
  onStage({}, async ({ east, west, run }) => {
    const earlier = run();
    await wait(30);
    await earlier.stop();
    for (const site of [east, west]) replicateTo(site, [site.broker.name]);
    const program = run();
    await wait(120);
    expect(problemsOf(program).join()).toMatch(/^replicatorMissing: east has no replicator to west/);
  }));

it('the markers of a resting subscription make no figure unknown, and hide no dropped message', () =>
  onStage({ partitions: 0, isOneWay: true }, async ({ east, run }) => {
    const program = run({ active: 'east' });
    const line = () => program.status().topics[0]?.subscriptions[0];
    for (let step = 0; step < 30; step++, await wait(5)) {
      east.publish(`m${step}-`, 1);
      east.publish('marker', 5, { markerType: 12 });
      if (step > 12) expect(line()?.skips, `step ${step}`).toBe(0);
    }
    east.publish('dropped', 1);
    for (const { subscriptions, ledgers } of east.partitions)
      subscriptions.get('pulsar.repl.west')?.acknowledgeUpTo(ledgers.last, 'operator');
    await wait(90);
    expect(line()?.misses).toBe(1);
  }));

it('a subscription that the active cluster lacks has no figure, because it can return with a backlog', () =>
  onStage({ partitions: 0 }, async ({ east, run }) => {
    const program = run({ active: 'east' });
    const line = () => program.status().topics[0]?.subscriptions[0];
    await wait(25);
    expect(line()?.misses).toBe(0);
    east.partitions[0]?.unsubscribe('billing');
    await wait(30);
    expect([line()?.state, line()?.misses]).toEqual(['waiting', undefined]);
  }));
