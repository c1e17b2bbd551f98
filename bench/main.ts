/**
 * Runs all benchmarks and prints one table. `--json` writes the rows to bench.json, `--only TEXT` runs only the suite
 * with that name, or else those whose name contains the text.
 */
import { writeFileSync } from 'node:fs';
import { cpus } from 'node:os';
import { ageRows } from './age.js';
import { clusterSuites } from './cluster.js';
import { configurationRows } from './configuration.js';
import { convergenceRows } from './convergence.js';
import { dedupRows } from './dedup.js';
import { printRows, type Row } from './harness.js';
import { hashRows } from './hash.js';
import { hostRows } from './hosts.js';
import { startPeer } from './java-peer.js';
import { kafkaRows } from './kafka.js';
import { layoutRows } from './layout.js';
import { loopRows } from './loop.js';
import { memoryRows } from './memory.js';
import { postgresRows } from './postgres.js';
import { postgresTopicRows } from './postgres-topics.js';
import { readBackRows } from './read-back.js';
import { rebatchRows } from './rebatch.js';
import { replicatorRows } from './replicator.js';
import { sendQueueRows } from './send-queue.js';
import { senderRows } from './sender.js';
import { spanRows } from './spans.js';
import { stormRows } from './storm.js';
import { verbatimRows } from './verbatim.js';
import { wideSuites } from './wide.js';

const json = process.argv.includes('--json');
const only = process.argv[process.argv.indexOf('--only') + 1];
const suites = {
  verbatim: verbatimRows,
  rebatch: rebatchRows,
  hash: hashRows,
  layout: layoutRows,
  convergence: convergenceRows,
  dedup: dedupRows,
  queue: sendQueueRows,
  loop: loopRows,
  ...clusterSuites,
  ...wideSuites,
  replicator: replicatorRows,
  hosts: hostRows,
  spans: spanRows,
  kafka: kafkaRows,
  readBack: readBackRows,
  postgres: postgresRows,
  storageTopics: postgresTopicRows,
  sender: senderRows,
  storm: stormRows,
  memory: memoryRows,
  configuration: configurationRows,
  age: ageRows,
};

const isNamed = (name: string) => (Object.hasOwn(suites, only ?? '') ? name === only : name.includes(only ?? ''));
const chosen = Object.entries(suites).filter(([name]) => !process.argv.includes('--only') || isNamed(name));
// The first start of the Java peer builds it, so only the suites that take it as their argument wait for that.
const peer = chosen.some(([, suite]) => suite.length > 0) ? await startPeer() : undefined;
if (typeof peer === 'string') console.error(`no comparison with Pulsar's own classes: ${peer}`);
const rows: Row[] = [];
for (const [name, suite] of chosen) {
  console.error(`measuring ${name} ...`);
  rows.push(...(await suite(typeof peer === 'string' ? undefined : peer)));
}
if (typeof peer === 'object') await peer.stop();

if (json) {
  const machine = { node: process.version, cpu: cpus()[0]?.model, cores: cpus().length };
  writeFileSync('bench.json', `${JSON.stringify({ machine, rows }, null, 2)}\n`);
  console.error('written to bench.json');
} else {
  printRows(rows);
}
