/**
 * Cluster `a` is restored from a backup, while it is the source of some topics and the destination of others. Its kill also makes
 * the consumers of a classic topic fail over.
 */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { backUp, restore } from '../../../../scripts/chaos/backups.js';
import { type Broker, startBrokers } from '../../../../scripts/real-brokers/brokers.js';
import { ReplicatorProcess } from '../../../../scripts/real-brokers/replicator.js';
import { rest } from '../../../../scripts/real-brokers/rest.js';
import { Failover, type Row, tableOf } from '../failover.js';
import { backlogsOf, waitFor } from '../scenario.js';
import { CHECK, expectOk, Stage, subscribeCheck } from '../stage.js';

interface Case {
  readonly from: 'a' | 'b';
  /** Whether the program runs during the restore. */
  readonly mode: 'running' | 'stopped' | 'sleeping';
  /** The number of messages after the restore. With more than 50, the log grows past its old end. */
  readonly after: number;
  /** If true, `a` splits its segment after the backup, and forgets that too. */
  readonly splits?: boolean;
  /** If true, no application subscribes on the source, so that it deletes each replicated ledger. */
  readonly keepsNothing?: boolean;
}

const CASES: Readonly<Record<string, Case>> = {
  'a restored source, while the program runs': { from: 'a', mode: 'running', after: 30 },
  'a restored source, while the program is stopped': { from: 'a', mode: 'stopped', after: 30 },
  'a restored source whose log has grown past its old end': { from: 'a', mode: 'stopped', after: 80 },
  'a restored source that keeps no entry': { from: 'a', mode: 'stopped', after: 30, keepsNothing: true },
  'a restored source that forgets a split': { from: 'a', mode: 'running', after: 30, splits: true },
  'a restored destination, while the program runs': { from: 'b', mode: 'running', after: 30 },
  'a restored destination, while no message follows': { from: 'b', mode: 'running', after: 0 },
  'a restored destination, while the program is stopped': { from: 'b', mode: 'stopped', after: 30 },
  'a restored destination that forgets a split': { from: 'b', mode: 'running', after: 30, splits: true },
  'a restored source, while its topic sleeps': { from: 'a', mode: 'sleeping', after: 30 },
  'a restored destination, while its topic sleeps': { from: 'b', mode: 'sleeping', after: 0 },
};
const ALL = Object.values(CASES);
const KEYS = 5;

let stage: Stage;
const programs = new Map<Case['mode'], ReplicatorProcess>();
/** What the programs had reported after the ordinary restart of the broker, for the backup. */
let afterRestart: unknown[];
let failedOver: Promise<readonly Row[]>;

const topicOf = (one: Case) => `public/default/back-${ALL.indexOf(one)}`;
const toOf = ({ from }: Case) => (from === 'a' ? 'b' : 'a');
const programOf = ({ mode }: Case) => programs.get(mode) as ReplicatorProcess;
const numbers = (from: number, count: number) => Array.from({ length: count }, (_, i) => from + i);
const isTrue = (ask: () => Promise<boolean>) => () => ask().catch(() => false);

async function send(one: Case, first: number, count: number): Promise<void> {
  const producer = await stage[one.from].java.producer(`topic://${topicOf(one)}`, { batching: false });
  await producer.send(numbers(first, count).map((n) => ({ key: `k${n % KEYS}`, text: String(n) })));
  await producer.close();
}

async function sendAndReplicate(one: Case, first: number, count: number): Promise<void> {
  await send(one, first, count);
  const backlogs = async () => [...(await backlogsOf(stage[one.from], topicOf(one), `isthmus.${toOf(one)}`)).values()];
  await waitFor(
    `${topicOf(one)} is replicated`,
    isTrue(async () => (await backlogs()).every((entries) => entries === 0)),
  );
}

async function reportsOf(one: Case) {
  const { problems = [], lags = [] } = await programOf(one).status();
  const own = problems.filter(({ place }) => place.topic === topicOf(one));
  return { problems: own, state: lags.find(({ topic }) => topic === topicOf(one))?.state };
}

/** Lets Pulsar replicate a classic topic, and starts its traffic. Returns what follows when `a` is killed: no isthmus is left. */
async function prepareFailover(a: Broker, b: Broker): Promise<(killedAtMs: number) => Promise<readonly Row[]>> {
  const one = { title: 'one message stays open', namespace: 'geo/shop', topic: 'orders', leavesOneOpen: true };
  await rest(a, 'PUT', 'clusters/b', { serviceUrl: b.adminUrl, brokerServiceUrl: b.serviceUrl });
  for (const [cluster, names] of [
    [b, ['b']],
    [a, ['a', 'b']],
  ] as const) {
    await rest(cluster, 'PUT', 'tenants/geo', { allowedClusters: names });
    await rest(cluster, 'PUT', 'namespaces/geo/shop', { bundles: { numBundles: 1 }, replication_clusters: names });
  }
  const failover = new Failover([a, b], [one], ['python']);
  await failover.subscribe();
  const more = {
    classicTopics: { 'geo/shop/*': { subscriptions: failover.followed } },
    stateNamespace: 'public/follow',
  };
  const follower = await ReplicatorProcess.start({ clusters: [a, b], name: 'follower', more });
  await failover.produce([a]);
  await failover.untilFollowed(follower);
  await waitFor('eight batches are acknowledged on b', async () => {
    const { msgInCounter, subscriptions } = (await rest(b, 'GET', 'persistent/geo/shop/orders/stats')) as {
      readonly msgInCounter: number;
      readonly subscriptions: Record<string, { readonly msgBacklog: number }>;
    };
    return failover.followed.every((name) => msgInCounter / 10 - (subscriptions[name]?.msgBacklog ?? Number.NaN) >= 8);
  });
  return async (killedAtMs) => {
    try {
      await follower.kill();
      await failover.move(killedAtMs, [b], true);
      return (await failover.finish([b])).rows;
    } finally {
      await Promise.all([failover.close(), follower.stop()]);
    }
  };
}

beforeAll(async () => {
  const brokers = await startBrokers(2, { quickTakeOver: true });
  const a = brokers.all[0] as Broker;
  stage = await Stage.open(brokers);
  for (const { admin, broker } of stage.sides) {
    for (const one of ALL) {
      expectOk(await admin.createScalable(topicOf(one), 1));
      if (!one.keepsNothing || broker.name !== one.from) await subscribeCheck(broker, topicOf(one));
    }
  }
  for (const mode of ['running', 'stopped', 'sleeping'] as const) {
    const own = ALL.filter((one) => one.mode === mode);
    const topics = Object.fromEntries(own.map((one) => [topicOf(one), { directions: `${one.from} -> ${toOf(one)}` }]));
    const more = {
      topics,
      stateNamespace: `public/state-${mode}`,
      defaults: { convergeLayouts: false },
      ...(mode === 'sleeping' && { sleepAfterSeconds: 1 }),
    };
    programs.set(mode, await ReplicatorProcess.start({ clusters: brokers.all, name: mode, more }));
  }
  await Promise.all(ALL.map((one) => sendAndReplicate(one, 0, 20)));
  await backUp(a);
  const prepared = prepareFailover(a, brokers.all[1] as Broker);
  prepared.catch(() => undefined);
  for (const one of ALL) if (one.splits) expectOk(await stage.a.admin.split(topicOf(one), 0));
  await Promise.all(ALL.map((one) => sendAndReplicate(one, 20, 50)));
  const reports = await Promise.all(ALL.map(reportsOf));
  afterRestart = reports.flatMap(({ problems }) => problems.filter(({ code }) => /Lost|WentBack/.test(code)));
  const stopped = programs.get('stopped') as ReplicatorProcess;
  await stopped.kill();
  await programs
    .get('sleeping')
    ?.until('its topics sleep', ({ topics }) => topics.filter((one) => one.isAsleep).length === 2);
  const failOver = await prepared;
  const killedAtMs = Date.now();
  await a.kill();
  failedOver = failOver(killedAtMs);
  await Promise.all([restore(a), failedOver.catch(() => undefined)]);
  await Promise.all(ALL.map((one) => send(one, 70, one.after)));
  await stopped.restart();
}, 900_000);

afterAll(async () => {
  await Promise.all(Array.from(programs.values(), (program) => program.stop()));
  await stage?.close();
});

it('an ordinary restart of a broker is reported neither as a loss nor as a step back', () => {
  expect(afterRestart).toEqual([]);
});

it('consumers of a topic that Pulsar replicates fail over without a command, skip nothing, and do not repeat what was followed', async () => {
  const rows = await failedOver;
  const repeats = (by: Row['by']) => rows.flatMap((one) => (one.by === by ? (one.moves[0]?.repeated ?? []) : []));
  expect(rows.map(({ skipped }) => skipped)).toEqual(Array(8).fill(0));
  // With one direction, Pulsar's replicated subscriptions repeat all. The long test checks the five seconds, on a calmer machine.
  expect(Math.max(...repeats('Pulsar')) - Math.max(...repeats('isthmus')), tableOf(rows)).toBeGreaterThanOrEqual(50);
});

describe.concurrent('the destination gets every message once and in order, and the status names the cause', () => {
  it.each(Object.entries(CASES))('%s', { timeout: 400_000 }, async (_, one) => {
    const program = programOf(one);
    const isHealed = async () => {
      const { problems, state } = await reportsOf(one);
      return state === 'upToDate' && problems.map(({ code }) => code).join() === 'clusterWentBack';
    };
    await program.until('the step back is healed', isHealed, 120_000);
    expect((await reportsOf(one)).problems[0]?.cause).toMatch(/^a was restored/);

    const consumer = await stage[toOf(one)].java.streamConsumer(`topic://${topicOf(one)}`, CHECK);
    const expected = numbers(0, 70 + one.after);
    const reads = [await consumer.read({ count: expected.length }), await consumer.read({ quietMs: 2_000 })];
    await consumer.close();
    const received = reads.flatMap(({ messages }) => messages.map(({ hex = '' }) => Number(Buffer.from(hex, 'hex'))));
    const byKey = (all: readonly number[]) => numbers(0, KEYS).map((key) => all.filter((n) => n % KEYS === key));
    expect(byKey(received)).toEqual(byKey(expected));

    expect(await program.call('verify', topicOf(one))).not.toMatchObject({ code: 1 });
    expect(await program.call('accept-loss', topicOf(one))).toMatchObject({ code: 0 });
    await program.until('the problem is closed', async () => (await reportsOf(one)).problems.length === 0, 120_000);
  });
});
