/** Runs the alerts of examples/kafka/monitored in promtool, on the metrics of that example. Kafka is simulated. */
import { execFileSync, spawnSync } from 'node:child_process';
import { readFileSync, rmSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { buildSync } from 'esbuild';
import type { KafkaForwardOptions, KafkaTopicOptions } from 'isthmus/adapters/kafka';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { installMonitoredExample } from '../../../scripts/kafka/monitored.js';
import { fail, MINUTE_MS, pass, Stage } from '../../adapters/kafka/stage.js';
import { expectAlerts } from '../../support/promtool.js';

const RULES = 'examples/kafka/monitored/alerts.yaml';

/** The types of the example need its library. */
interface Monitor extends Pick<KafkaForwardOptions, 'onStatus'> {
  onRequest(request: { url: string }, response: object): Promise<void>;
}

let folder: string;
let createMonitor: (topic: string, maxStalledMs: number) => Monitor;
beforeAll(async () => {
  folder = await installMonitoredExample();
  const outfile = join(folder, 'monitor.cjs');
  buildSync({ entryPoints: [join(folder, 'monitored/monitor.ts')], outfile, format: 'cjs' });
  ({ createMonitor } = createRequire(import.meta.url)(outfile));
}, 300_000);
afterAll(() => rmSync(folder, { recursive: true }));

function monitored(options: Partial<KafkaTopicOptions> = {}) {
  const stage = new Stage(2);
  const monitor = createMonitor('orders', 5 * MINUTE_MS);
  stage.copy({ onStatus: monitor.onStatus }, stage.open(options));
  const scrapes: string[] = [];

  async function get(url: string) {
    const result = { code: 0, text: '' };
    const response = {
      writeHead: (code: number) => Object.assign(result, { code }) && response,
      end: (text: string) => Object.assign(result, { text }),
    };
    await monitor.onRequest({ url }, response);
    return result;
  }

  /** Scrapes once a minute, and then expects these alerts and the matching health. */
  async function expectAfter(minutes: number, alerts: readonly string[]): Promise<void> {
    for (let minute = 0; minute < minutes; minute++) {
      await pass(MINUTE_MS);
      scrapes.push((await get('/metrics')).text);
    }
    expectAlerts(scrapes, alerts, RULES);
    expect((await get('/health')).code).toBe(alerts.length === 0 ? 200 : 503);
  }
  return { stage, monitor, scrapes, get, expectAfter };
}

it('the example compiles in strict TypeScript, and promtool accepts its rules', () => {
  const tsc = spawnSync(process.execPath, ['node_modules/.bin/tsc', '-p', folder], { encoding: 'utf8' });
  expect([tsc.stdout, tsc.status]).toEqual(['', 0]);
  execFileSync('promtool', ['check', 'rules', RULES]);
});

it('the example serves exactly the metrics that the manual and the rules name', async () => {
  const { scrapes, expectAfter } = monitored();
  await expectAfter(1, []);
  const namesIn = (text = '') => new Set(text.match(/kafka_copy_\w+/g));
  const named = ['docs/library/kafka-operating.md', RULES].map((file) => readFileSync(file, 'utf8'));
  expect(namesIn(named.join())).toEqual(namesIn(scrapes[0]?.replace(/^#.*/gm, '')));
});

it('no alert fires for an idle topic, also when a record waits after a quiet hour', async () => {
  const { stage, expectAfter } = monitored();
  await expectAfter(60, []);
  stage.blockWrites();
  stage.log().append(1);
  await expectAfter(1, []);
});

it.each<[string, string, (stage: Stage) => unknown]>([
  ['a rejected record', 'no JSON', (stage) => (stage.beforeWrite = (records) => records.length && fail('no JSON'))],
  ['an unreachable broker', 'ECONNREFUSED', (stage) => (stage.beforeRequest = () => fail('ECONNREFUSED'))],
])('KafkaCopyStalled fires for %s, and ends with it', async (_, text, block) => {
  const { stage, get, expectAfter } = monitored();
  await expectAfter(1, []);
  block(stage);
  stage.log().append(1);
  await expectAfter(6, ['KafkaCopyStalled']);
  expect((await get('/health')).text).toMatch(new RegExp(`^partition 0 has not moved for 3\\d\\d s: .*${text}`));
  stage.beforeWrite = stage.beforeRequest = () => undefined;
  await expectAfter(1, []);
});

it('KafkaCopyStalled fires for a hung write, and ends with it', async () => {
  const { stage, expectAfter } = monitored();
  const release = stage.blockWrites();
  stage.log().append(1);
  await expectAfter(6, ['KafkaCopyStalled']);
  release();
  await expectAfter(1, []);
});

it('KafkaCopyStopped fires at once for a stop, and stays the only alert', async () => {
  const { expectAfter } = monitored({ from: { 0: 5 } });
  await expectAfter(1, ['KafkaCopyStopped']);
  await expectAfter(10, ['KafkaCopyStopped']);
});

it('KafkaCopyMissing fires if no process has a partition', async () => {
  const { monitor, scrapes, get, expectAfter } = monitored();
  await expectAfter(1, []);
  monitor.onStatus?.([]);
  const { text } = await get('/metrics');
  expectAlerts([...scrapes, ...Array<string>(7).fill(text)], ['KafkaCopyMissing'], RULES);
});
