/** New topic ids at a destination that has records: which are copied, and which stop as possible mirrors. */
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { freePorts } from '../../../../scripts/free-ports.js';
import { end, type Kafka, startKafka } from '../../../../scripts/kafka/cluster.js';
import type { Running } from '../../../../scripts/kafka/processes.js';
import { type Servers, startServers } from '../../../../scripts/kafka/servers.js';
import { EXACT } from '../../../../scripts/kafka/stage.js';
import type { CopierOptions } from '../copier.js';
import { CopyStage, copierOf, reportsOf } from '../copy-stage.js';

const BEFORE_MARKS = await copierOf('e716e5da');
const BEFORE_THE_OPTION = await copierOf('d57dfed1');
const NO_MIRROR = { newIdIsNewTopic: true };

let servers: Servers;
let east: Kafka;
let west: Kafka;
beforeAll(async () => {
  [servers, west] = await Promise.all([startServers(), startKafka()]);
  east = servers.kafka;
});
afterAll(() => Promise.all([servers?.stop(), west?.stop()]));

type Place = Pick<CopierOptions, 'topic' | 'client'>;

const placeOf = ({ address }: Kafka, topic: string): Place => ({ topic, client: { bootstrapBrokers: [address] } });
const codesOf = (copier: Running): string[] => reportsOf(copier).map((line) => line.slice(0, line.indexOf(':')));

/** Sends the hundred records from `first` on, which the table must then have once. */
async function send(stage: CopyStage, kafka: Kafka, topic: string, first: number): Promise<void> {
  await kafka.call('send', topic, { first, count: 100, keys: 97, bytes: 100 });
  stage.want(first, first + 100);
}

async function create(stage: CopyStage, kafka: Kafka, topic: string, first: number): Promise<Place> {
  await kafka.call('create', topic, { partitions: 1 });
  await send(stage, kafka, topic, first);
  return placeOf(kafka, topic);
}

/** Runs a process until it has reached the end of its topic, or has stopped. */
async function run(stage: CopyStage, options: Partial<CopierOptions>, program?: string): Promise<Running> {
  const copier = stage.copy(options, program);
  await stage.prints(copier, /^status: 0 (copying at \d+ lag 0|stopped)/);
  await end(copier.child, 'SIGTERM');
  return copier;
}

/** The `restartAt` of the report, with this offset. */
function adviceOf(stopped: Running, offset: number): Pick<CopierOptions, 'restartAt'> {
  const entries = /^otherCluster: .*restartAt: (.*)/m.exec(stopped.lines.join('\n'))?.[1] ?? 'null';
  return { restartAt: JSON.parse(entries.replaceAll('FIRST_NEW_OFFSET', `${offset}`)) };
}

it('a test suite copies a new topic in each test, although its database has seen 0.9.0', async () => {
  const stage = await CopyStage.open(servers, 'suite');
  for (const [index, program] of [BEFORE_MARKS, undefined, undefined, undefined].entries()) {
    await stage.query('truncate records');
    await run(stage, await create(stage, east, `test${index}`, 0), program);
    expect(await stage.count()).toBe(100);
    await east.call('delete', `test${index}`);
  }
});

it('a second topic joins a destination whose first topic was recreated under 0.9.0', async () => {
  const stage = await CopyStage.open(servers, 'once_recreated');
  await run(stage, await create(stage, east, 'bills', 0), BEFORE_MARKS);
  await east.call('delete', 'bills');
  const bills = await create(stage, east, 'bills', 100);
  await run(stage, bills, BEFORE_MARKS);
  expect(codesOf(await run(stage, bills))).toEqual([]);
  expect(codesOf(await run(stage, await create(stage, east, 'credits', 200)))).toEqual(['recreated']);
  expect(await stage.verdict()).toEqual(EXACT);
});

it.each([
  ['this release', undefined, 'now'],
  ['0.10.0', BEFORE_THE_OPTION, 'before'],
])('mirrors of topics that %s has copied stop, also after one of them has moved', async (_, program, name) => {
  const stage = await CopyStage.open(servers, `mirrors_${name}`);
  const [orders, refunds] = [`orders_${name}`, `refunds_${name}`];
  await run(stage, await create(stage, east, orders, 0), program);
  await run(stage, await create(stage, east, refunds, 100), program);

  const sameName = await run(stage, await create(stage, west, orders, 0));
  const prefixed = await create(stage, west, `east.${orders}`, 0);
  const stopped = await run(stage, prefixed);
  await send(stage, west, prefixed.topic, 200);
  const moved = await run(stage, { ...prefixed, ...adviceOf(stopped, 100) });
  const second = await run(stage, await create(stage, west, `east.${refunds}`, 100));
  expect([sameName, stopped, moved, second].map(codesOf)).toEqual([
    ['otherCluster'],
    ['otherCluster'],
    [],
    ['otherCluster'],
  ]);
  expect(await stage.verdict()).toEqual(EXACT);
});

it('with newIdIsNewTopic, two regions fill one table, also after retention and after a rollback', async () => {
  const stage = await CopyStage.open(servers, 'regions');
  const europe = await create(stage, east, 'sales', 0);
  const america = await create(stage, west, 'sales', 100);
  await run(stage, europe);
  expect(reportsOf(await run(stage, america))).toEqual([expect.stringContaining('set newIdIsNewTopic: true')]);
  expect(codesOf(await run(stage, { ...america, ...NO_MIRROR }))).toEqual(['recreated']);
  await run(stage, { ...(await create(stage, east, 'returns', 200)), ...NO_MIRROR });
  expect(await stage.verdict()).toEqual(EXACT);

  await west.call('expire', 'sales', { before: 50 });
  const later = [
    [NO_MIRROR, undefined],
    [{}, BEFORE_THE_OPTION],
    [{}, undefined],
  ] as const;
  for (const [index, [option, program]] of later.entries()) {
    await send(stage, east, 'sales', 300 + 200 * index);
    await send(stage, west, 'sales', 400 + 200 * index);
    for (const place of [europe, america])
      expect(codesOf(await run(stage, { ...place, ...option }, program))).toEqual([]);
    expect(await stage.verdict()).toEqual(EXACT);
  }
});

it('a second region that 0.10.0 has begun with restartAt continues, and newIdIsNewTopic does not replace its entries', async () => {
  const stage = await CopyStage.open(servers, 'consented');
  await run(stage, await create(stage, east, 'visits', 0), BEFORE_THE_OPTION);
  const america = await create(stage, west, 'visits', 100);
  const advice = adviceOf(await run(stage, america, BEFORE_THE_OPTION), 0);
  await run(stage, { ...america, ...advice }, BEFORE_THE_OPTION);

  expect(reportsOf(await run(stage, { ...america, ...NO_MIRROR }))).toEqual([
    expect.stringMatching(/^otherCluster: .*Give the same offsets as before/),
  ]);
  for (const [index, option] of [{}, NO_MIRROR].entries()) {
    await send(stage, west, 'visits', 200 + 100 * index);
    expect(codesOf(await run(stage, { ...america, ...advice, ...option }))).toEqual([]);
    expect(await stage.verdict()).toEqual(EXACT);
  }
});

it('with newIdIsNewTopic, each wiped cluster is copied, by a running process and by a new process', async () => {
  const { port } = await freePorts('port');
  let kafka = await startKafka({ port });
  onTestFinished(() => kafka.stop());
  const stage = await CopyStage.open(servers, 'wiped');
  async function wipe(first: number): Promise<void> {
    await kafka.stop();
    kafka = await startKafka({ port });
    await create(stage, kafka, 'orders', first);
  }

  const options = { ...(await create(stage, kafka, 'orders', 0)), ...NO_MIRROR };
  const running = stage.copy({ ...options, group: 'shop' });
  expect(await stage.verdict()).toEqual(EXACT);
  await wipe(100);
  expect(await stage.verdict()).toEqual(EXACT);
  await end(running.child);
  expect(codesOf(running).filter((code) => code === 'recreated' || code === 'otherCluster')).toEqual(['recreated']);

  await wipe(200);
  expect(codesOf(await run(stage, options))).toEqual(['recreated']);
  expect(await stage.verdict()).toEqual(EXACT);
});
