/** Uncomments each example of `isthmus init`, and runs it on the simulated Pulsar. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { Program } from '../../../../src/pulsar/cli/commands/run/program.js';
import { initialFile, loadConfig } from '../../../../src/pulsar/cli/config/index.js';
import { openClusters } from '../../../../src/pulsar/cli/invocation.js';
import { addressesOf } from '../../../world/on-model.js';
import { onStage, pass, type Stage } from '../../classic/stage.js';
import { called } from '../calls.js';

const NAMES = ['a', 'b'];
const JOBS = ['classicTopics', 'moves', 'topics'];
const SCALABLE = 'public/default/orders';

const folder = mkdtempSync(join(tmpdir(), 'isthmus-jobs-'));
const file = join(folder, 'isthmus.yaml');
afterAll(() => rmSync(folder, { recursive: true }));

function configure(...jobs: readonly string[]): void {
  const clientConfs = NAMES.map((name) => {
    const { serviceUrl, adminUrl } = addressesOf(name);
    writeFileSync(join(folder, name), `brokerServiceUrl=${serviceUrl}\nwebServiceUrl=${adminUrl}`);
    return `${name}=${join(folder, name)}`;
  });
  const examples = new RegExp(`^#(${jobs.join('|')}):\\n#`, 'gm');
  writeFileSync(file, initialFile(clientConfs).text.replace(examples, '$1:\n'));
}

/** Returns the output of a command that must succeed. */
async function isthmus(line: string): Promise<string> {
  const { code, out, errors } = await called([...line.split(' '), '--config', file]);
  expect(code, `${line}: ${out}\n${errors}`).toBe(0);
  return out;
}

async function whileRunning(script: () => Promise<void>): Promise<void> {
  await isthmus('check');
  const config = loadConfig(file);
  const program = new Program(config, openClusters(config), () => undefined);
  program.start();
  await pass(60_000);
  await script().finally(() => program.stop());
}

function ordersOn(stage: Stage, cluster: string, namespace: string) {
  return stage.broker(cluster).topic(`persistent://${namespace}/orders`) ?? expect.unreachable();
}

/** Creates the topic `orders` on these clusters. On `a`, `billing` has acknowledged 4 of its 10 messages. */
function createOrders(stage: Stage, namespace: string, clusters: readonly string[]): void {
  for (const name of clusters) {
    stage.broker(name).disk.namespaces.set(namespace, { replication: clusters });
    stage.broker(name).createClassic(`${namespace}/orders`, 0);
  }
  const topic = ordersOn(stage, 'a', namespace);
  topic.subscribe('billing', 'earliest');
  const entries = Array.from({ length: 10 }, () => topic.append(stage.entry()));
  for (const { position } of entries.slice(0, 4)) topic.subscriptions.get('billing')?.acknowledgeUpTo(position, 'app');
}

/** The number of messages that a consumer of `billing` would get on `b`. */
function backlogOf(stage: Stage, namespace: string): number | undefined {
  return ordersOn(stage, 'b', namespace).subscriptions.get('billing')?.backlog;
}

it('without a job, the file is enough to verify the topics that Pulsar replicates', () =>
  onStage({}, async (stage) => {
    configure();
    createOrders(stage, 'shop/eu', NAMES);
    await pass();
    await isthmus('check');
    expect(await isthmus('verify shop/eu/*')).toContain('equal: 10 messages compared');
  }));

it('the example for disaster recovery gives the standby the backlog of the active cluster', () =>
  onStage({}, async (stage) => {
    configure('classicTopics');
    createOrders(stage, 'shop/eu', NAMES);
    await whileRunning(async () => {
      expect(backlogOf(stage, 'shop/eu')).toBe(6);
      await isthmus('switch --all --from a --to b --dry-run');
    });
  }));

it('the example for a migration creates the namespace, and its cut-over hands the backlog over', () =>
  onStage({}, async (stage) => {
    configure('moves');
    createOrders(stage, 'shop/us', ['a']);
    await whileRunning(async () => {
      await isthmus('cutover shop/us/*');
      expect(backlogOf(stage, 'shop/us')).toBe(6);
    });
  }));

it('the example for a scalable topic creates it on the other cluster, and copies its messages', () =>
  onStage({}, async (stage) => {
    configure('topics');
    const { controller } = stage.broker('a');
    controller.create(SCALABLE, 1);
    expect(await isthmus('check')).toContain('a has a scalable topic of 1 segment; b has no topic');
    await whileRunning(async () => {
      controller.segmentsOf(SCALABLE)[0]?.append(stage.entry());
      await pass();
      expect(await isthmus(`verify ${SCALABLE}`)).toContain('a -> b: equal: 1 message compared');
      // The thresholds stay, so that isthmus can merge by them.
      expect(stage.broker('a').disk.scalables.get(SCALABLE)?.autoScalePolicy).toEqual({ maxDagDepth: 0 });
    });
  }));

it('all examples together are a valid configuration without warnings', () => {
  configure(...JOBS);
  const { classicTopics, moves, topics, hints } = loadConfig(file);
  expect([classicTopics?.size, moves?.size, topics.size, hints]).toEqual([1, 1, 1, undefined]);
});
