import { it, onTestFinished } from 'vitest';
import { startPostgres } from '../../../scripts/postgres/server.js';
import { upgradeAndRollBack } from '../../upgrades/killed/run.js';

it('an upgrade from 0.4.0 and a rollback lose nothing in PostgreSQL, despite kills and merges', async () => {
  const server = await startPostgres();
  onTestFinished(server.stop);
  await upgradeAndRollBack(server.url);
});
