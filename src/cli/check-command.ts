/** The command `check`. */
import { isFault, problemsOfFindings } from '../core/health/index.js';
import { check } from './check.js';
import { summaryOf } from './check-findings.js';
import { moveText, verdictOf } from './check-moves.js';
import { narrowed } from './check-narrowed.js';
import { type Invocation, withClusters } from './invocation.js';

export async function checkCommand(invocation: Invocation): Promise<number> {
  const { call, print } = invocation;
  const { findings, patterns, selected, moves = [] } = narrowed(await withClusters(invocation, check), call);
  const isReady = !findings.some(isFault);
  if (call.json) {
    print.log(
      JSON.stringify({
        isReady,
        patterns,
        ...(moves.length > 0 && { moves }),
        problems: problemsOfFindings(findings, Date.now()),
      }),
    );
    return isReady ? 0 : 1;
  }
  for (const { pattern, topics } of patterns) print.log(`${pattern} selects ${topics} topic${topics === 1 ? '' : 's'}`);
  for (const move of moves) print.log(moveText(move));
  for (const { severity, code, where, what, remedy, command } of summaryOf(findings)) {
    const help = `${remedy}${command ? `: ${call.suggest(command)}` : ''}\n  code: ${code}`;
    if (severity === 'fault') print.error(`fault: ${where}: ${what}\n  remedy: ${help}`);
    else print.log(`advice: ${where}: ${what}\n  note: ${help}`);
  }
  if (isReady)
    print.log(
      `${verdictOf(
        moves,
        selected.some((topic) => moves.every((move) => move.topic !== topic)),
      )}: ${call.suggest(['run'])}`,
    );
  return isReady ? 0 : 1;
}
