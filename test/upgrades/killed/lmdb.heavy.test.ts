import { it, onTestFinished } from 'vitest';
import { storeFolder } from '../../support/lmdb.js';
import { upgradeAndRollBack } from './run.js';

it('an upgrade from 0.4.0 and a rollback lose nothing in an lmdbStorage, despite kills and merges', async () => {
  const folder = storeFolder();
  onTestFinished(() => folder.remove());
  await upgradeAndRollBack(folder.path);
}, 300_000);
