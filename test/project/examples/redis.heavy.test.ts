/** The example replicator, on real servers from the PATH. */
import { fork, spawn } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { forwardTopic, type SourceWindow } from 'isthmus/forwarding';
import { seededRandom, testSourceLog, testSpanStore } from 'isthmus/testing';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { rangesOf } from '../../../examples/forwarding/redis/converge.js';
import { shardsOf } from '../../../examples/forwarding/redis/reader.js';
import { type Call, connect, findServer, type Server, startServer } from '../../../examples/forwarding/redis/server.js';
import { type Message, StreamLog } from '../../../examples/forwarding/redis/stream-log.js';
import { freePort } from '../../../scripts/free-ports.js';
import { contains } from '../../../src/modules/ring/index.js';
import { cases } from '../../support/cases.js';

const boundariesOf = async (log: StreamLog) => (await log.layout()).slice(1).map(({ range }) => range.start);

/** A server with two shards. `intercept` sees the commands of `log`, and not those of `other`. */
async function openLog() {
  const { call, kill } = await startServer();
  let step: () => Promise<void> | undefined = () => undefined;
  const log = new StreamLog(async (command) => {
    await step();
    return call(command);
  });
  const other = new StreamLog(call);
  await other.reshape(rangesOf([0x8000]));
  const intercept = (next: typeof step) => {
    step = next;
  };
  return { call, log, other, hooks: { intercept, backUp: () => backUp(call), teardown: kill } };
}

async function backUp(call: Call) {
  for (const key of await call<string[]>(['KEYS', '*'])) await call(['COPY', key, key, 'DB', 1]);
  return async () => {
    await call(['SWAPDB', 0, 1]);
    // Stream ids come from the clock, and a real restore takes more than a millisecond.
    await sleep(2);
  };
}

describe('the reader of a shard', () =>
  testSourceLog<Message>(async () => {
    const { call, log, other, hooks } = await openLog();
    const ids = (await other.layout()).map(({ segmentId }) => segmentId);
    const shardOf = async (of: StreamLog, index: number) => (await shardsOf(of))[index] ?? expect.unreachable();
    const append = (index: number, values: readonly unknown[], from = '') =>
      Promise.all(
        values.map((value) =>
          call(['XADD', `stream:${ids[index]}`, '*', 'key', 'k', 'value', `${value}`, 'from', from]),
        ),
      );
    return {
      ...hooks,
      log: await shardOf(log, 0),
      positionOf: log.positionOf,
      idOf: ({ value }) => Number(value),
      append: (values) => append(0, values),
      beginAppend: (values) => () => append(0, values),
      appendSkipped: (count) => append(0, Array.from({ length: count }), 'a peer'),
      seal: () => other.reshape(rangesOf([0x4000, 0x8000])),
      reopen: () => shardOf(other, 0),
      sibling: { log: await shardOf(log, 1), append: (values) => append(1, values) },
    };
  }, it));

describe('a log on streams', () =>
  testSpanStore<Message>(async () => {
    const { call, log, other, hooks } = await openLog();
    const rangeOf = async (id: number) =>
      (await other.shards()).find(({ segmentId }) => segmentId === id)?.range ?? expect.unreachable();
    const forget = async (isGone: (window: SourceWindow) => boolean) => {
      for (const key of await call<string[]>(['KEYS', 'windows:*'])) {
        const windows = (await call<string[]>(['HVALS', key])).map((text): SourceWindow => JSON.parse(text));
        for (const { source } of windows.filter(isGone)) await call(['HDEL', key, source]);
      }
    };
    return {
      ...hooks,
      destination: log,
      reopen: () => other,
      recordOf: (key, id) => ({ key, value: `${id}`, position: BigInt(id), isCopy: false }),
      idsIn: async (id) => (await other.read(id, -1n, 1e6)).messages.map(({ value }) => Number(value)),
      async split(id) {
        const { start, end } = await rangeOf(id);
        await log.reshape(rangesOf([...(await boundariesOf(other)), (start + end + 1) >> 1]));
      },
      async merge(_, upperId) {
        const { start } = await rangeOf(upperId);
        await log.reshape(rangesOf((await boundariesOf(other)).filter((at) => at !== start)));
      },
      finishSplit: () => other.shards(),
      prune: (id) => call(['DEL', `stream:${id}`, `windows:${id}`]),
      forget: (name) => forget(({ source }) => source === name),
      forgetBefore: (timeMs) => forget(({ seenAtMs }) => seenAtMs < timeMs),
    };
  }, it));

it('a source that fails over to a replica without its last messages and its seal goes on in order', async () => {
  const [primary, peer] = [await startServer(), await startServer()];
  const signal = { aborted: false };
  const [from, to] = [new StreamLog(primary.call), new StreamLog(peer.call)];
  for (const log of [from, to]) await log.reshape(rangesOf([]));
  const reports: string[] = [];
  const onError = ({ message }: Error) => reports.push(message);
  const copy = () => forwardTopic(() => shardsOf(from), to, { wait: sleep, onError, signal });
  let copying = copy();
  onTestFinished(async () => {
    signal.aborted = true;
    await copying;
    await Promise.all([primary.kill(), peer.kill()]);
  });
  const [{ segmentId } = expect.unreachable()] = await to.layout();
  const values: string[] = [];
  const produce = () => from.produce([{ key: 'k', value: `${values.push(`${values.length + 1}`)}` }]);
  const copied = async () => (await to.read(segmentId, -1n, 100)).messages.map(({ value }) => value);
  const caughtUp = () => expect.poll(copied, { timeout: 20_000 }).toEqual(values);

  // The loop goes on through the first failover. It starts anew after the second, which takes back only a message.
  for (const restarts of [false, true]) {
    await primary.call(['EVAL', "redis.call('SELECT', 1) redis.call('FLUSHDB')", 0]);
    const restore = await backUp(primary.call);
    await produce();
    if (!restarts) await from.reshape(rangesOf([0x8000]));
    await produce();
    await caughtUp();
    signal.aborted = restarts;
    if (restarts) await copying;
    // The server gets the history of a promoted replica, before any other command.
    const promotion = [
      ['REPLICAOF', '127.0.0.1', primary.port],
      ['REPLICAOF', 'NO', 'ONE'],
    ];
    await Promise.all([restore(), ...promotion.map(primary.call)]);
    await produce();
    signal.aborted = false;
    if (restarts) copying = copy();
    await caughtUp();
  }
  expect(reports).toEqual([]);
}, 60_000);

it.each([
  ['its last message', false],
  ['a split', true],
])('a source that restarts from a snapshot without %s loses no later message', async (_, splits) => {
  const [source, peer] = [await startServer(), await startServer()];
  const [from, to] = [new StreamLog(await connect(source.port)), new StreamLog(peer.call)];
  for (const log of [from, to]) await log.reshape(rangesOf([]));
  const values: string[] = [];
  const produce = (log: StreamLog) => log.produce([{ key: 'k', value: `${values.push(`${values.length + 1}`)}` }]);
  const [{ segmentId } = expect.unreachable()] = await to.layout();
  const copied = async () => (await to.read(segmentId, -1n, 100)).messages.map(({ value }) => value);
  /** Copies until the last message has arrived, or a report comes. */
  async function copy(log: StreamLog): Promise<string[]> {
    const reports: string[] = [];
    const stop = new AbortController();
    const options = { wait: sleep, signal: stop.signal, onError: ({ message }: Error) => reports.push(message) };
    const copying = forwardTopic(() => shardsOf(log), to, options);
    await expect.poll(async () => reports.length > 0 || (await copied()).at(-1) === values.at(-1)).toBe(true);
    stop.abort();
    return copying.then(() => reports);
  }
  await produce(from);
  await source.call(['SAVE']);
  await produce(from);
  if (splits) await from.reshape(rangesOf([0x8000]));
  await produce(from);
  await copy(from);

  const [, dir = ''] = await source.call<string[]>(['CONFIG', 'GET', 'dir']);
  await source.call(['SHUTDOWN', 'NOSAVE']).catch(() => undefined);
  const port = await freePort();
  const settings = ['--port', `${port}`, '--bind', '127.0.0.1', '--dir', dir];
  const server = spawn(findServer() ?? expect.unreachable(), settings);
  onTestFinished(async () => {
    server.kill('SIGKILL');
    await Promise.all([once(server, 'exit'), source.kill(), peer.kill()]);
  });
  const call = await vi.waitFor(async () => {
    const opened = await connect(port);
    await opened(['GET', 'shards']);
    return opened;
  }, 30_000);
  const restarted = new StreamLog(call);

  // This producer still has the layout from before the restart.
  const [first = expect.unreachable()] = JSON.parse(await call<string>(['GET', 'shards']));
  vi.spyOn(restarted, 'layout').mockResolvedValueOnce([first]);
  await produce(restarted);
  expect(await copy(restarted)).toEqual([]);
  expect(await copied()).toEqual(values);
});

it('a log without the id of its history, as 0.12.0 has stored it, keeps its messages and its windows', async () => {
  const { call, log, hooks } = await openLog();
  onTestFinished(hooks.teardown);
  const records = [{ key: 'k', value: 'copied', position: 0n, isCopy: false }];
  async function offer(): Promise<void> {
    const { segmentId, range } = (await log.layout())[log.hashOf({ key: 'k' }) >> 15] ?? expect.unreachable();
    const span = { source: 'peer', segmentId, range, after: '-1', upTo: '0', isFirst: true, records };
    expect(await log.storeSpans(segmentId, [span], ['peer'])).toEqual([{ has: '0' }]);
  }
  await offer();
  await call(['DEL', 'history']);
  await offer();
  const reads = await Promise.all((await log.shards()).map(({ segmentId }) => log.read(segmentId, -1n, 10)));
  expect(reads.flatMap(({ messages }) => messages.map(({ value }) => value))).toEqual(['copied']);
});

it('both logs get each message once and in order, despite kills, rivals, new layouts and a lagging replica', async () => {
  const east = await startServer();
  const primary = await startServer();
  const replica = await startServer();
  let west = primary;
  onTestFinished(async () => void (await Promise.all([east, primary, replica].map(({ kill }) => kill()))));
  await replica.call(['REPLICAOF', '127.0.0.1', primary.port]);
  for (const { call } of [east, west]) await new StreamLog(call).reshape(rangesOf([]));

  // Replicators 0 and 2 are rivals.
  const start = (i: number) => {
    const ports = (i === 1 ? [west, east] : [east, west]).map(({ port }) => `${port}`);
    return fork('examples/forwarding/redis/replicator.ts', ports, {
      execArgv: ['--import', 'tsx'],
      stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
    });
  };
  const replicators = [0, 1, 2].map(start);
  onTestFinished(() => void replicators.map((one) => one.kill('SIGKILL')));
  const restart = (i: number) => replicators.splice(i, 1, start(i))[0]?.kill('SIGKILL');

  const random = seededRandom(7);
  const sent: Pick<Message, 'key' | 'value'>[] = [];
  async function produce({ call, port }: Server) {
    const messages = Array.from({ length: 1_500 }, (_, i) => ({
      key: `${port}/${i % 61}`,
      value: `${sent.length + i}`,
    }));
    await new StreamLog(call).produce(messages);
    sent.push(...messages);
  }
  const reshape = ({ call }: Server) =>
    new StreamLog(call).reshape(rangesOf([0x8000, ...[0x4000, 0xc000].filter(() => random() < 0.5)]));
  // The marker at the end of a sealed shard is no message.
  const COUNT = `local sum = 0
    for _, key in ipairs(redis.call('KEYS', 'stream:*')) do
      sum = sum + redis.call('XLEN', key) - #redis.call('XRANGE', key, '${2n ** 64n - 1n}', '+')
    end
    return sum`;
  const count = ({ call }: Server) => call<number>(['EVAL', COUNT, 0]);
  const caughtUp = (server: Server) =>
    expect.poll(() => count(server), { timeout: 90_000 }).toBeGreaterThanOrEqual(sent.length);

  for (let round = 0; round < cases(24); round++) {
    const to = round % 3 === 1 ? east : west;
    await produce(to);
    const before = await count(to);
    await produce(to === east ? west : east);
    for (const server of [east, west]) await reshape(server);
    // The kill comes as soon as copies arrive.
    while ((await count(to)) === before) await sleep(1);
    restart(round % 3);
  }

  // The replica misses the end of some shards, and all of their children.
  await primary.call(['WAIT', 1, 0]);
  await replica.call(['REPLICAOF', 'NO', 'ONE']);
  for (const boundaries of [[], [0x4000, 0x8000]]) {
    await produce(east);
    await new StreamLog(east.call).reshape(rangesOf(boundaries));
  }
  await caughtUp(primary);
  expect(await count(replica)).toBeLessThanOrEqual(sent.length - 3_000);
  await primary.kill();
  await replica.call(['CONFIG', 'SET', 'port', primary.port]);
  west = { ...replica, port: primary.port };
  for (const server of [east, west]) await produce(server);
  await east.call(['SADD', 'needed', 0x8000]);
  await west.call(['SADD', 'needed', 0x8000, 0xc000]);

  const byKey = (all: typeof sent) => all.toSorted((a, b) => a.key.localeCompare(b.key)).map(({ value }) => value);
  for (const server of [east, west]) {
    const log = new StreamLog(server.call);
    await caughtUp(server);
    await expect.poll(() => boundariesOf(log)).toEqual([0x8000, 0xc000]);
    const found: Message[][] = [];
    for (const { segmentId, range } of await log.shards()) {
      const { messages } = await log.read(segmentId, -1n, 1e6);
      expect(messages.filter((message) => !contains(range, log.hashOf(message)))).toEqual([]);
      found.push(messages);
    }
    expect(byKey(found.flat())).toEqual(byKey(sent));
  }
}, 300_000);
