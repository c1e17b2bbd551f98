/**
 * Times appends, reads and retention of both ready stores against plain INSERT, SELECT and DELETE, on a table with one row for each message.
 * Each commit is flushed.
 *
 *   npm run measure -- stores [--rows PATTERN] [--contenders PATTERN] [--rounds 3] [--scale 1] [--warm-up 0.5] [--node=FLAG ...]
 *
 * The options are those of ../main.ts. Another process runs `replicateCluster` on the ready store, so that the notifications count.
 * That replication has no peer, because the copying would take the cores from the producers. `--node` gives a flag to that process.
 * The timed calls run in this process. For its profile, start dist/bench/postgres-race/stores.js with `node --cpu-prof`.
 */
import { median } from '../../harness.js';
import { Stage } from '../../race/stage.js';
import { lineOf, spreadOf } from '../columns.js';
import { NodeProcess } from '../node-process.js';
import { readOptions } from '../options.js';
import { runRounds } from '../rounds.js';
import { startServer } from '../server.js';
import { ROWS, type Row } from './rows.js';
import { CONTENDERS, runOnPostgres, runOnSqlite } from './trial.js';

const TITLE_WIDTH = Math.max(...ROWS.map(({ title }) => title.length));

const options = readOptions(ROWS, CONTENDERS);
// The server and the stage end their processes at the exit.
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1));
const server = await startServer();
const stage = new Stage(0);
const listener = new NodeProcess(stage, options.nodeFlags);

async function runRow({ title, engine, task }: Row): Promise<string> {
  const results = await runRounds(options, (contender, scale) => {
    const trial = { contender, task, scale, listener };
    return engine === 'PostgreSQL' ? runOnPostgres(server, trial) : runOnSqlite(stage.folder, trial);
  });
  const [plain = [], isthmus = []] = CONTENDERS.map((name) => results.get(name));
  const cells = [median(plain), spreadOf(plain), median(isthmus), spreadOf(isthmus), median(isthmus) / median(plain)];
  return lineOf(title, TITLE_WIDTH, cells);
}

const versions = `Node ${process.versions.node}, PostgreSQL ${server.version}, SQLite ${process.versions.sqlite}`;
console.log(`${versions}, rounds: ${options.rounds}`);
console.log('The times are medians. The spread is the slowest round, divided by the fastest.\n');
console.log(lineOf('task', TITLE_WIDTH, ['plain ms', 'spread', 'isthmus ms', 'spread', 'ratio']));
try {
  for (const row of options.rows) console.log(await runRow(row));
  console.log(`\nEach trial had the right count, content and order. All took ${Math.round(process.uptime())} s.`);
} finally {
  await stage.close();
  await server.stop();
}
