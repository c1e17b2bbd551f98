/**
 * Races the ready store and the ready transport against the logical replication of PostgreSQL. Each cluster has its own server, which
 * flushes each commit. It is an installed PostgreSQL of version 18 or later, or otherwise that version from conda-forge.
 *
 *   npm run measure -- postgres-race [--rows PATTERN] [--contenders PATTERN] [--rounds 3] [--scale 1] [--warm-up 0.5] [--node=FLAG ...]
 *
 * `--scale` multiplies the topics, or the messages of a single topic. `--warm-up` is the size of a first round that does not count.
 * `--node` gives a flag such as `--cpu-prof` to the two processes of isthmus, which are new for each row.
 *
 *   streaming  a subscription in each direction, with `synchronous_commit = on` and `binary`. Its table has one row for each message.
 *   new        a new subscription, which copies that table. It has no steady rows.
 *   isthmus    a process of Node for each cluster, with the default options. Each cluster is a peer of the other.
 *
 * The time for a backlog begins with the start of the subscription's worker, or with the call of `replicateCluster`. So it includes the
 * first round trips of both. A steady row has 100 writes of 1 kB a second over 1,000 topics. This process is the producer.
 */
import { Stage } from '../race/stage.js';
import { isthmusPair } from './isthmus-pair.js';
import { logicalPair } from './logical-pair.js';
import { readOptions } from './options.js';
import type { OpenPair } from './pair.js';
import { runRounds } from './rounds.js';
import { CONTENDERS, type Contender, ROWS, type Row, scaled } from './rows.js';
import { startServer } from './server.js';
import { HEADING, LEGEND, linesOf } from './table.js';
import { runTrial } from './trial.js';

const options = readOptions(ROWS, CONTENDERS);
// The servers and the stages end their processes at the exit.
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1));
const servers = [await startServer(), await startServer()] as const;

async function runRow(row: Row): Promise<string[]> {
  const stage = new Stage(row.roundTripMs);
  const contenders = options.contenders.filter((name) => name !== 'new' || row.steadyWrites === 0);
  const pairs: Record<Contender, OpenPair> = {
    streaming: await logicalPair(stage, servers, 'streaming'),
    new: await logicalPair(stage, servers, 'new'),
    isthmus: await isthmusPair(stage, options.nodeFlags),
  };
  const results = await runRounds({ ...options, contenders }, (name, scale) =>
    runTrial(stage, servers, pairs[name], scaled(row, scale)),
  );
  await stage.close();
  return linesOf(row, results);
}

console.log(`Node ${process.versions.node}, PostgreSQL ${servers[0].version}, rounds: ${options.rounds}`);
console.log(`${LEGEND}\n\n${HEADING}`);
try {
  for (const row of options.rows) console.log((await runRow(row)).join('\n'));
  console.log(`\nEach trial had the right count, content and order. The race took ${Math.round(process.uptime())} s.`);
} finally {
  await Promise.all(servers.map((server) => server.stop()));
}
