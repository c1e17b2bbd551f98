/**
 * Times `readTopic` against `read` of the same ready store, on the same batches.
 *
 *   npm run measure -- tokens [--rows PATTERN] [--contenders PATTERN] [--rounds 3] [--scale 1] [--warm-up 0.5]
 *
 * A round reads all topics to their ends, again and again for a fifth of a second. The copies come from a real replication, which has ended.
 */
import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import { createReceiver, readTopic, replicateCluster } from 'isthmus/replication';
import { openPostgresStore } from 'isthmus/replication/postgres';
import { openSqliteStore, type ReadyStore } from 'isthmus/replication/sqlite';
import { median } from '../../harness.js';
import { Stage } from '../../race/stage.js';
import { lineOf, spreadOf } from '../columns.js';
import { readyLog } from '../logs/ready-log.js';
import { fill, type Load, topicName } from '../messages.js';
import { readOptions } from '../options.js';
import { runRounds } from '../rounds.js';
import { scaledLoad } from '../rows.js';
import { startServer } from '../server.js';

const CONTENDERS = ['read', 'readTopic'] as const;
const ROUND_MS = 200;

const LOADS: Readonly<Record<string, Load>> = {
  '50,000 of 100 B': { topics: 1, messages: 50_000, messageBytes: 100, perWrite: 100 },
  '10,000 of 1 kB': { topics: 1, messages: 10_000, messageBytes: 1_000, perWrite: 100 },
  '2,000 single commits': { topics: 1, messages: 2_000, messageBytes: 100, perWrite: 1 },
  '250 of 100 kB': { topics: 1, messages: 250, messageBytes: 100_000, perWrite: 10 },
  '100 topics, 10 of 100 B': { topics: 100, messages: 10, messageBytes: 100, perWrite: 10 },
};

const ROWS = ['PostgreSQL', 'SQLite'].flatMap((engine) =>
  ['own', 'copies'].flatMap((kind) =>
    Object.entries(LOADS).map(([name, load]) => ({ title: `${engine} ${kind}: ${name}`, engine, kind, load })),
  ),
);
const TITLE_WIDTH = Math.max(...ROWS.map(({ title }) => title.length));

const options = readOptions(ROWS, CONTENDERS);
// The server and the stage end their processes at the exit.
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1));
const server = await startServer();
const stage = new Stage(0);

function openFile(): Promise<ReadyStore> {
  return openSqliteStore(join(mkdtempSync(join(stage.folder, 'sqlite-')), 'trial.db'));
}

async function fillWithCopies(store: ReadyStore, load: Load): Promise<void> {
  const origin = await openFile();
  await fill(readyLog(origin), load);
  const stop = new AbortController();
  const peers = { west: { send: createReceiver(store, { cluster: 'west', now: Date.now }) } };
  const settings = { cluster: 'east', format: origin.format, wait, now: Date.now, onError: console.error };
  const replication = replicateCluster(origin, peers, { ...settings, signal: stop.signal });
  await replication.untilAllCopied();
  stop.abort();
  await replication.done;
  await origin.close();
}

async function countWithToken(store: ReadyStore, topic: string): Promise<number> {
  let count = 0;
  for (let token: string | undefined; ;) {
    const page = await readTopic(store, topic, { cluster: 'west', format: store.format, token });
    count += page.batches.length;
    token = page.token;
    if (page.isAtEnd) return count;
  }
}

async function countByPosition(store: ReadyStore, topic: string): Promise<number> {
  let count = 0;
  for await (const page of readyLog(store).read(topic)) count += page.length;
  return count;
}

/** Returns the milliseconds of one pass over all topics. */
async function timeReads(store: ReadyStore, load: Load, countOf: typeof countWithToken): Promise<number> {
  const startMs = performance.now();
  let passes = 0;
  for (; performance.now() - startMs < ROUND_MS; passes++) {
    for (let topic = 0; topic < load.topics; topic++) {
      const count = await countOf(store, topicName(topic));
      if (count !== load.messages) throw new Error(`expected ${load.messages} messages, found ${count}`);
    }
  }
  return (performance.now() - startMs) / passes;
}

async function runRow({ title, engine, kind, load: fullLoad }: (typeof ROWS)[number]): Promise<string> {
  const load = scaledLoad(fullLoad, options.scale);
  const database = engine === 'PostgreSQL' ? await server.createDatabase(10) : undefined;
  const store = await (database === undefined ? openFile() : openPostgresStore(database.pool));
  await (kind === 'own' ? fill(readyLog(store), load) : fillWithCopies(store, load));
  const results = await runRounds(options, (name) =>
    timeReads(store, load, name === 'read' ? countByPosition : countWithToken),
  );
  await store.close();
  await database?.drop();
  const [plain = [], withToken = []] = CONTENDERS.map((name) => results.get(name));
  const cells = [median(plain), spreadOf(plain), median(withToken), spreadOf(withToken)];
  return lineOf(title, TITLE_WIDTH, [...cells, median(withToken) / median(plain)]);
}

console.log(`Node ${process.versions.node}, PostgreSQL ${server.version}, rounds: ${options.rounds}`);
console.log('The times are medians. The spread is the slowest round, divided by the fastest.\n');
console.log(lineOf('batches', TITLE_WIDTH, ['read ms', 'spread', 'readTopic ms', 'spread', 'ratio']));
try {
  for (const row of options.rows) console.log(await runRow(row));
} finally {
  await stage.close();
  await server.stop();
}
