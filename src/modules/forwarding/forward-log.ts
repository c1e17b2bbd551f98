/** The sending side for one log. */
import { checkInteger } from '../errors.js';
import { checkFunctions } from './batch.js';
import { Budget } from './budget.js';
import { Copier } from './copier.js';
import { LayoutWatch } from './layout-watch.js';
import type { SourceLog, SpanDestination } from './log.js';
import type { Reads } from './reader.js';
import type { ForwardingReport } from './report.js';
import { checkHost, Run, TICK_MS } from './run.js';
import { factsOf } from './shared.js';
import { checkedSource } from './source.js';
import type { Layout } from './targets.js';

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
  options: {
    /** Resolves after so many milliseconds, like `setTimeout` of `node:timers/promises`. It is the only clock of the loop. */
    readonly wait: (ms: number) => Promise<unknown>;
    /** Gets failures that are retried, restores that are healed, and the reason why the loop cannot go on. If it throws, the loop rejects. */
    readonly onError: (report: ForwardingReport) => void;
    /** An `AbortSignal`. The loop then starts no more calls, and resolves when its read under way has ended. Offers under way may still be stored. */
    readonly signal?: { readonly aborted: boolean } | undefined;
    /** Reading pauses while so many bytes are unconfirmed, so one read can exceed it. Default 4 MiB. A segment has at most 256 offers in flight. */
    readonly maxBytesInFlight?: number | undefined;
    /**
     * One offer can join reads of so many bytes together; 0 never joins. Re-batched reads are joined while four offers are in flight,
     * and verbatim ones only while offers overtake each other. Default 512 KiB.
     */
    readonly maxJoinedBytes?: number | undefined;
    /** How often an idle segment gets an empty offer, which finds a restore and advances the cursor. Default 10,000. */
    readonly checkEveryMs?: number | undefined;
  },
): Promise<
  /** The log has ended, the destination has all its records, and the cursor is saved. */
  | { readonly type: 'ended' }
  | { readonly type: 'aborted' }
  /** A segment needs the records after this position, and the log no longer has them all. */
  | { readonly type: 'trimmed'; readonly after: bigint }
  /** This segment has forgotten the source, was restored to a time before it began, or has a new number of partitions. */
  | {
      readonly type: 'unknownSource';
      readonly segmentId: number;
      /** It is there if the number of partitions has changed, in the source or in the destination. */
      readonly cause?: 'repartitioned';
      /** It comes with `cause`. Call again with it as `startAfter`; any other is refused. */
      readonly startAfter?: bigint;
    }
  /** A segment, or `startAfter`, has a position after the last one of the log, or a read has said `wentBack`. New records would be taken for duplicates. */
  | { readonly type: 'ahead'; readonly has: bigint }
> {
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
  layout?: { readonly run: Run; readonly result: Promise<Layout> } | undefined;
}

const destinations = new WeakMap<object, Common>();

/** Joins the call of another log, unless that log has ended: its host may have aborted it because that very call hangs. */
function readLayout(destination: { layout(): Promise<Layout> }, common: Common, run: Run): Promise<Layout> {
  if (common.layout?.run.isOver === false) return common.layout.result;
  const result = (async () => destination.layout())().finally(() => {
    if (common.layout?.result === result) common.layout = undefined;
  });
  common.layout = { run, result };
  return result;
}
