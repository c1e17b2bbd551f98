import { it, onTestFinished } from 'vitest';
import { startPostgres } from '../../../scripts/postgres/server.js';
import { runKilledBrokers } from '../../support/killed-brokers/run.js';

it('two clusters of two processes each deliver 100,000 messages once and in order, through splits and twenty kills', async () => {
  const server = await startPostgres();
  onTestFinished(server.stop);
  await runKilledBrokers({ place: server.url, processesPerCluster: 2, messages: 100_000, kills: 20 });
}, 460_000);
