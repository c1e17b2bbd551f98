/** Opens the folders that the tutorial's broker of a release has written. `write-tutorial.mjs` describes their contents. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { describe, expect, it, onTestFinished } from 'vitest';
import { type Broker, type Peer, startBroker } from '../../examples/tutorial/broker.js';
import { openTopic } from '../../examples/tutorial/layout.js';
import { lmdbStore } from '../../examples/tutorial/lmdb-store.js';
import { messagesFor } from '../../examples/tutorial/steps/helpers.js';
import type { Store } from '../../examples/tutorial/store.js';
import { RELEASES } from '../../scripts/releases.js';
import { followTime, valuesOf, virtualHost } from '../project/examples/tutorial/stage.js';
import { storeFolder } from '../support/lmdb.js';

const KEYS = ['anna', 'ben', 'carla', 'dan', 'lena'];
const NAMES = ['east', 'west'] as const;
const DAY_MS = 86_400_000;

describe.each(RELEASES.slice(RELEASES.indexOf('159466fc')))('the folders of the tutorial of release %s', (release) => {
  function sampleOf(name: string): Store {
    const folder = storeFolder();
    onTestFinished(() => folder.remove());
    const sample = new URL(`../fixtures/releases/${release}/tutorial-${name}.mdb.gz`, import.meta.url);
    writeFileSync(join(folder.path, 'data.mdb'), gunzipSync(readFileSync(sample)));
    return lmdbStore(folder.path);
  }

  it.each([
    ['a day behind', -DAY_MS],
    ['a month later', 30 * DAY_MS],
  ])('two brokers go on with each message once and in order, with a clock that is %s', async (_, shiftMs) => {
    const { host, time } = virtualHost();
    const topics = { east: await openTopic('east', sampleOf('east')), west: await openTopic('west', sampleOf('west')) };
    followTime(time, Number((await topics.east.lastPosition(2))?.ledgerId) + shiftMs);

    // A request waits until its cluster has started.
    const brokers = new Map<string, Broker>();
    async function brokerOf(name: string): Promise<Broker> {
      return brokers.get(name) ?? time.wait(10).then(() => brokerOf(name));
    }
    for (const name of NAMES) {
      const other = name === 'east' ? 'west' : 'east';
      const peer: Peer = {
        describe: async (request) => (await brokerOf(other)).describe(request),
        store: async (request) => (await brokerOf(other)).store(request),
        exchange: async (request) => (await brokerOf(other)).exchange(request),
      };
      brokers.set(name, await startBroker(host, topics[name], new Map([[other, peer]])));
    }
    async function expectRounds(produced: number, expected: readonly number[]): Promise<void> {
      for (const [name, broker] of brokers) await broker.produce(messagesFor(KEYS, `${name}-${produced}`));
      await time.pass(30_000);
      for (const topic of Object.values(topics)) {
        for (const key of KEYS) {
          const values = await valuesOf(topic, key);
          const byOrigin = NAMES.map((origin) => values.filter((value) => value.startsWith(origin)));
          expect(byOrigin).toEqual(NAMES.map((origin) => expected.map((round) => `${origin}-${round}`)));
        }
      }
    }

    await expectRounds(7, [2, 3, 4, 5, 6, 7]);
    for (const broker of brokers.values()) await broker.acknowledge(await broker.consume());
    await time.pass(30_000);
    for (const broker of brokers.values()) {
      const settled = { shape: '0/1 2000/1 4000/1 8000/1', sealedCount: 0, destinations: [{ isCaughtUp: true }] };
      expect(await broker.status()).toMatchObject(settled);
    }
    // Segment 2 has ten batches in the sample, and retention deletes them only when they are old.
    expect(await topics.east.firstIndex(2)).toBe(shiftMs > 0 ? 10 : 0);
    await expectRounds(8, [8]);
  });

  it("east's folder refuses each other name, and still opens as east", async () => {
    const store = sampleOf('east');
    for (const name of ['west', 'north']) await expect(openTopic(name, store)).rejects.toThrow('they belong to east');
    await openTopic('east', store);
    expect(await store.get('cluster')).toBe('"east"');
  });

  it("east's folder refuses west by its windows, if it has no progress", async () => {
    const store = sampleOf('east');
    await store.transaction(async (rows) => {
      for (const key of await rows.keys('segment/')) if (key.includes('/progress/')) await rows.remove(key);
    });
    await expect(openTopic('west', store)).rejects.toThrow('they have copies from west');
    await openTopic('east', store);
  });

  it("a copy of east's folder on which west has already run still opens as west", async () => {
    const store = sampleOf('east');
    const progress = JSON.stringify({ version: 1, producer: 'pulsar.repl.west.2@17' });
    await store.transaction((rows) => rows.put('segment/2/progress/east', progress));
    await openTopic('west', store);
    expect(await store.get('cluster')).toBe('"west"');
  });
});
