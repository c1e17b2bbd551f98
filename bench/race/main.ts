/**
 * Races `replicateCluster` against the stream mirror of NATS JetStream. Each contender has two server processes.
 *
 *   npm run race -- [--rows PATTERN] [--contenders PATTERN] [--rounds 3] [--scale 1] [--warm-up 1] [--node=FLAG ...]
 *
 * `--scale` multiplies the units. `--warm-up` is the share of the load that each contender copies before the measurement.
 * `--node` gives a flag such as `--cpu-prof` to the servers on Node. NATS_SERVER names the program.
 *
 *   JetStream  file storage, and a leaf node connection. It has no batches, so one of our batches is one message of that size there.
 *   lean       `replicateCluster` with its defaults, on a log in a file and frames over TCP. Like JetStream, it does not flush.
 *              Unlike JetStream, it stores no checksums.
 *   bare       the same host with a plain loop, which survives no failure. It shows what the host itself costs.
 *   tutorial   the broker of examples/tutorial, on LMDB and HTTP. It flushes each transaction.
 */
import { hostPair } from './host-pair.js';
import { startJetStream } from './jetstream-pair.js';
import { natsVersion } from './nats-server.js';
import { readOptions } from './options.js';
import type { StartPair } from './pair.js';
import type { Contender } from './rows.js';
import { HEADING, linesOf } from './table.js';
import { type Result, runTrial } from './trial.js';

const { rows, rounds, warmUp, nodeFlags } = readOptions();
const starts: Record<Contender, StartPair> = {
  JetStream: startJetStream,
  lean: hostPair('lean-server', nodeFlags),
  bare: hostPair('lean-server', nodeFlags, true),
  tutorial: hostPair('tutorial-server', nodeFlags),
};
// A stage ends its servers at the exit.
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1));

const hasJetStream = rows.some(({ contenders }) => contenders.includes('JetStream'));
console.log(`Node ${process.versions.node}${hasJetStream ? `, nats-server ${natsVersion()}` : ''}, rounds: ${rounds}`);
console.log('The figures are medians, and the ratios are to JetStream. At a steady rate, ms is the median delay.\n');
console.log(HEADING);
for (const row of rows) {
  const results = new Map<Contender, Result[]>(row.contenders.map((name) => [name, []]));
  for (let round = 0; round < rounds; round++) {
    for (const [name, ofContender] of results) ofContender.push(await runTrial(row, starts[name], warmUp));
  }
  for (const line of linesOf(row, results)) console.log(line);
}
console.log(`\nEach destination had the right count and order. The race took ${Math.round(process.uptime())} s.`);
