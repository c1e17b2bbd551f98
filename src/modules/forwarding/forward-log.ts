/** The sending side for one log. */

import { checkInteger } from '../errors.js';
import { checkFunctions } from './contract/checks.js';
import type { DestinationLayout } from './contract/destination.js';
import type { ForwardLogResult, SourceLog, SpanDestination } from './contract/log.js';
import type { ForwardLogOptions } from './contract/options.js';
import { Budget } from './flow/budget.js';
import { LayoutWatch } from './running/layout-watch.js';
import { checkHost, Run, TICK_MS } from './running/run.js';
import { factsOf } from './running/shared.js';
import { checkedSource } from './running/source.js';
import { Copier } from './sending/copier.js';
import type { Reads } from './sending/reader.js';

/**
 * Copies a log to a destination until it ends or the signal aborts: each record once, and in the order of its key. It keeps many
 * reads in flight, retries failed calls, follows splits and merges, and reads again what a restored segment has lost. Several
 * processes may forward the same log at once. Rejects with `invalidArgument` or `invalidLayout`.
 *
 * @example
 * ```ts
 * async function copy<Row>(log: SourceLog<Row>, destination: SpanDestination<Row>, signal: AbortSignal) {
 *   const wait = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));
 *   const result = await forwardLog(log, destination, { wait, signal, onError: console.error });
 *   if (result.type === 'ended') console.log('all records are stored');
 * }
 * ```
 */
export async function forwardLog<Item, Whole extends Iterable<Item> = readonly Item[]>(
  log: SourceLog<Item, Whole>,
  destination: SpanDestination<Item, Whole>,
  options: ForwardLogOptions,
): Promise<ForwardLogResult> {
  checkFunctions('log', log, 'saveCursor');
  const source = checkedSource<Item, Whole>({ log, read: (after) => log.read(after) });
  checkFunctions('destination', destination, 'hashOf', 'positionOf', 'layout', 'storeSpan');
  checkHost(options);
  const run = new Run(options, log.source);
  const common = destinations.get(destination) ?? { reads: new Map() };
  destinations.set(destination, common);
  const copier: Copier<Item, Whole> = new Copier(run, source, {
    format: destination,
    budget: new Budget(run, checkInteger('maxBytesInFlight', options.maxBytesInFlight ?? 4 * 2 ** 20, 1)),
    maxJoinedBytes: checkInteger('maxJoinedBytes', options.maxJoinedBytes ?? 2 ** 19),
    checkEveryMs: checkInteger('checkEveryMs', options.checkEveryMs ?? 10_000, TICK_MS),
    layout: new LayoutWatch(
      run,
      () => readLayout(destination, common, run),
      () => copier.takeLayout(),
    ),
    reads: common.reads,
    store: (offer) => run.call('storeSpan', () => destination.storeSpan(offer), factsOf(offer)),
  });
  const copying = copier.copy();
  run.keepTime();
  await copying;
  return copier.result ?? { type: 'aborted' };
}

/** What all calls of `forwardLog` for one destination share. */
interface Common {
  readonly reads: Reads;
  /** The call of `layout` that is under way, with the run that has made it. */
  layout?: { readonly run: Run; readonly result: Promise<DestinationLayout> } | undefined;
}

const destinations = new WeakMap<object, Common>();

/** Joins the call of another log, unless that log has ended: its host may have aborted it because that very call hangs. */
function readLayout(
  destination: { layout(): Promise<DestinationLayout> },
  common: Common,
  run: Run,
): Promise<DestinationLayout> {
  if (common.layout?.run.isOver === false) return common.layout.result;
  const result = (async () => destination.layout())().finally(() => {
    if (common.layout?.result === result) common.layout = undefined;
  });
  common.layout = { run, result };
  return result;
}
