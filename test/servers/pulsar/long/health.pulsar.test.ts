/** Tests on real clusters that the status, the metrics, the alerts and the log are not green while replication is held up. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { freePort } from '../../../../scripts/free-ports.js';
import type { ReplicatorProcess } from '../../../../scripts/real-brokers/replicator.js';
import { rest } from '../../../../scripts/real-brokers/rest.js';
import type { ProblemCode } from '../../../../src/supervisor/core/health/index.js';
import { expectAlerts } from '../../../support/promtool.js';
import { FORTH, waitFor, write } from '../scenario.js';
import { expectOk, Stage } from '../stage.js';

const LIMIT_MS = 180_000;
const SLOW = { timeout: 400_000 };

let stage: Stage;
beforeAll(async () => {
  stage = await Stage.open();
});
afterAll(() => stage?.close());

/** Creates a topic of one segment in a namespace of its own. */
async function topicAlone(name: string) {
  const namespace = `public/${name}-${Date.now().toString(36)}`;
  for (const { admin } of stage.sides) expectOk(await admin.createNamespace(namespace));
  return { topic: await stage.topic(name, 1, namespace), policies: `namespaces/${namespace}` };
}

function green(replicator: ReplicatorProcess) {
  return replicator.until(
    'the direction is up to date, without a problem',
    ({ lags, problems }) => lags?.[0]?.state === 'upToDate' && lags[0].backlog === 0 && problems?.length === 0,
    LIMIT_MS,
  );
}

/** Waits for a problem. Then expects that its alert would fire if the metrics stayed as they are. */
async function problem(replicator: ReplicatorProcess, code: ProblemCode, ...alerts: string[]) {
  const status = await replicator.until(
    code,
    ({ problems }) => problems?.some((one) => one.code === code) === true,
    LIMIT_MS,
  );
  const metrics = await (await fetch(`${replicator.url}metrics`)).text();
  expect(metrics).toContain(`isthmus_problem{code="${code}"`);
  if (alerts.length > 0) {
    const own = metrics.replace(new RegExp(`^isthmus_problem\\{(?!code="${code}").*\n`, 'gm'), '');
    expectAlerts(
      Array(12).fill(own),
      alerts.map((alert) => `${alert} ${code}`),
    );
  }
  return { ...status, lag: status.lags?.[0], found: status.problems?.find((one) => one.code === code) };
}

/** Waits until the log has the end of a problem, and expects exactly one line for its beginning before that. */
async function expectLoggedOnce(replicator: ReplicatorProcess, level: string, code: ProblemCode): Promise<void> {
  const levels = () =>
    Array.from(replicator.log.matchAll(new RegExp(`^\\S+Z (\\w+) ${code} `, 'gm')), ([, one]) => one);
  await waitFor(`the end of ${code} is logged`, () => levels().includes('info'));
  expect(levels()).toEqual([level, 'info']);
}

it.concurrent(
  'under a dispatch rate, the lag is the age of the oldest message that the source has not delivered',
  SLOW,
  async () => {
    const { topic, policies } = await topicAlone('throttled');
    const rate = { dispatchThrottlingRateInMsg: 1, dispatchThrottlingRateInByte: -1, ratePeriodInSecond: 1 };
    await rest(stage.a.broker, 'POST', `${policies}/dispatchRate`, rate);
    const replicator = await stage.replicate(topic, FORTH);
    await green(replicator);
    const beforeMs = Date.now();
    const producer = await stage.a.java.producer(`topic://${topic}`, { batching: false });
    await producer.generate({ count: 600, seed: 1 });
    await producer.close();
    const { lag, found, atMs } = await problem(replicator, 'lagging', 'IsthmusLagging');
    expect(lag?.state).toBe('behind');
    expect(lag?.lagMs).toBeGreaterThan(60_000);
    expect(lag?.lagMs).toBeLessThanOrEqual(atMs - beforeMs + 1_000);
    expect(found?.place).toEqual({ topic, from: 'a', to: 'b' });
    await rest(stage.a.broker, 'DELETE', `${policies}/dispatchRate`);
    await green(replicator);
    await expectLoggedOnce(replicator, 'warning', 'lagging');
  },
);

it.concurrent(
  'a topic that was paused while idle has a lag, also after a restart, and the log names who sent each command',
  SLOW,
  async () => {
    const { topic } = await topicAlone('paused');
    const replicator = await stage.replicate(topic, FORTH);
    await green(replicator);
    expect(await replicator.call('pause', topic)).toMatchObject({ code: 0 });
    await problem(replicator, 'paused', 'IsthmusWarning');
    expect(await replicator.call('status', '--fail-on', 'warning')).toMatchObject({
      code: 1,
      output: expect.stringContaining('paused'),
    });
    await write(stage.a, topic, { count: 300, seed: 1 });
    const writtenAtMs = Date.now();
    await replicator.until('the direction is behind', ({ lags }) => lags?.[0]?.state === 'behind', LIMIT_MS);
    await replicator.kill();
    await replicator.restart();
    await replicator.until(
      'the lag counts from before the restart',
      ({ lags, atMs }) => (lags?.[0]?.lagMs ?? 0) >= atMs - writtenAtMs - 1_000,
      LIMIT_MS,
    );
    expect(await replicator.call('resume', topic)).toMatchObject({ code: 0 });
    await green(replicator);
    expect(await replicator.call('reset', topic)).toMatchObject({ code: 0 });
    for (const command of ['pause', 'resume', 'reset']) {
      const line = new RegExp(`^\\S+Z info command ${topic} a -> b: ${command}, sent by \\S+@\\S+$`, 'm');
      await waitFor(`${command} is logged`, () => line.test(replicator.log));
    }
  },
);

it.concurrent(
  'a destination that refuses the producer is a problem with the answer of the broker, until the limit is lifted',
  SLOW,
  async () => {
    const { topic, policies } = await topicAlone('refused');
    await rest(stage.b.broker, 'POST', `${policies}/maxProducersPerTopic`, 1);
    const application = await stage.b.java.producer(`topic://${topic}`);
    await application.generate({ count: 1, seed: 1 });
    await write(stage.a, topic, { count: 50, seed: 2 });
    const replicator = await stage.replicate(topic, FORTH);
    const { found, lag } = await problem(replicator, 'destinationUnwritable', 'IsthmusBlocked');
    expect(found).toMatchObject({
      cause: expect.stringMatching(/max producers/i),
      remedy: expect.stringContaining('limit'),
    });
    expect(lag?.state).toBe('behind');
    await rest(stage.b.broker, 'DELETE', `${policies}/maxProducersPerTopic`);
    await green(replicator);
    await application.close();
    await expectLoggedOnce(replicator, 'error', 'destinationUnwritable');
  },
);

it.concurrent(
  'after a start without the destination, the cluster is the first problem, and the lag is still measured',
  SLOW,
  async () => {
    const { topic } = await topicAlone('unreachable');
    const first = await stage.replicate(topic, FORTH);
    await green(first);
    await first.stop();
    await write(stage.a, topic, { count: 50, seed: 1 });
    const { serviceUrl, adminUrl } = stage.a.broker;
    const closed = `127.0.0.1:${await freePort()}`;
    const clusters = {
      a: { serviceUrls: [serviceUrl], adminUrls: [adminUrl] },
      b: { serviceUrls: [`pulsar://${closed}`], adminUrls: [`http://${closed}`] },
    };
    const replicator = await stage.replicate(topic, { ...FORTH, clusters });
    await replicator.until('the direction is behind', ({ lags }) => lags?.[0]?.state === 'behind', LIMIT_MS);
    const { problems, lag } = await problem(replicator, 'clusterUnusable', 'IsthmusNotReplicated');
    expect(problems?.[0]).toMatchObject({ code: 'clusterUnusable', place: { cluster: 'b' } });
    expect(lag?.backlog).toBeGreaterThan(0);
  },
);

it.concurrent(
  'a topic that vanishes from the configuration is a problem, also after a restart, until its replication is ended',
  SLOW,
  async () => {
    const [{ topic }, { topic: cut }] = [await topicAlone('kept'), await topicAlone('cut')];
    const replicator = await stage.replicate(topic, { ...FORTH, topics: [topic, cut] });
    await replicator.until(
      'both run',
      ({ lags }) => lags?.filter(({ state }) => state === 'upToDate').length === 2,
      LIMIT_MS,
    );
    replicator.configure({ topics: [topic] });
    const { found } = await problem(replicator, 'topicRemoved', 'IsthmusWarning');
    expect(found).toMatchObject({ place: { topic: cut }, command: ['end', cut] });
    await replicator.kill();
    await replicator.restart();
    await problem(replicator, 'topicRemoved');
    expect(await replicator.call('end', cut, '--yes')).toMatchObject({ code: 0 });
    await green(replicator);
  },
);
