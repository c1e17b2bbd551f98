/** A standby that deletes a ledger moves the cursor of its mirror, as a consumer would. The active cluster ends that doubt. */
import { expect } from 'vitest';
import { story } from './guard-scene.js';
import { wait } from './standby-stage.js';

story('a calm mirror follows within one round after a doubt', { retaining: ['a'] }, async (scene) => {
  scene.active.connect();
  await wait(40);
  scene.standby.unload();
  await scene.stage.write('a', 1);
  scene.active.consume();
  expect(scene.standby.open).toHaveLength(1);
  await wait(13);
  expect(scene.standby.open).toEqual([]);
});
