/** The sending side for a topic: starts and stops a copier for each listed shard. */

import { checkInteger } from '../errors.js';
import { checkFunctions, refuse } from './contract/checks.js';
import type { ForwardTopicOptions } from './contract/options.js';
import type { ListShards, TopicDestination, TopicShard } from './contract/topic.js';
import { Budget } from './flow/budget.js';
import { Transactions } from './flow/transactions.js';
import { LayoutWatch } from './running/layout-watch.js';
import { checkHost, Run, TICK_MS } from './running/run.js';
import type { Shared } from './running/shared.js';
import { checkedSource, type Source } from './running/source.js';
import { Copier } from './sending/copier.js';

/** The most shards of one list. Each keeps a lane for each segment that it reaches. */
const MAX_SHARDS = 20_000;
const LIST_EVERY_MS = 1_000;

/**
 * Copies the listed shards to a destination until the signal aborts: each record once, in the order of its key, and parents before
 * their children. It retries failed calls, follows splits and merges on both sides, and heals a restore of the destination. A shard
 * that cannot go on stops only itself and its descendants. Several processes may list the same shard, or divide a topic. Rejects with
 * `invalidArgument` or `invalidLayout`.
 *
 * @param shards - Returns the shards that this process should copy, at most 20,000. It is called once a second. A stopped shard starts
 * again when it returns to the list, or when its `startAfter` changes.
 *
 * @example
 * ```ts
 * function copy<Row>(shards: TopicShard<Row>[], destination: TopicDestination<Row>, signal: AbortSignal) {
 *   const wait = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));
 *   return forwardTopic(() => shards, destination, { wait, signal, onError: console.error });
 * }
 * ```
 */
export async function forwardTopic<Item, Whole extends Iterable<Item> = readonly Item[]>(
  shards: ListShards<Item, Whole>,
  destination: TopicDestination<Item, Whole>,
  options: ForwardTopicOptions,
): Promise<void> {
  if (typeof shards !== 'function') refuse('shards', shards, 'must be a function');
  checkFunctions('destination', destination, 'hashOf', 'positionOf', 'layout', 'storeSpans');
  checkHost(options);
  if (options.onStatus !== undefined) checkFunctions('options', options, 'onStatus');
  const run = new Run(options);
  const maxJoinedBytes = checkInteger('maxJoinedBytes', options.maxJoinedBytes ?? 2 ** 20);
  const transactions = new Transactions(run, destination, maxJoinedBytes);
  const copiers = new Map<string, Copier<Item, Whole>>();
  let children = new Map<string, string[]>();
  const shared: Shared<Item, Whole> = {
    format: destination,
    budget: new Budget(run, checkInteger('maxBytesInFlight', options.maxBytesInFlight ?? 16 * 2 ** 20, 1)),
    maxJoinedBytes,
    checkEveryMs: checkInteger('checkEveryMs', options.checkEveryMs ?? 10_000, TICK_MS),
    layout: new LayoutWatch(
      run,
      () => destination.layout(),
      () => copiers.forEach((copier) => void copier.takeLayout()),
    ),
    reads: new Map(),
    store: (offer, bytes, sender) => transactions.store(offer, bytes, sender),
    topic: {
      lists: (source) => copiers.has(source),
      onEnded: (source) => children.get(source)?.forEach((child) => void copiers.get(child)?.askAgain()),
    },
  };

  async function follow(): Promise<void> {
    const listed = checkedList(await run.insist('the list of shards', shards), copiers);
    for (const [name, copier] of copiers) {
      const source = listed.get(name);
      if (source !== undefined && !mustRestart(copier, source)) continue;
      copier.run.end();
      copiers.delete(name);
    }
    children = new Map();
    const added: Copier<Item, Whole>[] = [];
    for (const [name, source] of listed) {
      for (const parent of source.parents) children.set(parent.source, [...(children.get(parent.source) ?? []), name]);
      if (copiers.has(name)) continue;
      const copier = new Copier(new Run(options, name, run), source, shared);
      copiers.set(name, copier);
      added.push(copier);
    }
    for (const copier of added) void copier.copy();
  }

  run.start(async () => {
    await follow();
    run.every(LIST_EVERY_MS, follow);
  });
  const { onStatus } = options;
  if (onStatus !== undefined) {
    run.every(LIST_EVERY_MS, async () => {
      for (const copier of copiers.values()) copier.advance();
      onStatus(Array.from(copiers.values(), (copier) => copier.status()));
    });
  }
  run.keepTime();
  await run.done.finally(() => Promise.all(Array.from(shared.reads.values(), ({ done }) => done)));
}

function checkedList<Item, Whole extends Iterable<Item>>(
  list: readonly TopicShard<Item, Whole>[],
  copiers: ReadonlyMap<string, Copier<Item, Whole>>,
): Map<string, Source<Item, Whole>> {
  if (!Array.isArray(list)) refuse('the list of shards', list, 'must be a list');
  checkInteger('the number of shards', list.length, 0, MAX_SHARDS);
  const sources = new Map<string, Source<Item, Whole>>();
  for (const log of list as readonly TopicShard<Item, Whole>[]) {
    const copier = copiers.get(log?.source);
    const isSame = copier !== undefined && copier.source.log === log && copier.run.stopped === undefined;
    const source = isSame
      ? copier.source
      : checkedSource<Item, Whole>({ log, read: (...given) => log.read(...given) }, log?.parents);
    if (sources.has(log.source)) refuse('source', log.source, 'must be in the list only once');
    sources.set(log.source, source);
  }
  return sources;
}

function mustRestart<Item, Whole extends Iterable<Item>>(
  { source, run }: Copier<Item, Whole>,
  listed: Source<Item, Whole>,
): boolean {
  if (run.stopped !== undefined && listed.isNew && (!source.isNew || listed.start !== source.start)) return true;
  const textOf = ({ origin, parents }: Source<Item, Whole>) => JSON.stringify([origin, parents]);
  return listed !== source && textOf(listed) !== textOf(source);
}
