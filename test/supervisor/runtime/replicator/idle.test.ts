/** Tests the requests that a replicator sends while no entries arrive. */
import { createLayout, createReplicator, defaultCodecs, writeEntry } from 'isthmus';
import { MemoryTopic } from 'isthmus/adapters/memory';
import { expect, it, onTestFinished } from 'vitest';
import { Notifier } from '../../../../src/platform/index.js';
import type { EntrySource, RemotePin } from '../../../../src/supervisor/ports/index.js';
import { HandClock } from '../../../support/hand-clock.js';

const codecs = await defaultCodecs();
const entry = writeEntry([{ payload: new Uint8Array(1) }], { producerName: 'p', publishTimeMs: 1 });

/** Starts a replicator, and waits until it has copied one entry and is idle. */
async function idleReplicator(watch: Pick<EntrySource, 'whileIdle'>) {
  const layout = createLayout({ segments: 1, buckets: 1, nowMs: 0 });
  const [a, b] = [new MemoryTopic({ cluster: 'a', layout }), new MemoryTopic({ cluster: 'b', layout })];
  const [source, remote] = [a.source('b'), b.remote('a', { dedup: 'readBack' })];
  const pin = remote.pin as RemotePin;
  const clock = new HandClock();
  const delay = { ms: 0 };
  const backlog = async (id: number) => {
    if (delay.ms > 0) await clock.sleep(delay.ms, new AbortController().signal);
    return source.backlog(id);
  };
  let asked = { backlog: 0, end: 0 };
  const replicator = createReplicator(
    {
      source: { ...source, ...watch, backlog: (id) => backlog(id).finally(() => asked.backlog++) },
      remote: { ...remote, pin: { ...pin, ...watch, end: (id) => pin.end(id).finally(() => asked.end++) } },
      cursors: a.cursors('b'),
      clock,
    },
    { codecs },
  );
  onTestFinished(() => replicator.stop());
  /** Advances the clock, and returns the number of requests that were sent meanwhile. */
  const pass = async (seconds: number) => {
    asked = { backlog: 0, end: 0 };
    for (let i = 0; i < seconds; i++) {
      clock.advance(1_000);
      for (let turn = 0; turn < 5; turn++) await new Promise(setImmediate);
    }
    return asked;
  };
  replicator.start();
  a.append(0, entry);
  await pass(400);
  return { a, b, pin, clock, delay, pass, replicator };
}

it('while its host watches an idle topic, a replicator sends no requests and sets no timers', async () => {
  const { clock, pass } = await idleReplicator({ whileIdle: (signal) => new Notifier().changed(signal) });
  expect(await pass(600)).toEqual({ backlog: 0, end: 0 });
  expect(clock.awaited).toEqual([]);
});

it('while its host watches an idle topic, the status says that all entries older than two minutes are replicated', async () => {
  const { clock, pass, replicator } = await idleReplicator({ whileIdle: (signal) => new Notifier().changed(signal) });
  await pass(200);
  expect(replicator.status().segments[0]?.completeBeforeMs).toBe(clock.now() - 120_000);
});

it("when the host reports activity, the pin moves past the messages of the remote's own producers", async () => {
  const activity = new Notifier();
  const { b, pin, pass } = await idleReplicator({ whileIdle: (signal) => activity.changed(signal) });
  b.append(0, entry);
  activity.wake();
  expect(await pass(60)).toMatchObject({ end: 1 });
  expect(await pin.position(0)).toEqual(await pin.end(0));
});

it('a new entry on the source ends the wait, even if the host has not reported it yet', async () => {
  const { a, pin, pass } = await idleReplicator({ whileIdle: (signal) => new Notifier().changed(signal) });
  a.append(0, entry);
  expect((await pass(20)).backlog).toBeGreaterThan(0);
  expect(await pin.position(0)).toEqual(await pin.end(0));
});

it('after an entry, the polls slow down gradually, so that a marker which follows soon is found soon', async () => {
  const { a, pass } = await idleReplicator({});
  a.append(0, entry);
  await pass(20);
  expect((await pass(60)).backlog).toBeGreaterThan(0);
  await pass(400);
  expect((await pass(600)).backlog).toBe(2);
});

it('if every answer is late, an idle replicator repeats each poll once, and then waits as usual', async () => {
  const { delay, pass } = await idleReplicator({});
  delay.ms = 20_000;
  const { backlog } = await pass(600);
  expect(backlog).toBeGreaterThanOrEqual(2);
  expect(backlog).toBeLessThanOrEqual(4);
  delay.ms = 0;
  await pass(40);
});

it('if the watch of the host fails, an idle replicator polls slowly', async () => {
  const { pass } = await idleReplicator({ whileIdle: () => Promise.reject(new Error('no watch')) });
  expect(await pass(600)).toEqual({ backlog: 2, end: 10 });
});
