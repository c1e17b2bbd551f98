import { it, onTestFinished } from 'vitest';
import { startPostgres } from '../../../scripts/postgres/server.js';
import { cases } from '../../support/cases.js';
import { runKilledBrokers } from '../../support/killed-brokers/run.js';

// Each of the four processes sends whole batches of 100 messages.
const [messages, kills] = [cases(250) * 400, cases(20)];

it(`two clusters of two processes each deliver ${messages} messages once and in order, through splits and ${kills} kills`, async () => {
  const server = await startPostgres();
  onTestFinished(server.stop);
  await runKilledBrokers({ place: server.url, processesPerCluster: 2, messages, kills });
}, 460_000);
