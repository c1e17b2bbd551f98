/** Follows "Replace a lost cluster" of the tutorial, on folders of LMDB. */
import { execFile } from 'node:child_process';
import { cpSync, existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { splitSegment } from 'isthmus/core';
import { expect, it, onTestFinished } from 'vitest';
import { produce } from '../../../../examples/tutorial/clients.js';
import { commitLayout, openTopic } from '../../../../examples/tutorial/layout.js';
import { lmdbStore } from '../../../../examples/tutorial/lmdb-store.js';
import { destinationOf } from '../../../../examples/tutorial/receive.js';
import { replicate } from '../../../../examples/tutorial/send.js';
import { messagesFor } from '../../../../examples/tutorial/steps/helpers.js';
import { memoryStore } from '../../../../examples/tutorial/store.js';
import { numbers } from '../../../modules/send-queue/loop/stage.js';
import { bundle } from './bundle.js';
import { followTime, valuesOf, virtualHost } from './stage.js';

const NAMES = ['east', 'west', 'north'];
const KEYS = ['anna', 'dan'];

/** Three clusters have each produced ten rounds, and east has split meanwhile. West's own backup has five rounds. */
async function newStage() {
  const folder = mkdtempSync(join(tmpdir(), 'isthmus-rebuild-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const open = (name: string, path = name) => openTopic(name, lmdbStore(join(folder, path)));
  const topics = { east: await open('east'), west: await open('west'), north: await open('north') };
  let [round, offsetMs] = [0, Date.now()];

  /** Runs all loops while each cluster produces, and then stops them. */
  async function run(rounds: number, ...allowedCodes: string[]): Promise<void> {
    const { host, time, stop } = virtualHost(...allowedCodes);
    followTime(time, offsetMs);
    const all = Object.values(topics);
    for (const from of all) {
      for (const to of all) if (to !== from) replicate(host, from, to.cluster, destinationOf(to));
    }
    for (const end = round + rounds; round < end; round++) {
      for (const topic of all) await produce(topic, messagesFor(KEYS, `${topic.cluster}-${round}`));
    }
    await time.pass(30_000);
    stop();
    offsetMs += 60_000;
  }

  async function expectRounds(name: keyof typeof topics, roundsOf: (origin: string) => string[]): Promise<void> {
    for (const key of KEYS) {
      const values = await valuesOf(topics[name], key);
      const byOrigin = NAMES.map((origin) => values.filter((value) => value.startsWith(origin)));
      expect(byOrigin).toEqual(NAMES.map((origin) => roundsOf(origin).map((number) => `${origin}-${number}`)));
    }
  }

  await run(5);
  cpSync(join(folder, 'west'), join(folder, 'backup/west'), { recursive: true });
  await commitLayout(topics.east, 0, splitSegment(await topics.east.layout(), 0, { nowMs: Date.now() }));
  await run(5);
  cpSync(join(folder, 'east'), join(folder, 'backup/east'), { recursive: true });

  const program = await bundle('rebuild.ts');
  const rebuild = (...values: string[]) => promisify(execFile)(process.execPath, [program, ...values], { cwd: folder });
  return { folder, topics, open, run, expectRounds, rebuild };
}

it("west refuses east's rows, and after rebuild.ts all clusters have each message once", async () => {
  const { topics, open, run, expectRounds, rebuild } = await newStage();
  await expect(open('west', 'backup/east')).rejects.toThrow(/they belong to east\. .* rebuild\.ts/);

  const { stdout } = await rebuild('west', 'new-west', 'backup/east');
  expect(stdout).toBe('new-west has 15 batches of west\n');
  topics.west = await open('west', 'new-west');
  await run(2, 'restored');
  for (const name of ['east', 'west', 'north'] as const) await expectRounds(name, () => numbers(12));
});

it('on its own backup, west gets the messages of its peers again, and no cluster gets a message twice', async () => {
  const { topics, open, run, expectRounds } = await newStage();
  topics.west = await open('west', 'backup/west');
  await run(2, 'restored', 'sourceRestored');
  await expectRounds('west', (origin) => (origin === 'west' ? [...numbers(5), '10', '11'] : numbers(12)));
  for (const name of ['east', 'north'] as const) await expectRounds(name, () => numbers(12));
});

it('rebuild.ts refuses wrong folders, and creates nothing', async () => {
  const { folder, rebuild } = await newStage();
  await expect(rebuild('west', 'new-west')).rejects.toThrow('usage: rebuild.ts');
  await expect(rebuild('west', 'east', 'backup/east')).rejects.toThrow('east exists');
  await expect(rebuild('west', 'new-west', 'typo')).rejects.toThrow('typo does not exist');
  await expect(rebuild('west', 'new-west', 'backup/west')).rejects.toThrow('has the rows of west itself');
  expect(['new-west', 'typo'].filter((name) => existsSync(join(folder, name)))).toEqual([]);
});

it('rows without a name open if a peer only has a similar name', async () => {
  const rows = new Map<string, string>();
  await openTopic('west', memoryStore(rows));
  rows.delete('cluster');
  rows.set('segment/0/window/pulsar.repl.west.2.0@17', '{}');
  await openTopic('west', memoryStore(rows));
  expect(rows.get('cluster')).toBe('"west"');
});
