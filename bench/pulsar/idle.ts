/**
 * Measures what topics without traffic cost: starts the program on a number of topics (the first argument, 1,000 by default)
 * that exist on two real clusters. Prints how long it takes until all are replicated in both directions, and then the CPU time
 * and memory of the program while nothing happens. The second argument is a folder for a CPU profile.
 *
 * `--compare FILE` measures only the start, also with another build of `dist/cli/index.js`. `--rounds` sets the starts of each.
 */

import { EventEmitter, once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { writeEntry } from 'isthmus';
import { createPulsarClient, PulsarAdmin } from 'isthmus/adapters/pulsar';
import { type Broker, startBrokers } from '../../scripts/real-brokers/brokers.js';
import { expectOk } from '../../scripts/real-brokers/rest.js';
import { median } from '../harness.js';
import { cpuSeconds } from './cpu.js';
import {
  MEASURED_MS,
  NAMESPACE,
  residentMb,
  SETTLE_MS,
  startSleeping,
  topicCount,
  untilAllSleep,
  usage,
} from './idle-cost.js';
import { Network } from './network.js';
import { builds, count } from './options.js';
import { rest } from './rest.js';

/** Number of topics that are created at the same time. */
const CREATORS = 8;
const ARRIVAL_LIMIT_MS = 300_000;
const LATENCY_MESSAGES = 1_000;
const WOKEN_TOPICS = 9;

const { values, positionals } = parseArgs({
  options: { compare: { type: 'string', multiple: true, default: [] }, rounds: { type: 'string', default: '2' } },
  allowPositionals: true,
});
const [size = '1000', profileFolder] = positionals;
const topics = topicCount(size);
const percent = (share: number) => `${share.toFixed(1)} %`;

if (values.compare.length > 0) await compareStarts(builds(values.compare), count('rounds', values.rounds));
else await onNewBrokers(measureRest);

async function onNewBrokers<T>(measure: (a: Broker, b: Broker) => Promise<T>): Promise<T> {
  const brokers = await startBrokers(2, { optimised: true, settings: { scalableTopicAutoScaleEnabled: false } });
  try {
    const [a, b] = brokers.all as [Broker, Broker];
    console.log(`creating ${topics} topics on both clusters ...`);
    await Promise.all([a, b].map(createTopics));
    return await measure(a, b);
  } finally {
    await brokers.stop();
  }
}

/** Each start gets new brokers, because its subscriptions, cursors and compiled code remain. The order changes each round. */
async function compareStarts(others: readonly string[], rounds: number): Promise<void> {
  const all = [undefined, ...others].map((program) => ({
    program,
    name: program ?? 'this build',
    seconds: [] as number[],
  }));
  for (let round = 0; round < rounds; round++) {
    for (const { program, name, seconds } of round % 2 === 0 ? all : [...all].reverse()) {
      const cpu = await onNewBrokers(async (a, b) => {
        const before = await Promise.all([a.pid, b.pid].map(cpuSeconds));
        const programs = startSleeping(1, { clusters: [a, b], namespace: NAMESPACE, profileFolder, program });
        try {
          seconds.push(await untilAllSleep(programs, topics));
          const after = await Promise.all([a.pid, b.pid, programs[0]?.pid].map(cpuSeconds));
          return after.map((total = Number.NaN, i) => (total - (before[i] ?? 0)).toFixed(0));
        } finally {
          await programs[0]?.stop();
        }
      });
      console.log(
        `  ${name}: all have run after ${seconds.at(-1)?.toFixed(1)} s; CPU seconds of both brokers and isthmus: ${cpu.join(', ')}`,
      );
    }
  }
  const [own = Number.NaN, ...theirs] = all.map(({ seconds }) => median(seconds));
  for (const [i, seconds] of theirs.entries()) {
    const ratio = (own / seconds).toFixed(2);
    console.log(`median ${own.toFixed(1)} s, against ${seconds.toFixed(1)} s of ${others[i]}: ${ratio} times as long`);
  }
}

async function measureRest(a: Broker, b: Broker): Promise<void> {
  const network = new Network();
  try {
    const before = (await usage([a.pid, b.pid], MEASURED_MS / 3)).map(percent);
    const routes: Record<number, number> = {};
    for (const port of [b.serviceUrl, b.adminUrl].map((url) => Number(new URL(url).port)))
      routes[port] = await network.relayTo(port);
    const programs = startSleeping(1, { clusters: [a, b], namespace: NAMESPACE, profileFolder, routes });
    const pid = programs[0]?.pid;
    try {
      console.log(
        `${topics} topics in both directions have run after ${(await untilAllSleep(programs, topics)).toFixed(1)} s`,
      );
      await sleep(SETTLE_MS);
      const during = (await usage([pid, a.pid, b.pid], MEASURED_MS)).map(percent);
      console.log(`  CPU time at rest: ${during[0]} of one core; memory: ${residentMb(pid).toFixed(0)} MB`);
      console.log(
        `  CPU time of the brokers: ${during[1]} and ${during[2]}, without isthmus ${before[0]} and ${before[1]}`,
      );
      const waits = await addedLatencies(a, b, 0, LATENCY_MESSAGES);
      const [middle, tail] = [0.5, 0.99].map((share) => waits[Math.floor(waits.length * share)]?.toFixed(1));
      console.log(`  added latency of one topic: ${middle} ms, and ${tail} ms at the 99th percentile`);
      await network.setRoundTrip(80);
      const firsts: number[] = [];
      for (let i = 1; i < Math.min(topics, 1 + WOKEN_TOPICS); i++) firsts.push(...(await addedLatencies(a, b, i, 1)));
      console.log(
        `  first message of a sleeping topic at 80 ms: ${median(firsts).toFixed(0)} ms, at most ${Math.max(...firsts).toFixed(0)} ms`,
      );
    } finally {
      await Promise.all(programs.map((program) => program.stop()));
    }
  } finally {
    await network.stop();
  }
}

async function createTopics(broker: Broker): Promise<void> {
  await rest(broker, 'PUT', `namespaces/${NAMESPACE}`);
  const admin = new PulsarAdmin({ urls: [broker.adminUrl] });
  let next = 0;
  const create = async () => {
    while (next < topics) expectOk(await admin.createScalable(`${NAMESPACE}/topic${next++}`, 1));
  };
  await Promise.all(Array.from({ length: CREATORS }, create));
}

/** Measures each message's delay between delivery on the source and on the destination. Returns sorted milliseconds. */
async function addedLatencies(
  source: Broker,
  destination: Broker,
  index: number,
  messages: number,
): Promise<readonly number[]> {
  const topic = `segment://${NAMESPACE}/topic${index}/0000-ffff-0`;
  const clients = [source, destination].map(({ serviceUrl }) => createPulsarClient({ serviceUrls: [serviceUrl] }));
  const arrivals = new EventEmitter();
  const ignore = () => undefined;
  for (const [i, client] of clients.entries()) {
    const events = { onEntry: () => arrivals.emit(`${i}`, performance.now()), onClosed: ignore };
    const result = await client.subscribe({ topic, subscription: 'latency', durable: true }, events);
    if (result.type !== 'subscribed') throw new Error(`no consumer on ${topic}: ${result.type}`);
    result.consumer.flow(messages);
  }
  const opened = await clients[0]?.openProducer(
    { topic },
    { onReceipt: ignore, onSendError: ignore, onClosed: ignore },
  );
  if (opened?.type !== 'opened') throw new Error(`no producer on ${topic}: ${opened?.type}`);
  const entry = writeEntry([{ payload: new Uint8Array(1024) }], { producerName: 'bench', publishTimeMs: Date.now() });
  const waits: number[] = [];
  for (let i = 0; i < messages; i++) {
    opened.producer.send(BigInt(i), 1, entry);
    const signal = AbortSignal.timeout(ARRIVAL_LIMIT_MS);
    const [[here], [there]] = await Promise.all([once(arrivals, '0', { signal }), once(arrivals, '1', { signal })]);
    waits.push(there - here);
    await sleep(10);
  }
  await Promise.all(clients.map((client) => client.close()));
  return waits.sort((one, other) => one - other);
}
