/** Cluster `a` is restored from a backup, while it is the source of some topics and the destination of others. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { backUp, restore } from '../../scripts/chaos/backups.js';
import { type Broker, startBrokers } from '../../scripts/real-brokers/brokers.js';
import { ReplicatorProcess } from '../../scripts/real-brokers/replicator.js';
import { backlogsOf, waitFor } from '../pulsar/scenario.js';
import { CHECK, expectOk, Stage, subscribeCheck } from '../pulsar/stage.js';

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
  for (const one of ALL) if (one.splits) expectOk(await stage.a.admin.split(topicOf(one), 0));
  await Promise.all(ALL.map((one) => sendAndReplicate(one, 20, 50)));
  const reports = await Promise.all(ALL.map(reportsOf));
  afterRestart = reports.flatMap(({ problems }) => problems.filter(({ code }) => /Lost|WentBack/.test(code)));
  const stopped = programs.get('stopped') as ReplicatorProcess;
  await stopped.kill();
  await programs
    .get('sleeping')
    ?.until('its topics sleep', ({ topics }) => topics.filter((one) => one.isAsleep).length === 2);
  await restore(a);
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

describe.concurrent('the destination gets every message once and in order, and the status names the cause', () => {
  it.each(Object.entries(CASES))('%s', { timeout: 400_000 }, async (_, one) => {
    const program = programOf(one);
    const isHealed = async () => {
      const { problems, state } = await reportsOf(one);
      return state === 'upToDate' && problems.map(({ code }) => code).join() === 'clusterWentBack';
    };
    await program.until('the step back is healed', isHealed, 120_000);
    expect((await reportsOf(one)).problems[0]?.cause).toMatch(/^a has gone back in time/);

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
