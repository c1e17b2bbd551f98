/** `npm run demo:kafka` starts Kafka and PostgreSQL, and runs examples/kafka between them. */
import { startServers } from './stage.js';
import { tellStory } from './story.js';

for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1));
try {
  console.log('starting Kafka and PostgreSQL; the first run also downloads Kafka');
  const servers = await startServers();
  await tellStory(servers, (event, records) => console.log(`${event}: ${records} records, each once and in order`));
  await servers.stop();
} catch (error) {
  console.error(error instanceof Error ? error.message : error);
  process.exit(1);
}
