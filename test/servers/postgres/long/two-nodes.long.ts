import { it } from 'vitest';
import { runTwoNodes } from '../two-nodes/run.js';

it('three clusters of two nodes with 1,000 topics store each surviving message once and in order, after a kill, a deploy and a failover', async () => {
  await runTwoNodes({ topics: 1_000, writesPerStep: 50 });
}, 1_800_000);
