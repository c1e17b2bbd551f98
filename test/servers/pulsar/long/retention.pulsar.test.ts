/** Layout changes and restarts while the destination retains much: the program must not read what is retained. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { ReplicatorProcess } from '../../../../scripts/real-brokers/replicator.js';
import { layWire, type Wire } from '../remote-stage.js';
import { backlogsOf, FORTH, settle, waitFor, write } from '../scenario.js';
import { CHECK, expectOk, type Side, Stage } from '../stage.js';

const MB = 1_000_000;
const MESSAGE_BYTES = 100_000;

let stage: Stage;
let wire: Wire;
let replicator: ReplicatorProcess | undefined;
beforeAll(async () => {
  stage = await Stage.open({ quickTakeOver: true });
  wire = await layWire(stage.b.broker.serviceUrl);
});
afterAll(async () => {
  await replicator?.stop();
  wire?.close();
  await stage?.close();
});

it('with 200 MB retained on the destination, splits and a restart each make the program read less than 2 MB there', async () => {
  const { a, b } = stage;
  const topic = await stage.topic('retained', 1);
  const start = () =>
    ReplicatorProcess.start({
      clusters: [a.broker, { ...b.broker, serviceUrl: wire.serviceUrl }],
      topics: [topic],
      name: 'one',
      more: { stateNamespace: `public/state-${topic.split('/').at(-1)}`, ...FORTH },
    });
  replicator = await start();
  const producer = await a.java.producer(`topic://${topic}`, {});
  const load = { count: (200 * MB) / MESSAGE_BYTES, seed: 1, minBytes: MESSAGE_BYTES, maxBytes: MESSAGE_BYTES };
  expect(await producer.generate({ ...load, compressible: false, ratePerSecond: 200 })).toMatchObject({ failed: 0 });
  await producer.close();
  await settle(stage, topic, replicator);
  expect(wire.bytes.sent).toBeGreaterThan(200 * MB);

  const activeOf = async ({ admin }: Side) => expectOk(await admin.scalableLayout(topic)).active;
  const retained = async () => [...(await backlogsOf(b, topic, CHECK)).values()].reduce((sum, one) => sum + one, 0);
  const split = async (side: Side) => {
    const before = await activeOf(side);
    expectOk(await side.admin.split(topic, before[0]?.segmentId ?? 0));
    await waitFor('both clusters have split', async () =>
      (await Promise.all([a, b].map(activeOf))).every(({ length }) => length > before.length),
    );
  };
  const changes = {
    'a split on the source': () => split(a),
    'a split on the destination': () => split(b),
    'a restart': async () => {
      await replicator?.stop();
      replicator = await start();
    },
  };
  let seed = 2;
  for (const [what, change] of Object.entries(changes)) {
    const [received, entries] = [wire.bytes.received, await retained()];
    await Promise.all([change(), write(a, topic, { count: 300, seed: seed++, ratePerSecond: 100 })]);
    await write(a, topic, { count: 100, seed: seed++ });
    await settle(stage, topic, replicator);
    expect(await retained(), what).toBeGreaterThan(entries);
    expect(wire.bytes.received - received, what).toBeLessThan(2 * MB);
  }
});
