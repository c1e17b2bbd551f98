/** Copies a Kafka topic to a sharded PostgreSQL table. It can be killed at any time, and several can run at once. */
import { setTimeout as wait } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { forwardTopic, type ShardStatus } from 'isthmus/forwarding';
import { offsetOf, openTopic } from './reader.js';
import { openStore } from './store.js';
import { connect, createTables, reshape, transactionsOf } from './table.js';

const USAGE = `main.ts --postgres URL --brokers HOST:PORT,... --topic NAME [--segments 4] [--group NAME] [--set-aside] [--accept-loss]
main.ts --postgres URL --split SEGMENT`;
/** Both clients wrap their errors, so the innermost message is added. */
function textOf(error: Error, outer = error.message): string {
  const inner = error instanceof AggregateError ? error.errors[0] : error.cause;
  if (inner instanceof Error) return textOf(inner, outer);
  return outer.includes(error.message) ? outer : `${outer} (${error.message})`;
}
process.on('uncaughtException', (error) => {
  console.error(textOf(error));
  process.exit(1);
});
const [text, flag] = [
  { type: 'string', default: '' },
  { type: 'boolean', default: false },
] as const;
const places = { postgres: text, brokers: text, topic: text, group: text, split: text };
const { values: given } = parseArgs({
  options: { ...places, segments: { ...text, default: '4' }, 'set-aside': flag, 'accept-loss': flag },
});
if (!given.postgres || !(given.split || (given.brokers && given.topic))) throw new Error(USAGE);

const transact = transactionsOf(connect(given.postgres));
if (given.split) {
  if (!/^\d+$/.test(given.split)) throw new Error(`--split ${given.split}: must be an id in the table segments`);
  await transact((query) => reshape(query, [Number(given.split)], 2));
  process.exit();
}
await transact((query) => createTables(query, Number(given.segments)));

let shown = { line: '', atMs: 0 };
function showLag(shards: readonly ShardStatus[]): void {
  const lags = shards.map(({ confirmed, last }) =>
    Math.max(0, Number(offsetOf(last ?? -1n) - offsetOf(confirmed ?? -1n))),
  );
  const count = (wanted: ShardStatus['state']) => shards.filter(({ state }) => state === wanted).length;
  const isKnown = shards.length > 0 && shards.every(({ last }) => last !== undefined);
  const lag = isKnown ? lags.reduce((sum, one) => sum + one, 0) : 'unknown';
  const line = `${shards.length} partitions: ${count('starting')} starting, ${count('stopped')} stopped, lag ${lag}`;
  if (line === shown.line && Date.now() < shown.atMs + 60_000) return;
  shown = { line, atMs: Date.now() };
  console.log(line);
}

const stop = new AbortController();
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => stop.abort());
const topic = openTopic(given.brokers.split(','), given.topic, {
  group: given.group,
  acceptsLoss: given['accept-loss'],
});
await forwardTopic(topic.shards, openStore(transact, { setsAside: given['set-aside'] }), {
  wait,
  signal: stop.signal,
  maxBytesInFlight: 8 << 20,
  onStatus: showLag,
  onError(report) {
    const { code, after = -1n, upTo = -1n } = report;
    // After an election, the last position has a new epoch, although no record may have come.
    if (code !== 'stalled' || offsetOf(upTo) > offsetOf(after)) console.error(`${code}: ${textOf(report)}`);
  },
});
await topic.close();
process.exit();
