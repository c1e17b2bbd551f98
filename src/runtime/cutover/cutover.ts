/**
 * The cut-over of a move. Everything that takes long comes before the fence, so that producers stop only for the last messages:
 * 1. Compare both topics, while the applications run.
 * 2. Wait until the consumers have stopped, lock them out, and move their subscriptions. Later messages stay unacknowledged.
 * 3. Compare the messages that have come meanwhile.
 * 4. Fence the producers, and compare until no new message is found while the fence holds.
 *
 * Each step is safe to repeat. If step 4 fails, the fence is lifted, because no application uses the destination yet.
 */
import { IsthmusError, messageOf } from '../../core/errors.js';
import { systemClock, withSignals } from '../../platform/index.js';
import type { CutoverPorts, CutoverRecord, VerifyMarks } from '../../ports/index.js';
import { CutoverRun } from './run.js';
import { withMovedSubscriptions } from './subscriptions.js';
import type { CutoverOptions, CutoverResult } from './types.js';
import { restartAdvice } from './undo.js';

const UNLIMITED = Number.POSITIVE_INFINITY;
/** The fence is set when a comparison has taken less than this, or has not taken clearly less than the one before. */
const SHORT_ROUND_MS = 3_000;
const CLEARLY_LESS = 0.7;
/** How long producers stay stopped while the fence or the move makes no progress. */
const FENCED_PATIENCE_MS = 30_000;
const POLL_MS = 100;

/**
 * Makes the destination of a move ready for the producers and consumers of its source. The move has to run meanwhile. If the call
 * rejects or is interrupted, another call completes the cut-over.
 */
export function cutOver(ports: CutoverPorts, options: CutoverOptions): Promise<CutoverResult> {
  const { clock = systemClock, signal: given } = options;
  return withSignals(given === undefined ? [] : [given], async (signal) => {
    const run = new CutoverRun(ports, { ...options, clock, signal });
    const record = await ports.load();
    for (const warning of (await ports.warnings?.()) ?? []) run.report(`warning: ${warning}`);
    const isDone = record !== undefined && record.stage !== 'fencing';
    const { marks, ...result } = await (isDone ? confirm(run, record) : perform(run, record));
    if (options.terminates === true && options.isDryRun !== true) await ports.enter({ stage: 'terminated', marks });
    const { compared, overridden, leftBehind } = run;
    return { before: record?.stage, compared, overridden, ...(leftBehind && { leftBehind }), ...result };
  });
}

type Outcome = Pick<CutoverResult, 'subscriptions' | 'fencedMs'> & { readonly marks: VerifyMarks };

async function perform(run: CutoverRun, interrupted: CutoverRecord | undefined): Promise<Outcome> {
  const { ports, options } = run;
  const { clock, isDryRun } = options;
  try {
    if (interrupted === undefined) await checkFenceable(ports);
    await run.checkInventory();
    run.report('comparing the source with the destination');
    const first = await run.verify(interrupted?.marks, isDryRun ? 0 : UNLIMITED);
    if (isDryRun) return { marks: first.marks, subscriptions: await ports.subscriptions() };
    return await withMovedSubscriptions(run, async (subscriptions) => {
      await run.checkInventory();
      run.report('comparing the latest messages');
      let marks = await catchUp(run, first.marks);
      // The backlog has grown since the consumers stopped, and may have reached a quota.
      if (interrupted === undefined) await checkFenceable(ports);
      const fencedAtMs = clock.now();
      run.report('stopping the producers');
      await ports.enter({ stage: 'fencing', marks });
      marks = await drain(run, marks);
      const late = (await ports.subscriptions()).find(({ name }) => subscriptions.every((one) => one.name !== name));
      if (late !== undefined) throw new Error(`the subscription ${late.name} was created during the cut-over`);
      await run.checkInventory();
      await ports.enter({ stage: 'done', marks });
      return { marks, subscriptions, fencedMs: clock.now() - fencedAtMs };
    });
  } catch (error) {
    const lifted = isDryRun ? undefined : await liftFence(ports, error);
    if (lifted === undefined) throw error;
    const text = `${messageOf(error)}. The producers can continue on the source${restartAdvice(lifted)}`;
    throw new IsthmusError('invalidOperation', text);
  }
}

async function checkFenceable(ports: CutoverPorts): Promise<void> {
  const reason = await ports.whyUnfenceable?.();
  if (reason !== undefined) throw new IsthmusError('invalidOperation', reason);
}

/** Compares the messages that came during the previous comparison, as long as that leaves fewer for the time under the fence. */
async function catchUp(run: CutoverRun, after: VerifyMarks): Promise<VerifyMarks> {
  const { clock } = run.options;
  for (let marks = after, beforeMs = UNLIMITED; ; ) {
    const begunAtMs = clock.now();
    ({ marks } = await run.verify(marks, UNLIMITED));
    const tookMs = clock.now() - begunAtMs;
    if (tookMs <= SHORT_ROUND_MS || tookMs > beforeMs * CLEARLY_LESS) return marks;
    beforeMs = tookMs;
  }
}

/** Returns the record of the lifted fence. Undefined if there was none, or if the cut-over is done in spite of the failure. */
async function liftFence(ports: CutoverPorts, cause: unknown): Promise<CutoverRecord | undefined> {
  try {
    const record = await ports.load();
    if (record?.stage !== 'fencing') return undefined;
    await ports.enter(undefined);
    return record;
  } catch (error) {
    throw new Error(
      `${messageOf(cause)}. The producers may be stopped, so repeat or undo the cut-over: ${messageOf(error)}`,
    );
  }
}

/** Repeats a cut-over that is done. The subscriptions stay as they are, because consumers use them on the destination. */
async function confirm(run: CutoverRun, record: CutoverRecord): Promise<Outcome> {
  const { stage } = record;
  if (run.options.isDryRun) return { marks: (await run.verify(record.marks, 0)).marks, subscriptions: [] };
  await run.ports.enter(record);
  // A terminated source needs no fence.
  const { source } =
    stage === 'done' ? await drain(run, record.marks) : (await run.verify(record.marks, FENCED_PATIENCE_MS)).marks;
  // The marks of the destination stay, because an undo searches for the messages of applications after them.
  const marks = { ...record.marks, source };
  await run.ports.enter({ stage, marks });
  return { marks, subscriptions: [] };
}

/** Resolves when the fence holds, and all messages of the source have been compared with their copies. */
async function drain(run: CutoverRun, after: VerifyMarks): Promise<VerifyMarks> {
  const { ports, options } = run;
  const { clock, signal } = options;
  const limitMs = clock.now() + FENCED_PATIENCE_MS;
  // A write can be under way when the fence is set, so the first comparison under a fence is never the last one.
  for (let marks = after, wasFenced = false; ; ) {
    let reason = await ports.whyUnfenced();
    if (reason === undefined) {
      run.report('comparing the last messages');
      const round = await run.verify(marks, FENCED_PATIENCE_MS);
      marks = round.marks;
      reason = await ports.whyUnfenced();
      if (reason === undefined && wasFenced && round.compared === 0) return marks;
    }
    wasFenced = reason === undefined;
    if (clock.now() > limitMs) throw new Error(`the fence does not hold: ${reason ?? 'the source gets new messages'}`);
    if (!wasFenced) await clock.sleep(POLL_MS, signal);
  }
}
