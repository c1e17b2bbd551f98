/** The judge of truth: nothing is green while a message is overdue or lost, and no loss is reported without a cause. */
import type { SupervisorStatus } from '../../../src/index.js';
import type { World } from '../world.js';
import { type Missing, missingOf, showMessages } from './copies.js';
import { type Direction, showDirection } from './record.js';
import type { Violation } from './violation.js';

/** The manual gives a sleeping topic up to three minutes to confirm its state. */
const OVERDUE_MS = 200_000;
/** The manual: no report for messages that vanish with their ledger during a disconnect of less than this time. */
const BRIEF_DISCONNECT_MS = 120_000;

export const LOSS_CODES: readonly string[] = ['messagesLost', 'messagesMaybeLost'];

const isAt = (place: Partial<Direction>, { topic, from, to }: Direction) =>
  place.topic === topic && place.from === from && place.to === to;

/** Judges the status that one process shows at this moment. */
export function* judgeStatus(world: World, process: string, { lags, problems }: SupervisorStatus): Iterable<Violation> {
  for (const direction of world.directions) {
    const causes = world.record.causesOf(direction);
    const where = `${process} on ${showDirection(direction)}`;
    for (const { code, cause, place } of causes.length === 0 ? problems : []) {
      if (!isAt(place, direction)) continue;
      const text = `${where}: ${code} without a cause: ${cause}`;
      if (code === 'messagesMaybeLost') yield { rule: 'truth: false alarm', text };
      if (code === 'messagesLost' || code === 'clusterWentBack') yield { rule: 'truth: false loss', text };
      if (code === 'copiesDiffer') yield { rule: 'truth: false difference', text };
    }
    const lag = lags.find((one) => isAt(one, direction));
    const sinceMs = world.loop.nowMs - OVERDUE_MS;
    if (lag?.state !== 'upToDate' || problems.length > 0 || causes.some(({ atMs }) => atMs > sinceMs)) continue;
    const overdue = missingOf(world, direction).filter(
      ({ isRetained, publishedAtMs, segmentId }) =>
        isRetained && publishedAtMs < sinceMs && !lag.elsewhere.includes(segmentId),
    );
    if (overdue.length > 0)
      yield { rule: 'truth: green', text: `${where}: up to date without ${showMessages(overdue)}` };
  }
}

/** `verify` may find a difference only after a fault that can delete messages. */
export function* judgeVerdicts({ record }: World): Iterable<Violation> {
  for (const verdict of record.verdicts) {
    if (verdict.result !== 'different' || record.causesOf(verdict).length > 0) continue;
    yield { rule: 'truth: false difference', text: `verify calls ${showDirection(verdict)} different` };
  }
}

/** A demand for the end of a world: each loss is reported. */
export function* unreportedLosses(world: World, statuses: readonly SupervisorStatus[]): Iterable<Violation> {
  for (const direction of world.workingDirections) {
    const codes = statuses.flatMap(({ problems }) =>
      problems.flatMap((one) => (isAt(one.place, direction) ? one.code : [])),
    );
    if (codes.some((code) => LOSS_CODES.includes(code))) continue;
    const lost = missingOf(world, direction).filter(
      (one) => !one.isRetained && !mayBeSilent(world, direction, one, codes),
    );
    if (lost.length === 0) continue;
    const rule = codes.includes('clusterWentBack') ? 'truth: loss shown as a mere restore' : 'truth: silent loss';
    yield { rule, text: `${showDirection(direction)}: no report of ${showMessages(lost)}` };
  }
}

/** The losses for which `limits.md` and `restoring.md` promise no report. */
function mayBeSilent(world: World, direction: Direction, message: Missing, codes: readonly string[]): boolean {
  const { publishedAtMs } = message;
  const deletedAtMs = message.deletedAtMs.get(direction.from) ?? Number.POSITIVE_INFINITY;
  const causes = world.record.causesOf(direction);
  const restores = causes.filter(({ kind }) => kind === 'restore');
  const wasOnlyDisconnected = world.programs.some(({ lives }) =>
    lives.some(({ fromMs, untilMs }) => fromMs <= publishedAtMs && deletedAtMs <= untilMs),
  );
  const isBrief =
    causes.some(({ kind }) => kind === 'policy') &&
    wasOnlyDisconnected &&
    deletedAtMs - publishedAtMs < BRIEF_DISCONNECT_MS;
  const hasBackupFromBeforeRestore = restores.some(
    ({ cluster, atMs }) =>
      cluster === direction.from &&
      restores.some((later) => later.cluster === direction.to && later.atMs > atMs && (later.backupAtMs ?? 0) < atMs),
  );
  return isBrief || (hasBackupFromBeforeRestore && codes.includes('clusterWentBack'));
}
