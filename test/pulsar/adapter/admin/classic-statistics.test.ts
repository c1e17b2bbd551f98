import { expect, it } from 'vitest';
import { PulsarAdmin } from '../../../../src/pulsar/adapter/admin/index.js';
import { adminUrlOf } from '../../../world/actors/product.js';
import { Loop, Process } from '../../../world/machine/loop.js';
import { withSimulatedNode } from '../../../world/machine/replace-node.js';
import { PLAIN } from '../../../world/plan/plain.js';
import { World } from '../../../world/world.js';

const TOPIC = 'persistent://shop/eu/whole';

it('the statistics of a topic without partitions take one request, and show the partitions of its successor', async () => {
  const lines: string[] = [];
  const loop = new Loop(1, (line) => lines.push(line));
  const seen: unknown[] = [];
  const world = new World(loop, PLAIN);
  await withSimulatedNode(world.network, async () => {
    new Process(loop, 'p1').after(0, async () => {
      const admin = new PulsarAdmin({ urls: [adminUrlOf('a')] });
      await admin.classic.create(TOPIC, 0);
      await admin.layout(TOPIC);
      seen.push(await admin.classic.statistics(TOPIC));
      seen.push(lines.filter((line) => line.includes('stats')).length);
      world.broker('a').deleteTopic(TOPIC);
      await admin.classic.create(TOPIC, 2);
      seen.push(await admin.classic.statistics(TOPIC));
    });
    await loop.run(2_000);
  });
  expect(seen).toMatchObject([{ value: { isWhole: true } }, 1, { value: { count: 2 } }]);
});
