/** The command `check`. */
import { isFault, problemsOfFindings } from '../core/health/index.js';
import { check } from './check.js';
import { summaryOf } from './check-findings.js';
import { moveText, nextStep, verdictOf } from './check-moves.js';
import { narrowed } from './check-narrowed.js';
import { type Invocation, withClusters } from './invocation.js';
import { isInPlan, obstacleLines, planLines } from './plan-text.js';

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
  const isShort = moves.length > 0 && !call.verbose;
  for (const text of isShort ? planLines(moves, findings) : moves.map(moveText)) print.log(text);
  const others = findings.filter((finding) => !isShort || !isInPlan(finding));
  for (const { severity, code, where, what, remedy, command } of summaryOf(others)) {
    const help = `${remedy}${command ? `: ${call.suggest(command)}` : ''}\n  code: ${code}`;
    if (severity === 'fault') print.error(`fault: ${where}: ${what}\n  remedy: ${help}`);
    else print.log(`advice: ${where}: ${what}\n  note: ${help}`);
  }
  if (!isReady) return 1;
  for (const line of obstacleLines(moves, false)) print.log(line);
  const replicates = selected.some((topic) => moves.every((move) => move.topic !== topic));
  const [command, ...flags] = (replicates ? undefined : nextStep(moves)) ?? [];
  const next =
    command &&
    `. Next: ${call.suggest([command, call.all || !call.topic ? '--all' : call.topic, ...flags], !call.encoded)}`;
  print.log(verdictOf(moves, replicates) + (next ?? `: ${call.suggest(['run'])}`));
  return 0;
}
