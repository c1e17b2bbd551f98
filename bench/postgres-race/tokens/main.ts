/**
 * Times `readTopic` against `read` of the same ready store, on the same batches.
 *
 *   npm run measure -- tokens [--rows PATTERN] [--contenders PATTERN] [--rounds 3] [--scale 1] [--warm-up 0.5]
 *
 * A round reads one topic to its end, again and again for a fifth of a second. The copies come from a real replication, which has ended.
 */
import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import { createReceiver, readTopic, replicateCluster, type SourcePosition } from 'isthmus/replication';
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

const IDLE: Load = { topics: 1, messages: 10, messageBytes: 100, perWrite: 10 };
const LOADS: Readonly<Record<string, Load>> = {
  '50,000 of 100 B': { topics: 1, messages: 50_000, messageBytes: 100, perWrite: 100 },
  '10,000 of 1 kB': { topics: 1, messages: 10_000, messageBytes: 1_000, perWrite: 100 },
  '2,000 single commits': { topics: 1, messages: 2_000, messageBytes: 100, perWrite: 1 },
  '250 of 100 kB': { topics: 1, messages: 250, messageBytes: 100_000, perWrite: 10 },
  'a poll at the end': IDLE,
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

/** Reads to the end of the topic, and returns the number of batches. It goes on from its last call. */
type Consumer = () => Promise<number>;

function withToken(store: ReadyStore, topic: string): Consumer {
  let token: string | undefined;
  return async () => {
    for (let count = 0; ;) {
      const page = await readTopic(store, topic, { cluster: 'west', format: store.format, token });
      count += page.batches.length;
      token = page.token;
      if (page.isAtEnd) return count;
    }
  };
}

function byPosition(store: ReadyStore, topic: string): Consumer {
  let after: SourcePosition | undefined;
  return async () => {
    for (let count = 0; ;) {
      const { batches } = await store.read(topic, { after });
      if (batches.length === 0) return count;
      count += batches.length;
      after = batches.at(-1)?.position;
    }
  };
}

/** Returns the milliseconds of one pass. Without `isIdle`, each pass has a new consumer. */
async function timeReads(newConsumer: () => Consumer, messages: number, isIdle: boolean): Promise<number> {
  const idle = newConsumer();
  await idle();
  const startMs = performance.now();
  let passes = 0;
  for (; performance.now() - startMs < ROUND_MS; passes++) {
    const count = await (isIdle ? idle() : newConsumer()());
    if (count !== (isIdle ? 0 : messages)) throw new Error(`a pass has found ${count} of ${messages} messages`);
  }
  return (performance.now() - startMs) / passes;
}

async function runRow({ title, engine, kind, load: fullLoad }: (typeof ROWS)[number]): Promise<string> {
  const load = scaledLoad(fullLoad, options.scale);
  const database = engine === 'PostgreSQL' ? await server.createDatabase(10) : undefined;
  const store = await (database === undefined ? openFile() : openPostgresStore(database.pool));
  await (kind === 'own' ? fill(readyLog(store), load) : fillWithCopies(store, load));
  const results = await runRounds(options, (name) => {
    const newConsumer = () => (name === 'read' ? byPosition : withToken)(store, topicName(0));
    return timeReads(newConsumer, load.messages, fullLoad === IDLE);
  });
  await store.close();
  await database?.drop();
  const [plain = [], ofToken = []] = CONTENDERS.map((name) => results.get(name));
  const cells = [median(plain), spreadOf(plain), median(ofToken), spreadOf(ofToken)];
  return lineOf(title, TITLE_WIDTH, [...cells, median(ofToken) / median(plain)]);
}

console.log(`Node ${process.versions.node}, PostgreSQL ${server.version}, rounds: ${options.rounds}`);
console.log('The times are medians. The spread is the slowest round, divided by the fastest.\n');
console.log(lineOf('batches', TITLE_WIDTH, ['read ms', 'spread', 'token ms', 'spread', 'ratio']));
try {
  for (const row of options.rows) console.log(await runRow(row));
} finally {
  await stage.close();
  await server.stop();
}
