/** Tests that a cleared backlog, expired copies, and a destination that is created again alone, are reported under default settings. */
import { afterAll, afterEach, beforeAll, expect, it } from 'vitest';
import { type Brokers, startBrokers } from '../../../../scripts/real-brokers/brokers.js';
import type { ReplicatorProcess } from '../../../../scripts/real-brokers/replicator.js';
import { rest } from '../../../../scripts/real-brokers/rest.js';
import { installRelease, LAST_RELEASE } from '../../../../scripts/releases.js';
import { backlogsOf, FORTH, settle, stored, waitFor } from '../scenario.js';
import { CHECK, expectOk, type Side, Stage, subscribeCheck } from '../stage.js';

const LONG = { timeout: 400_000 };

let brokers: Brokers;
let stage: Stage;
beforeAll(async () => {
  brokers = await startBrokers(2, { shortChecks: true });
  stage = await Stage.open(brokers);
});
afterEach(() => stage.clear());
afterAll(() => stage?.close());

async function newTopic(name: string) {
  const namespace = `public/${name}-${Date.now().toString(36)}`;
  for (const { broker } of stage.sides) await rest(broker, 'PUT', `namespaces/${namespace}`);
  return { namespace, topic: await stage.topic(name, 1, namespace) };
}

const messages = (length: number) => Array.from({ length }, (_, i) => ({ key: `k${i}`, text: `message ${i}` }));

async function send(topic: string, count: number): Promise<void> {
  const producer = await stage.a.java.producer(`topic://${topic}`, { batching: false });
  await producer.send(messages(count));
  await producer.close();
}

async function expectCopies(topic: string, expected: number): Promise<void> {
  const count = async () => {
    const entries = await stored(stage.b, topic);
    const copies = entries.filter(({ replicatedFrom }) => replicatedFrom === 'a');
    return copies.reduce((sum, { messages }) => sum + messages, 0);
  };
  await waitFor(`b has ${expected} copies`, async () => (await count()) >= expected);
  expect(await count()).toBe(expected);
}

async function lossesOf(program: ReplicatorProcess) {
  const { problems = [] } = await program.status();
  return problems.filter(({ code }) => code.endsWith('Lost'));
}

const untilLosses = (program: ReplicatorProcess, count: number) =>
  waitFor(`the status has ${count} losses`, async () => (await lossesOf(program)).length === count);

async function clearBacklogs(topic: string, names = [CHECK, 'isthmus.b']): Promise<void> {
  for (const name of names) await rest(stage.a.broker, 'POST', `scalable/${topic}/subscriptions/${name}/skip-all`);
}

/** Undefined while the segment is not loaded. */
async function storedBytes(topic: string, side = stage.a): Promise<number | undefined> {
  const stats = await rest(side.broker, 'GET', `scalable/${topic}/segments/0/stats`).catch(() => ({}));
  return (stats as { storageSize?: number }).storageSize;
}

it.for([
  ['a backlog that is cleared after a kill of isthmus is reported', false, 100],
  ['a cleared backlog of batches is reported', true, 100],
  ['a ledger that the broker deletes after a kill of isthmus draws no report', true, 0],
] as const)('%s', LONG, async ([, batching, cleared]) => {
  const { namespace, topic } = await newTopic('cleared');
  const { broker } = stage.a;
  const first = await stage.replicate(topic, FORTH);
  const producer = await stage.a.java.producer(`topic://${topic}`, { batching });
  for (let i = 0; i < 3; i++) await producer.send(messages(10));
  await expectCopies(topic, 30);
  await settle(stage, topic, first);
  // After a kill, only the sequence ids show the loss.
  await first.kill();

  await producer.send(messages(cleared));
  await clearBacklogs(topic, cleared > 0 ? [CHECK, 'isthmus.b'] : [CHECK]);
  await rest(broker, 'PUT', `namespaces/${namespace}/unload`);
  await waitFor('the ledger is deleted', async () => (await storedBytes(topic)) === 0);
  await producer.send(messages(10));
  await producer.close();

  const program = await stage.replicate(topic, FORTH);
  await expectCopies(topic, 40);
  await settle(stage, topic, program);
  await untilLosses(program, cleared > 0 ? 1 : 0);
  const report = { code: 'messagesMaybeLost', cause: expect.stringContaining('cleared') };
  expect(await lossesOf(program)).toMatchObject(cleared > 0 ? [report] : []);
});

/** Replicates ten messages, and stops isthmus. */
async function stoppedTopic(name: string) {
  const { namespace, topic } = await newTopic(name);
  const first = await stage.replicate(topic, FORTH);
  await send(topic, 10);
  await expectCopies(topic, 10);
  await settle(stage, topic, first);
  await first.stop();
  expect(await backlogOf(topic)).toBe(1);
  return { topic, unload: () => rest(stage.a.broker, 'PUT', `namespaces/${namespace}/unload`) };
}

const backlogOf = async (topic: string) => (await backlogsOf(stage.a, topic, 'isthmus.b')).get(0);
const untilDeleted = (topic: string) => waitFor('the ledger is deleted', async () => (await storedBytes(topic)) === 0);

it('a backlog that is cleared after a stop is reported, although a new producer goes on', LONG, async () => {
  const { topic, unload } = await stoppedTopic('left');
  await send(topic, 100);
  await clearBacklogs(topic);
  await unload();
  await untilDeleted(topic);
  await send(topic, 10);

  const program = await stage.replicate(topic, FORTH);
  await expectCopies(topic, 20);
  await untilLosses(program, 1);
  const cause = expect.stringContaining('cleared or skipped while isthmus was stopped');
  expect(await lossesOf(program)).toMatchObject([{ code: 'messagesMaybeLost', cause }]);
});

it('the entry that a stop leaves draws no report after a kill of the broker and unloads', LONG, async () => {
  const { topic, unload } = await stoppedTopic('idle');
  await brokers.all[0]?.kill();
  await brokers.all[0]?.restart();
  await waitFor('the entry is still left', async () => (await backlogOf(topic).catch(() => undefined)) === 1);
  await clearBacklogs(topic, [CHECK]);
  await unload();

  const second = await stage.replicate(topic, FORTH);
  await settle(stage, topic, second);
  await untilDeleted(topic);
  await second.stop();
  await unload();
  await send(topic, 10);

  const third = await stage.replicate(topic, FORTH);
  await expectCopies(topic, 20);
  await settle(stage, topic, third);
  expect((await third.status()).problems).toEqual([]);
});

it('the last release takes over a left entry, and its deletion of the ledger draws no report', LONG, async () => {
  const { topic, unload } = await stoppedTopic('rollback');
  await clearBacklogs(topic, [CHECK]);
  const old = await stage.replicate(topic, FORTH, 'old', await installRelease(LAST_RELEASE));
  await waitFor('the entry is acknowledged', async () => (await backlogOf(topic)) === 0);
  await unload();
  await untilDeleted(topic);
  expect(await lossesOf(old)).toEqual([]);
  await old.stop();
  await unload();
  await send(topic, 10);

  const program = await stage.replicate(topic, FORTH);
  await expectCopies(topic, 20);
  await settle(stage, topic, program);
  expect((await program.status()).problems).toEqual([]);
});

it('a segment that is split after a stop is acknowledged after the next start, without a report', LONG, async () => {
  const { topic } = await stoppedTopic('split');
  await clearBacklogs(topic, [CHECK]);
  await rest(stage.a.broker, 'POST', `scalable/${topic}/split/0`);
  await send(topic, 10);

  const program = await stage.replicate(topic, FORTH);
  await expectCopies(topic, 20);
  await settle(stage, topic, program);
  expect(await lossesOf(program)).toEqual([]);
});

it.for([
  ['the backlog of one ledger arrives', false, 160],
  ['the loss of an earlier ledger is reported', true, 60],
] as const)('if new producers go on after a cleared backlog, %s', LONG, async ([, hasTwoLedgers, copies]) => {
  const { namespace, topic } = await newTopic('skipped');
  const first = await stage.replicate(topic, FORTH);
  await send(topic, 10);
  await expectCopies(topic, 10);
  await settle(stage, topic, first);
  await first.stop();

  await send(topic, 100);
  const firstBytes = (await storedBytes(topic)) ?? 0;
  if (hasTwoLedgers) await rest(stage.a.broker, 'PUT', `namespaces/${namespace}/unload`);
  await send(topic, 40);
  await clearBacklogs(topic);
  await send(topic, 10);
  if (hasTwoLedgers)
    await waitFor('the first ledger is deleted', async () => ((await storedBytes(topic)) ?? firstBytes) < firstBytes);

  const program = await stage.replicate(topic, FORTH);
  await expectCopies(topic, copies);
  await settle(stage, topic, program);
  await untilLosses(program, hasTwoLedgers ? 1 : 0);
  const report = { code: 'messagesMaybeLost', cause: expect.stringContaining('an operator has moved') };
  expect(await lossesOf(program)).toMatchObject(hasTwoLedgers ? [report] : []);
});

it(
  'possible duplicates are reported if a time to live has deleted the ledger of the pin after a crash',
  LONG,
  async () => {
    const { namespace, topic } = await newTopic('expired');
    const { broker } = stage.b;
    const first = await stage.replicate(topic, FORTH);
    await send(topic, 10);
    await expectCopies(topic, 10);
    await settle(stage, topic, first);
    await first.kill();

    await send(topic, 30);
    const expiredAtMs = Date.now() + 6_000;
    await rest(broker, 'POST', `namespaces/${namespace}/messageTTL`, 5);
    await rest(broker, 'PUT', `namespaces/${namespace}/unload`);
    await waitFor('the ledger is deleted', async () => (await storedBytes(topic, stage.b)) === 0);
    await waitFor('the backlog is older than the time to live', async () => Date.now() > expiredAtMs);

    const program = await stage.replicate(topic, FORTH);
    const report = { code: 'messagesMaybeRepeated', cause: expect.stringContaining('a time to live of 5 s') };
    await expect
      .poll(async () => (await program.status()).problems, { timeout: 60_000 })
      .toContainEqual(expect.objectContaining(report));
  },
);

async function createAgain({ admin, broker }: Side, topic: string): Promise<void> {
  await rest(broker, 'DELETE', `scalable/${topic}?force=true`);
  expectOk(await admin.createScalable(topic, 1));
  await subscribeCheck(broker, topic);
}

it('a destination that is created again alone is a problem until one of the advised steps', LONG, async () => {
  const { topic } = await newTopic('replaced');
  const program = await stage.replicate(topic, FORTH);
  const loseCopies = async () => {
    await settle(stage, topic, program);
    await createAgain(stage.b, topic);
    await untilLosses(program, 1);
    await send(topic, 10);
    await expectCopies(topic, 10);
    const [problem] = await lossesOf(program);
    expect(problem).toMatchObject({ code: 'messagesLost', cause: expect.stringContaining('created again on b') });
    return problem;
  };
  await send(topic, 100);
  await expectCopies(topic, 100);

  const refill = (await loseCopies())?.command ?? [];
  expect(await program.call(...refill, '--yes')).toMatchObject({ code: 0 });
  await expectCopies(topic, 110);
  await untilLosses(program, 0);

  await loseCopies();
  expect(await program.call('accept-loss', topic)).toMatchObject({ code: 0 });
  await untilLosses(program, 0);
  await expectCopies(topic, 10);

  await loseCopies();
  await createAgain(stage.a, topic);
  await untilLosses(program, 0);
  await send(topic, 5);
  await expectCopies(topic, 15);
});
