import { it } from 'vitest';
import { restAndUnwokenWrite } from './named-changes.js';

it('10,000 quiet topics cost at most 5 calls a second, and a write without wake arrives within a second', async () => {
  await restAndUnwokenWrite(10_000);
}, 300_000);
