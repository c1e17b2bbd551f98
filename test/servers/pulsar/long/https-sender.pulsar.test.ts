/** Runs the example that copies a topic of a real broker to the fake target server of the HTTPS sender. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { startFakeTarget } from 'isthmus/https-sender/testing';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { compare } from '../../../../examples/https-sender/compare.js';
import { Life } from '../../../../examples/https-sender/story.js';
import { backlogsOf, waitFor } from '../scenario.js';
import { expectOk, Stage } from '../stage.js';

const EXAMPLE = fileURLToPath(new URL('../../../../examples/https-sender/copy-topic.ts', import.meta.url));
/** Far fewer than the messages that are written during the outage, so that the sealed segment keeps a backlog. */
const MAX_UNSENT = 300;
/** Each of the 4 send queues can repeat 500 records after a kill or a lost answer. */
const MOST_DUPLICATES = 3 * 2_000;

let stage: Stage;
beforeAll(async () => {
  stage = await Stage.open();
});
afterAll(() => stage?.close());

it('a scalable topic reaches the HTTPS target through a split, an outage and two kills, with nothing lost and each key in order', async () => {
  const { broker, admin, java } = stage.a;
  const topic = await stage.topic('narad', 1);
  const target = await startFakeTarget({ settings: { forwardDelaysMs: [40, 20, 0] } });
  const folder = mkdtempSync(join(tmpdir(), 'isthmus-copy-'));
  const config = join(folder, 'config.json');
  const remote = { url: target.url, caPem: target.caPem, topic: 'orders', ...target.credential };
  const { serviceUrl, adminUrl } = broker;
  const settings = { serviceUrl, adminUrl, topic: `topic://${topic}`, remote, maxUnsent: MAX_UNSENT };
  writeFileSync(config, JSON.stringify({ ...settings, folder: join(folder, 'outbox') }));
  const start = () => new Life(['--import', 'tsx', EXAMPLE, config]);
  let life = start();
  onTestFinished(async () => {
    await life.kill().catch(() => undefined);
    await target.down();
    rmSync(folder, { recursive: true, force: true });
  });
  /** Waits for a condition, and fails with the program's error output if the program ends first. */
  const until = (what: string, holds: () => boolean | Promise<boolean>) =>
    Promise.race([
      waitFor(what, holds, 120_000),
      life.ended.then(() => Promise.reject(new Error('the program ended'))),
    ]);

  const producer = await java.producer(`topic://${topic}`, { compression: 'lz4', batchMessages: 20 });
  const lines: string[] = [];
  const write = (count: number) => {
    const messages = Array.from({ length: count }, (_, n) => ({
      key: `k${n % 50}`,
      text: `{"n":${lines.length + n}}`,
    }));
    lines.push(...messages.map(({ text }) => text));
    return producer.send(messages);
  };
  const backlogs = () => backlogsOf(stage.a, topic, 'isthmus.narad');
  const arrived = () => compare(lines, target.accepted());

  // The first kill comes after the target has stored a request and before it answers.
  let isHolding = false;
  target.respond = (_, handle) => {
    const answer = handle();
    isHolding = target.accepted().length >= 1_000;
    return isHolding ? new Promise(() => undefined) : answer;
  };
  await write(3_000);
  await until('the target holds back an answer', () => isHolding);
  await life.kill();
  target.respond = undefined;
  life = start();
  await until('the first messages have arrived', () => arrived().lost === 0);

  // The second kill comes during an outage, while the sealed segment and both of its successors have a backlog.
  await target.down();
  await write(3_000);
  expectOk(await admin.split(topic, 0));
  await write(3_000);
  await until(
    'all three segments have a backlog',
    async () => [...(await backlogs()).values()].filter(Boolean).length === 3,
  );
  await life.kill();
  life = start();
  await target.up();
  await write(1_000);
  await until('all messages have arrived', () => arrived().lost === 0);
  await until('the source may delete all messages', async () => Math.max(...(await backlogs()).values()) === 0);
  await life.stop();

  const { duplicates, ...faults } = arrived();
  expect(faults).toEqual({ lost: 0, strangers: 0, overtaken: 0 });
  expect(duplicates).toBeLessThanOrEqual(MOST_DUPLICATES);
  expect(new Set(target.accepted().map(({ key }) => `${key}`)).size).toBe(50);
});
