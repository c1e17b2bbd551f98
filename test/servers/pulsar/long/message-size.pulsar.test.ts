/** Tests clusters whose brokers have different limits for the size of a message. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { startBrokers } from '../../../../scripts/real-brokers/brokers.js';
import { expectEqual, FORTH, settle, stored } from '../scenario.js';
import { Stage } from '../stage.js';

const MIB = 1024 * 1024;
let stage: Stage;
beforeAll(async () => {
  stage = await Stage.open(await startBrokers(2, (i) => (i === 0 ? {} : { maxMessageBytes: MIB })));
});
afterAll(() => stage?.close());

it('a batch that is too large for the destination is divided, even if it is the first entry after a start', async () => {
  const topic = await stage.topic('large-batches', 1);
  const batches = { batchMessages: 1_000, batchBytes: 3 * MIB, batchDelayMs: 2_000 };
  const producer = await stage.a.java.producer(`topic://${topic}`, batches);
  const load = { count: 80, seed: 1, minBytes: 60_000, maxBytes: 60_000, compressible: false, tally: 'large' };
  expect(await producer.generate({ ...load, name: 'large' })).toMatchObject({ stored: 80, failed: 0 });
  await producer.close();
  const sizes = (await stored(stage.a, topic)).map(({ bytes }) => bytes);
  expect(Math.max(...sizes)).toBeGreaterThan(MIB);
  const replicator = await stage.replicate(topic, FORTH);
  await settle(stage, topic, replicator);
  await expectEqual(stage, topic, ['large'], 80);
});
