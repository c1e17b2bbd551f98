/** Clients that keep running while their topics move from Pulsar 4.0 to 5.0. It needs Go, beside Java and Python. */
import { execFile, spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { beforeAll, expect, it, onTestFinished } from 'vitest';
import type { Cluster } from '../../../../scripts/real-brokers/brokers.js';
import { installedIn, ReplicatorProcess } from '../../../../scripts/real-brokers/replicator.js';
import { rest } from '../../../../scripts/real-brokers/rest.js';
import { programOf } from '../../../../scripts/releases.js';
import { startHaproxy } from '../../../support/haproxy.js';
import { type Application, ensureNamespace } from '../judge/index.js';
import { expectCall, settingsOf, startMoves, untilFenced, useJudge } from '../move-stage.js';
import { openAddress } from '../running/address.js';
import { buildGoApplication, LANGUAGES, RunningApplication } from '../running/index.js';

const { judge, way } = useJudge();
const LONG = { timeout: 150_000, interval: 500 };
const EXACT = { unconfirmed: 0, missing: 0, outOfOrder: 0, failures: [] };
/** The sends and acknowledgements of one topic that can be under way. Each consumer has got several times as many before. */
const UNDER_WAY = 10;

beforeAll(buildGoApplication, 900_000);

/**
 * Creates topics, of which every third has two partitions, and starts their moves. `ahead` gets the higher ledger ids. With
 * `oldProgram`, that release begins the moves, because it could not read the records of this one.
 */
async function open(count: number, ahead: Cluster, move: object = {}, oldProgram?: string) {
  const namespace = `public/running-${randomUUID().slice(0, 8)}`;
  const source = judge.application('java', { cluster: way.from, namespace });
  const destination = judge.application('java', { cluster: way.to, namespace });
  for (const { place } of [source, destination]) await ensureNamespace(place);
  const topics = Array.from({ length: count }, (_, i) => `${namespace}/t${i}`);
  for (const [i, topic] of topics.entries())
    await (i % 3 === 1
      ? rest(way.from, 'PUT', `persistent/${topic}/partitions`, 2)
      : rest(way.from, 'PUT', `persistent/${topic}`));
  // Other tests take ledger ids too, so the topics that need the lower ones get theirs first.
  if (ahead === way.to) await raiseLedgerIds(ahead);
  const untilCopying = (program: ReplicatorProcess) =>
    program.until(
      'all moves run',
      (now) => now.topics.filter((one) => one.move?.stage === 'copying').length === count,
      LONG.timeout,
    );
  if (oldProgram !== undefined) {
    const old = await ReplicatorProcess.start({
      ...settingsOf(source, destination, { '*': move }),
      program: oldProgram,
    });
    await untilCopying(old).finally(() => old.stop());
  }
  const isthmus = await startMoves(source, destination, { '*': move });
  await untilCopying(isthmus);
  if (ahead === way.from) {
    await raiseLedgerIds(ahead);
    await Promise.all(topics.map((topic) => rest(ahead, 'PUT', `persistent/${topic}/unload`)));
  }
  const address = await openAddress(way.from, way.to);
  const configure = (changed: object) => isthmus.configure(settingsOf(source, destination, { '*': changed }).more);
  return {
    source,
    destination,
    topics,
    isthmus,
    address,
    configure,
    command: ['cutover', `${namespace}/*`, '--switch-address', address.program],
  };
}

/** Two new clusters give out the same ledger ids. Each load of a topic takes one. */
async function raiseLedgerIds(ahead: Cluster): Promise<void> {
  const take = async (cluster: Cluster) => {
    const path = `persistent/public/default/ledger-${randomUUID()}`;
    await rest(cluster, 'PUT', path);
    const { ledgers } = (await rest(cluster, 'GET', `${path}/internalStats`)) as { ledgers: { ledgerId: number }[] };
    await rest(cluster, 'DELETE', path);
    return ledgers[0]?.ledgerId ?? 0;
  };
  const wanted = (await take(ahead === way.from ? way.to : way.from)) + 200;
  await Promise.all(
    Array.from({ length: 8 }, async () => {
      while ((await take(ahead)) < wanted);
    }),
  );
}

async function untilReceived(application: RunningApplication, more: number): Promise<void> {
  const wanted = application.progress + more;
  await expect.poll(() => application.progress >= wanted || application.failures.length > 0, LONG).toBe(true);
  expect(application.failures).toEqual([]);
}

async function expectExact(application: RunningApplication, name: string, disconnections = 1): Promise<void> {
  await untilReceived(application, 20);
  application.stopSending();
  await expect.poll(() => application.verdict(), LONG).toMatchObject(EXACT);
  console.log(name, JSON.stringify(application.verdict()));
  expect(application.verdict().mostRepeated).toBeLessThanOrEqual(UNDER_WAY * disconnections);
}

it('running clients survive an address that stays open, and a program that fails to open it', async () => {
  const { topics, isthmus, address, command } = await open(2, way.to);
  const application = await RunningApplication.start('java', address.url, topics, ['Cumulative', 'Shared']);
  await untilReceived(application, 40);
  address.faults = { closed: 'nothing' };
  await expectCall(isthmus, command, 1, /clients still reach the source: .*Pulsar-Java.* can continue on the source/);
  await untilReceived(application, 5);

  address.faults = { destination: 'fail' };
  await expectCall(isthmus, command, 1, 'destination has ended with exit code 1. The topics are cut over');
  await isthmus.until('the phase is shown', (now) =>
    now.topics.every(({ move }) => move?.group?.phase === 'committing'),
  );
  await expectCall(isthmus, ['cutover', ...topics], 1, 'add --keep-clients or --switch-address');
  await expectCall(isthmus, ['cutover', `${topics[0]}`, '--undo'], 1, `has not ended, and also has ${topics[1]}`);

  address.faults = {};
  await expectCall(isthmus, command, 0, '2 topics: 2 done');
  expect(address.calls.map(({ to }) => to)).toEqual(['closed', 'source', 'closed', 'destination', 'destination']);
  await expectExact(application, 'after two failures', 2);
  await expectCall(isthmus, [...command, '--undo', '--force'], 1, 'Stop them before the undo');
});

it('an operator at a terminal switches the address by hand, after declining once and forgetting it once', async () => {
  const { topics, isthmus, address } = await open(2, way.to);
  const application = await RunningApplication.start('python', address.url, topics, ['Shared', 'Failover']);
  const switchTo = (to: string) => promisify(execFile)(address.program, [to]);
  const answering = async (answer: string, before?: () => Promise<unknown>) => {
    await untilReceived(application, 20);
    const program = join(installedIn(), 'node_modules/isthmus/dist/cli/index.js');
    const words = [process.execPath, program, 'cutover', '--all', '--keep-clients', '--config', isthmus.file];
    const inTerminal = 'import os, pty, sys; sys.exit(os.waitstatus_to_exitcode(pty.spawn(sys.argv[1:])))';
    const child = spawn('python3', ['-c', inTerminal, ...words]);
    onTestFinished(() => void child.kill());
    let output = '';
    child.stdout.on('data', (text) => (output += text));
    await expect.poll(() => output, LONG).toContain('Is that done? [y/N]');
    await before?.();
    const ended = once(child, 'close');
    child.stdin.write(`${answer}\n`);
    await expect.poll(() => output, LONG).toMatch(/lead to the (source|destination) now/);
    if (output.includes('lead to the destination now')) await switchTo('destination');
    const [code] = await ended;
    expect(output.split('[y/N]')).toHaveLength(2);
    return [code, output];
  };
  expect(await answering('n')).toEqual([1, expect.stringContaining('was not confirmed')]);
  expect(await answering('y')).toEqual([1, expect.stringContaining('clients still reach the source')]);
  expect(await answering('y', () => switchTo('closed'))).toEqual([
    0,
    expect.stringContaining('6 of 6 clients have arrived on the destination'),
  ]);
  await expectExact(application, 'by hand', 2);
});

it('clients behind HAProxy return to the source if the move stalls, and later need nothing of isthmus on the destination', async () => {
  const { topics, isthmus, destination } = await open(3, way.to);
  const portOf = ({ serviceUrl }: Cluster) => Number(new URL(serviceUrl).port);
  const { port, program } = await startHaproxy(portOf(way.from), portOf(way.to));
  const url = `pulsar://127.0.0.1:${port}`;
  const applications = await Promise.all(
    LANGUAGES.map((language, i) => RunningApplication.start(language, url, topics.slice(i, i + 1), ['Shared'])),
  );
  await Promise.all(applications.map((one) => untilReceived(one, 20)));
  const command = ['cutover', '--all', '--switch-address', program];
  const freeze = (text: unknown) =>
    String(text).includes('closing the address') && process.kill(Number(isthmus.pid), 'SIGSTOP');
  const stalled = await isthmus
    .callWatching(freeze, ...command)
    .finally(() => process.kill(Number(isthmus.pid), 'SIGCONT'));
  expect(stalled).toMatchObject({
    code: 1,
    output: expect.stringContaining('6 of 6 clients have arrived on the source'),
  });
  await Promise.all(applications.map((one) => untilReceived(one, 20)));

  await expectCall(isthmus, command, 0, '6 of 6 clients have arrived on the destination');
  const { subscriptions } = (await destination.admin('GET', 't0', 'stats')) as { subscriptions: object };
  expect(Object.keys(subscriptions)).toEqual(['Shared']);
  await Promise.all(applications.map((one, i) => expectExact(one, `${LANGUAGES[i]} behind HAProxy`, 2)));
}, 400_000);

it('an unload does not make a cut-over believe that the consumers have stopped', async () => {
  const { topics, isthmus } = await open(1, way.to);
  const application = await RunningApplication.start('java', way.from.serviceUrl, topics, ['Shared']);
  await untilReceived(application, 20);
  let progress = '';
  const call = isthmus.callWatching((text) => (progress += text), 'cutover', '--all');
  await expect.poll(() => progress, LONG).toContain('stop the consumers of');
  for (let i = 0; i < 5; i++) {
    await rest(way.from, 'PUT', `persistent/${topics[0]}/unload`);
    await untilReceived(application, 10);
  }
  expect(progress).not.toContain('moving the subscriptions');
  application.stop();
  expect(await call).toMatchObject({ code: 0 });
});

it('unloads of busy sources without retention leave no doubt that would stop a cut-over', async () => {
  const { topics, isthmus, address, command } = await open(6, way.to);
  const application = await RunningApplication.start('go', address.url, topics, ['Shared']);
  const unloads = 5;
  for (let i = 0; i < unloads; i++) {
    await untilReceived(application, 20);
    await Promise.all(topics.map((topic) => rest(way.from, 'PUT', `persistent/${topic}/unload`)));
  }
  await untilReceived(application, 20);
  await expectCall(isthmus, command, 0, '6 topics: 6 done');
  await expectExact(application, 'after unloads', unloads + 1);
});

it('a cut-over stops at a consumer that may acknowledge cumulatively, because it skips messages with lower ids', async () => {
  const { topics, isthmus, address, command, configure } = await open(1, way.from);
  const cumulative = await RunningApplication.start('java', address.url, topics, ['Cumulative']);
  await untilReceived(cumulative, 10);
  await expectCall(
    isthmus,
    [...command, '--force'],
    1,
    /Failover consumer of Cumulative .*needs a restart[\s\S]*accept: \[messageIds:Cumulative\]/,
  );
  expect(address.calls).toEqual([]);

  configure({ accept: ['messageIds:Cumulative'] });
  expect(await isthmus.call(...command)).toMatchObject({ code: 0 });
  const before = cumulative.progress;
  const delivered = async () => {
    const statistics = await rest(way.to, 'GET', `persistent/${topics[0]}/stats`);
    return (
      (statistics as { subscriptions: { Cumulative: { consumers: { msgOutCounter: number }[] } } }).subscriptions
        .Cumulative.consumers[0]?.msgOutCounter ?? 0
    );
  };
  await expect.poll(async () => (await delivered()) - (cumulative.progress - before), LONG).toBeGreaterThan(60);
});

/** The application is stopped. Each subscription must get all that it lacks from `next`, and a message that is sent there. */
async function expectNoLoss(stopped: RunningApplication, next: Application, subscriptions: readonly string[]) {
  await next.send('t0', [{ value: 'last' }]);
  for (const subscription of subscriptions) {
    const lacking = stopped.lacking(next.nameOf('t0'), subscription).map(String);
    const seen = await next.consume('t0', subscription, { atLeast: lacking.length + 1 });
    expect(seen.map(({ value }) => value)).toEqual(expect.arrayContaining([...lacking, 'last']));
  }
}

async function isMarked({ place }: Application): Promise<boolean> {
  return ((await rest(place.cluster, 'GET', `namespaces/${place.namespace}`)) as { migrated: boolean }).migrated;
}

it.each([
  ['at the fence', 'completes'],
  ['at the fence', 'undoes'],
  ['with the mark', 'completes'],
  ['with the mark', 'undoes'],
] as const)(
  'after a redirection of version 0.3.0 was killed %s, this version %s the cut-over without a loss',
  async (killed, ending) => {
    const program = await programOf('8bb6baa4');
    const { source, destination, topics, isthmus, address } = await open(1, way.to, {}, program);
    const subscriptions = ['Cumulative', 'Shared'];
    const application = await RunningApplication.start('java', way.from.serviceUrl, topics, subscriptions);
    await untilReceived(application, 20);
    await promisify(execFile)(address.program, ['closed']);
    // The source keeps the URL of an earlier redirection.
    await rest(way.from, 'POST', `clusters/${way.from.name}/migrate?migrated=false`, {});
    const command = ['cutover', '--all', '--redirect', address.url];
    const old = spawn(process.execPath, [program, ...command, '--config', isthmus.file]);
    onTestFinished(() => void old.kill('SIGKILL'));
    const ended = once(old, 'close');
    for (const stream of [old.stdout, old.stderr]) stream.on('data', (text) => console.log(`0.3.0: ${text}`));
    if (killed === 'at the fence')
      old.stderr.on('data', (text) => String(text).includes('comparing the last messages') && old.kill('SIGKILL'));
    else {
      await expect.poll(() => source.admin('GET', 't0', 'stats').then(() => 'loaded', String), LONG).toMatch(/migrat/i);
      old.kill('SIGKILL');
    }
    expect([(await ended)[1], await isMarked(source)]).toEqual(['SIGKILL', killed === 'with the mark']);

    const { code, output } = await isthmus.callWatching(
      (text) => String(text).includes('stop the consumers of') && application.stop(),
      ...(ending === 'completes' ? command : ['cutover', '--all', '--undo', '--force']),
    );
    expect([code, await isMarked(source)], output).toEqual([0, false]);
    expect(output).toContain(`Restart all clients on the ${ending === 'completes' ? 'destination' : 'source'}`);
    application.stop();
    if (ending === 'completes') await untilFenced(source, 't0');
    await expectNoLoss(application, ending === 'completes' ? destination : source, subscriptions);
  },
  300_000,
);

it('cuts a retry topic over with its topic, while its clients run', async () => {
  const { topics, isthmus, address } = await open(1, way.to);
  const all = [...topics, `${topics[0]}-Shared-RETRY`, `${topics[0]}-Shared-DLQ`];
  const application = await RunningApplication.start('java', address.url, all, ['Shared']);
  await isthmus.until(
    'all moves run',
    (now) => now.topics.filter((one) => one.move?.stage === 'copying').length === 3,
    LONG.timeout,
  );
  await untilReceived(application, 20);
  await expectCall(isthmus, ['cutover', ...topics, '--switch-address', address.program], 0, '3 topics: 3 done');
  await expectExact(application, 'with retry topics');
});

it('30 topics move while Java, Python and Go clients produce, and consume with all four types of subscription', async () => {
  const { topics, isthmus, address, command } = await open(30, way.from, { accept: ['messageIds'] });
  const applications = await Promise.all(
    LANGUAGES.map((language, i) => RunningApplication.start(language, address.url, topics.slice(10 * i, 10 * i + 10))),
  );
  await Promise.all(applications.map((one) => untilReceived(one, 5 * UNDER_WAY)));
  const plan = await expectCall(isthmus, [...command, '--dry-run', '--verbose'], 0, '30 topics: 30 to do');
  for (const library of ['Java', 'CPP', 'Go'])
    expect(plan).toMatch(
      new RegExp(`the producer at 127.0.0.1 \\(Pulsar.${library}.*\\d\\.\\d.*\\): it follows the address`),
    );
  expect(address.calls).toEqual([]);

  await expectCall(isthmus, command, 0, '30 topics: 30 done');
  const [closed, opened] = address.calls;
  expect(address.calls.map(({ to }) => to)).toEqual(['closed', 'destination']);
  console.log(`the address was closed for ${Number(opened?.atMs) - Number(closed?.atMs)} ms`);
  await Promise.all(applications.map((one, i) => expectExact(one, `${LANGUAGES[i]}`)));
  const output = await expectCall(isthmus, 'cutover --all --terminate', 0, '30 topics: 30 done');
  expect(output).not.toContain('reached the source after it');
}, 600_000);
