/**
 * Measures how positions follow on classic topics that Pulsar replicates, from 4.0.8 to 5.0.1. The program reaches the standby over
 * 80 ms. The first argument is the number of topics, 100 by default, and the second a folder for a CPU profile.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { writeEntry } from 'isthmus';
import { type Consumer, createPulsarClient, type EntryPosition } from 'isthmus/adapters/pulsar';
import type { Broker } from '../../scripts/real-brokers/brokers.js';
import { replicatedNamespace, startReplicating } from '../../scripts/real-brokers/replicating.js';
import { rest } from '../../scripts/real-brokers/rest.js';
import { ConcurrencyLimit } from '../../src/platform/index.js';
import { parseCursors } from '../../src/pulsar/adapter/subscriptions/cursors.js';
import { countEntries, openRuns } from '../../src/supervisor/core/subscriptions/index.js';
import { median } from '../harness.js';
import { cpuSeconds, peakMemory } from './cpu.js';
import { Network } from './network.js';
import { count } from './options.js';
import { ReplicatorProcess } from './replicator-process.js';

const PARTITIONS = 4;
const SUBSCRIPTIONS = ['billing', 'shipping', 'audit'];
/** Each partition gets one batch in each period. They take turns within it. */
const BATCH = { messages: 10, bytes: 100, everyMs: 3_000, turns: 30 };
const TIMES = { warmMs: 30_000, measuredMs: 30_000, sampleMs: 150, limitMs: 240_000 };
const BACKLOGS = [2_000, 50_000];
const ACKNOWLEDGED = 1_000;

const [given = '100', profileFolder] = process.argv.slice(2);
const topics = count('topics', given);
const ignore = () => undefined;

const brokers = await startReplicating();
const [east, west] = brokers.all as [Broker, Broker];
/** isthmus does not count a consumer with its own client version as an application. */
const client = createPulsarClient({ serviceUrls: [east.serviceUrl], clientVersion: 'application' });
const network = new Network();
/** The bytes of all entries that were published. Pulsar's replicator sends each of them once. */
let publishedBytes = 0;
const routes: Record<number, number> = {};
try {
  for (const port of [west.serviceUrl, west.adminUrl].map((url) => Number(new URL(url).port)))
    routes[port] = await network.relayTo(port);
  await network.setRoundTrip(80);
  await measureTopics();
  if (profileFolder === undefined) for (const entries of BACKLOGS) await measureBacklog(entries);
} finally {
  await client.close();
  await network.stop();
  await brokers.stop();
}

/** Counts the bytes to and from the standby, from the start of the program until the acknowledgements have followed. */
async function measureBacklog(entries: number): Promise<void> {
  const namespace = `geo/backlog${entries}`;
  const topic = `${namespace}/orders`;
  await replicatedNamespace(brokers.all, namespace, { retains: true });
  for (const broker of [west, east]) await rest(broker, 'PUT', `persistent/${topic}`);
  const positions: EntryPosition[] = [];
  const consumer = await consume(topic, 'billing', (position) => positions.push(position));
  const send = await produce(topic, 1);
  for (let i = 0; i < entries; i++) if (send() % 1_000 === 0) await sleep(50);
  await until('the backlog is replicated', async () => (await standbyOf(topic)).entries === entries);
  const before = await network.carriedBytes();
  await withProgram(namespace, async (program) => {
    await untilFollowed(program, 1);
    consumer.flow(ACKNOWLEDGED);
    await until('the consumer has its messages', async () => positions.length >= ACKNOWLEDGED);
    consumer.ack('individual', positions.slice(1, ACKNOWLEDGED));
    await until('they have followed', async () => (await standbyOf(topic)).acknowledged('billing') >= ACKNOWLEDGED - 1);
    const kb = ((await network.carriedBytes()) - before) / 1_000;
    console.log(`${ACKNOWLEDGED} messages of a backlog of ${entries}: ${kb.toFixed(0)} KB cross the link`);
  });
  await consumer.close();
}

async function measureTopics(): Promise<void> {
  const namespace = 'geo/many';
  await replicatedNamespace(brokers.all, namespace, { retains: true });
  const turns = new ConcurrencyLimit(8);
  const open = async (index: number) => {
    const topic = `${namespace}/topic${index}`;
    await rest(east, 'PUT', `persistent/${topic}/partitions`, PARTITIONS);
    return Promise.all(Array.from({ length: PARTITIONS }, (_, i) => openPartition(`${topic}-partition-${i}`)));
  };
  const partitions = (await Promise.all(Array.from({ length: topics }, (_, i) => turns.run(() => open(i))))).flat();
  let turn = 0;
  const timer = setInterval(() => {
    turn++;
    for (const [index, { send }] of partitions.entries()) if ((index + turn) % BATCH.turns === 0) send();
  }, BATCH.everyMs / BATCH.turns);
  await sleep(TIMES.warmMs);
  const alone = await measureCosts(undefined);
  await withProgram(namespace, async (program) => {
    const startMs = performance.now();
    await untilFollowed(program, topics * SUBSCRIPTIONS.length);
    console.log(
      `${topics} topics: all subscriptions follow ${((performance.now() - startMs) / 1_000).toFixed(0)} s after the start`,
    );
    await sleep(TIMES.warmMs);
    const costs = await measureCosts(program.pid);
    console.log(`  bytes that isthmus adds on the link, divided by those of Pulsar alone: ${costs.link.toFixed(2)}`);
    console.log(
      `  CPU time of both brokers, divided by that with Pulsar alone: ${(costs.brokers / alone.brokers).toFixed(2)}`,
    );
    console.log(`  CPU time of isthmus: ${(100 * costs.program).toFixed(0)} % of one core`);
    const [lags, held]: [number[], boolean[]] = [[], []];
    const beganMs = performance.now();
    for (let i = 0; performance.now() - beganMs < TIMES.measuredMs; i++, await sleep(TIMES.sampleMs)) {
      const { topic, acknowledgedAtMs } = partitions[(i * 37) % partitions.length] as (typeof partitions)[number];
      const [standby, statistics] = await Promise.all([
        standbyOf(topic),
        rest(west, 'GET', `persistent/${topic}/stats`),
      ]);
      const { subscriptions } = statistics as { subscriptions: Record<string, { consumers: unknown[] }> };
      const nowMs = performance.now();
      for (const [name, times] of acknowledgedAtMs) {
        lags.push((nowMs - (times[standby.acknowledged(name)] ?? nowMs)) / 1_000);
        held.push(subscriptions[name]?.consumers.length !== 0);
      }
    }
    console.log(`  age of the oldest acknowledgement that the standby lacks, in ${lags.length} samples:`);
    const most = lags.toSorted((a, b) => a - b)[Math.floor(0.99 * lags.length)] ?? Number.NaN;
    const [middle, longest] = [median(lags).toFixed(1), Math.max(...lags).toFixed(1)];
    console.log(`    median ${middle} s, 99 % within ${most.toFixed(1)} s, at most ${longest} s`);
    console.log(
      `  the subscription is locked in ${((100 * held.filter(Boolean).length) / held.length).toFixed(1)} % of them`,
    );
    console.log(`  peak memory ${(await peakMemory(program.pid))?.toFixed(0)} MB`);
  }).finally(() => clearInterval(timer));
}

/** CPU times are shares of one core. The benchmark asks the brokers nothing meanwhile, because that would count too. */
async function measureCosts(programPid: number | undefined): Promise<Record<'link' | 'brokers' | 'program', number>> {
  const cpu = async (pid: number | undefined) => (await cpuSeconds(pid)) ?? Number.NaN;
  const read = async () => ({
    seconds: performance.now() / 1_000,
    published: publishedBytes,
    carried: await network.carriedBytes(),
    brokers: (await cpu(east.pid)) + (await cpu(west.pid)),
    program: await cpu(programPid),
  });
  const before = await read();
  await sleep(TIMES.measuredMs);
  const after = await read();
  const grown = (name: keyof typeof before) => after[name] - before[name];
  return {
    link: grown('carried') / grown('published'),
    brokers: grown('brokers') / grown('seconds'),
    program: grown('program') / grown('seconds'),
  };
}

/** Each subscription acknowledges each batch at once. `billing` leaves its first one open. */
async function openPartition(topic: string) {
  const acknowledgedAtMs = new Map(SUBSCRIPTIONS.map((name) => [name, [] as number[]]));
  for (const [name, times] of acknowledgedAtMs) {
    let received = 0;
    const consumer: Consumer = await consume(topic, name, (position) => {
      if (++received % 10 === 0) consumer.flow(10 * BATCH.messages);
      if (received === 1 && name === 'billing') return;
      consumer.ack('individual', [position]);
      times.push(performance.now());
    });
    consumer.flow(20 * BATCH.messages);
  }
  return { topic, acknowledgedAtMs, send: await produce(topic, BATCH.messages) };
}

async function consume(topic: string, subscription: string, take: (position: EntryPosition) => void) {
  const result = await client.subscribe(
    { topic: `persistent://${topic}`, subscription, durable: true },
    { onEntry: ({ ledgerId, entryId }) => take({ ledgerId, entryId }), onClosed: ignore },
  );
  if (result.type !== 'subscribed') throw new Error(`no consumer on ${topic}: ${JSON.stringify(result)}`);
  return result.consumer;
}

/** Returns a function that sends one entry, and returns the number of sent ones. */
async function produce(topic: string, messages: number): Promise<() => number> {
  const events = { onReceipt: ignore, onSendError: ignore, onClosed: ignore };
  const result = await client.openProducer({ topic: `persistent://${topic}` }, events);
  if (result.type !== 'opened') throw new Error(`no producer on ${topic}: ${JSON.stringify(result)}`);
  const batch = Array.from({ length: messages }, () => ({ payload: new Uint8Array(BATCH.bytes) }));
  let sent = 0;
  return () => {
    const entry = writeEntry(batch, { producerName: 'app', publishTimeMs: Date.now() });
    publishedBytes += entry.head.length + entry.payload.length;
    result.producer.send(BigInt(sent), messages, entry);
    return ++sent;
  };
}

/** The numbers of entries that a partition of the standby stores, and that a subscription has acknowledged there. */
async function standbyOf(topic: string) {
  const { ledgers, acknowledged } = parseCursors(await rest(west, 'GET', `persistent/${topic}/internalStats`));
  const entries = countEntries(openRuns([], ledgers));
  return {
    entries,
    acknowledged: (name: string) => entries - countEntries(openRuns(acknowledged.get(name) ?? [], ledgers)),
  };
}

async function withProgram(namespace: string, work: (program: ReplicatorProcess) => Promise<void>): Promise<void> {
  const settings = { topics: undefined, classicTopics: { [`${namespace}/*`]: { subscriptions: SUBSCRIPTIONS } } };
  const program = new ReplicatorProcess({ clusters: brokers.all, namespace, routes, settings, profileFolder });
  await work(program)
    .catch((error: unknown) => Promise.reject(new Error(program.log, { cause: error })))
    .finally(() => program.stop());
}

function untilFollowed(program: ReplicatorProcess, subscriptions: number): Promise<void> {
  let failures: unknown[] = [];
  const allFollow = async () => {
    await sleep(1_000);
    const { topics: lines = [] } = (await program.status().catch(ignore)) ?? {};
    const all = lines.flatMap((line) => line.subscriptions);
    failures = [...new Set(all.flatMap(({ failure }) => failure ?? []))];
    return failures.length === 0 && all.filter(({ repeats }) => repeats !== undefined).length === subscriptions;
  };
  return until('the subscriptions follow', allFollow).catch((cause: unknown) =>
    Promise.reject(new Error(`the status shows these failures: ${failures.join('; ')}`, { cause })),
  );
}

async function until(what: string, holds: () => Promise<boolean>): Promise<void> {
  for (const endMs = performance.now() + TIMES.limitMs; !(await holds()); await sleep(100))
    if (performance.now() > endMs) throw new Error(`expected that ${what}`);
}
