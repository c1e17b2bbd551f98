/** The sending side for a topic: what its shards share, and the work that it repeats. */

import { checkFunctions, checkInteger } from '../../modules/errors.js';
import { refuse } from './contract/checks.js';
import type { ForwardTopicOptions } from './contract/options.js';
import type { ListShards, TopicDestination } from './contract/topic.js';
import { Budget } from './flow/budget.js';
import { idleAdvanceMs } from './flow/idle-advance.js';
import { SizeGuess } from './flow/size-guess.js';
import { Transactions } from './flow/transactions.js';
import { checkHost, ForwardingRun, TICK_MS } from './running/forwarding-run.js';
import { LayoutWatch } from './running/layout-watch.js';
import { TOPIC_RULES } from './running/rules.js';
import type { Shared } from './running/shared.js';
import { ShardList } from './sending/shard-list.js';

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
  const run = new ForwardingRun(options);
  const maxJoinedBytes = checkInteger('maxJoinedBytes', options.maxJoinedBytes ?? 2 ** 20);
  const isNamed = options.maxJoinedBytes !== undefined;
  const sizeGuess = new SizeGuess(run, isNamed);
  const transactions = new Transactions(run, destination, { bytes: maxJoinedBytes, isNamed, sizeGuess });
  const maxBytesInFlight = checkInteger('maxBytesInFlight', options.maxBytesInFlight ?? 16 * 2 ** 20, 1);
  const budget = new Budget(maxBytesInFlight, maxJoinedBytes === 0 ? maxBytesInFlight : maxJoinedBytes);
  const takeLayout = (): void => {
    for (const copier of list.copiers) copier.takeLayout();
  };
  const shared: Shared<Item, Whole> = {
    rules: TOPIC_RULES,
    format: destination,
    budget,
    maxJoinedBytes,
    sizeGuess,
    checkEveryMs: checkInteger('checkEveryMs', options.checkEveryMs ?? 10_000, TICK_MS),
    layout: new LayoutWatch(run, () => destination.layout(), takeLayout),
    reads: new Map(),
    store: (offer, bytes, sender, readBytes) => transactions.store(offer, bytes, sender, readBytes),
    awaitRetry: (segmentId, failures, sender) => transactions.awaitRetry(segmentId, failures, sender),
    onEnded: (source) => list.wakeChildren(source),
    describeWaitForParents: (source) => list.describeWaitForParents(source),
  };
  const { onStatus } = options;
  const list = new ShardList(run, shared, onStatus !== undefined);

  async function follow(): Promise<void> {
    list.follow(await run.insist('the list of shards', shards));
    transactions.dropAbandoned();
  }

  async function advanceIdleSegments(): Promise<void> {
    const countSegments = (): number => shared.layout.targets?.segments.length ?? 1;
    for (;;) {
      await run.sleep(idleAdvanceMs(list.size, countSegments()));
      // A single segment gets every read.
      if (countSegments() === 1) continue;
      for (const copier of list.copiers) copier.advanceIdleSegments();
    }
  }

  function showStatus(): void {
    const { copiers } = list;
    for (const copier of copiers) copier.advance();
    onStatus?.(copiers.map((copier) => copier.status()));
  }

  run.start(async () => {
    await follow();
    run.every(LIST_EVERY_MS, follow);
  });
  run.start(advanceIdleSegments);
  if (onStatus !== undefined) run.every(LIST_EVERY_MS, showStatus);
  run.every(TICK_MS, () => budget.tick());
  run.every(shared.checkEveryMs, () => budget.assertSums());
  run.keepTime();
  await run.done.finally(() => Promise.all(Array.from(shared.reads.values(), ({ done }) => done)));
}
