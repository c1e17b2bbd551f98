/** The remote of the simulated switches must follow the rules of its port, or the replicator rightly reports a restore. */
import { expect, it } from 'vitest';
import { SimulatedCluster } from './switching/cluster.js';
import { SimulatedDirection } from './switching/direction.js';
import { SwitchingWorld } from './switching/world.js';

it('a simulated destination that splits and prunes its first segment does not look restored', async () => {
  const { clock, timeline } = new SwitchingWorld(1, () => undefined);
  const from = new SimulatedCluster('a', 1, true, clock.now);
  const to = new SimulatedCluster('b', 1, true, clock.now);
  const direction = new SimulatedDirection(from, to, { clock, random: { next: () => 0.5 } });
  async function run(seconds: number): Promise<void> {
    for (let i = 0; i < seconds; i++) {
      direction.step(10);
      await timeline.advance(1_000);
    }
  }
  from.publish([{ name: 'a0', key: 'k0' }], []);
  await run(5);
  to.changeLayout(0);
  to.prune(to.segments.get(0) ?? expect.unreachable());
  await run(60);
  const cursor = to.cursors.get('a')?.get(0);
  expect([cursor?.settled?.entryId, cursor?.stepBack, to.unacknowledged]).toEqual([0n, undefined, []]);
});
