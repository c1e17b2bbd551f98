import { expect, it } from 'vitest';
import { runServiceWorld } from './service-world/world.js';

it('the loop keeps its promises in 25 random worlds whose services have limits', async () => {
  for (let seed = 1; seed <= 25; seed++) expect((await runServiceWorld(seed)).join('\n'), `seed ${seed}`).toBe('');
});
