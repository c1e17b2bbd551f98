/** The example replicator, on real servers from the PATH. */
import { fork } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import { contains } from 'isthmus/core';
import type { SourceWindow } from 'isthmus/forwarding';
import { seededRandom, testSpanStore } from 'isthmus/testing';
import { describe, expect, it, onTestFinished } from 'vitest';
import { rangesOf } from '../../../examples/redis/converge.js';
import { type Server, startServer } from '../../../examples/redis/server.js';
import { type Message, StreamLog } from '../../../examples/redis/stream-log.js';
import { cases } from '../../support/cases.js';

const boundariesOf = async (log: StreamLog) => (await log.layout()).slice(1).map(({ range }) => range.start);

describe('a log on streams', () =>
  testSpanStore<Message>(async () => {
    const { call, kill } = await startServer();
    let step: () => Promise<void> | undefined = () => undefined;
    const log = new StreamLog(async (command) => {
      await step();
      return call(command);
    });
    const other = new StreamLog(call);
    await other.reshape(rangesOf([0x8000]));
    const rangeOf = async (id: number) =>
      (await other.shards()).find(({ segmentId }) => segmentId === id)?.range ?? expect.unreachable();
    const forget = async (isGone: (window: SourceWindow) => boolean) => {
      for (const key of await call<string[]>(['KEYS', 'windows:*'])) {
        const windows = (await call<string[]>(['HVALS', key])).map((text): SourceWindow => JSON.parse(text));
        for (const { source } of windows.filter(isGone)) await call(['HDEL', key, source]);
      }
    };
    return {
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
      prune: (id) => call(['DEL', `stream:${id}`, `windows:${id}`]),
      forget: (name) => forget(({ source }) => source === name),
      forgetBefore: (timeMs) => forget(({ seenAtMs }) => seenAtMs < timeMs),
      intercept: (next) => {
        step = next;
      },
      teardown: kill,
    };
  }, it));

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
    return fork('examples/redis/replicator.ts', ports, {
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
  async function count({ call }: Server) {
    const keys = await call<string[]>(['KEYS', 'stream:*']);
    return (await Promise.all(keys.map((key) => call<number>(['XLEN', key])))).reduce((a, b) => a + b, 0);
  }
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
  west = replica;
  for (const server of [east, west]) await produce(server);
  for (const i of replicators.keys()) restart(i);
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
