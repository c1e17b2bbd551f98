/** Judges the runs of a scene. Each function returns the first rule that is broken, with its evidence. */
import { OWN } from './facts.js';
import type { Fault } from './interceptor.js';
import { lacking, type Run, type Scene } from './scene.js';

/** Connections, questions to a process, and the bookmark of a cut-over's comparison, which saves the real run its time. */
const HARMLESS_WRITE = /^\w+ (connect$|send call\||send move\|.*\|prepared$)/;

export function judgeClean(scene: Scene, run: Run): string | undefined {
  if (run.exit !== scene.exit || !run.lines.join('\n').includes(scene.says))
    return `it must exit with ${scene.exit}, and say "${scene.says}"`;
  if (scene.race !== undefined && !run.hasRaced) return 'the race must happen';
  const effects = run.effects.filter((effect) => !scene.prepares?.test(effect));
  if (scene.exit !== 0 && scene.line !== 'run' && !scene.isPartial && effects.length > 0)
    return broken('a refusal must change nothing', effects);
  return judgeDryRun(scene, run);
}

/** A race happens only once. So a run after it is compared with `repeated`, the second of two runs without a fault. */
export function judgeFaulty(
  scene: Scene,
  fault: Fault,
  [clean, repeated = clean]: [Run, Run?],
  [first, second]: [Run, Run?],
): string | undefined {
  for (const run of [first, second]) if (run?.exit === 'crashed' || run?.exit === 'hung') return `it has ${run.exit}`;
  const beyond = lacking(first.effects, clean.effects).filter((effect) => !isOnTheWay(scene, effect));
  return (
    judgeDryRun(scene, first) ??
    broken('it may have only effects of the clean run', beyond) ??
    (first.exit === 0 ? judgeSuccess(fault, clean, first) : undefined) ??
    (second && judgeSecond(scene, first.hasRaced ? repeated : clean, second))
  );
}

/** A run that has written nothing has left the scene as it was. */
export function needsSecond(clean: Run, first: Run): boolean {
  const hasWritten = first.traffic.writes.some((write) => !write.endsWith(' connect')) || first.effects.length > 0;
  return hasWritten && (first.exit !== clean.exit || differences(clean, first).length > 0);
}

/** A cut-over asks about its clients only after its preparation. `judgeClean` limits its effects to those of `prepares`. */
function judgeDryRun({ line, answer, prepares }: Scene, { effects, traffic }: Run): string | undefined {
  if (!line.includes('--dry-run') && (answer !== false || prepares !== undefined)) return undefined;
  const writes = traffic.writes.filter((write) => !HARMLESS_WRITE.test(write));
  return broken('a dry run or a declined command must change nothing', [...effects, ...writes]);
}

function judgeSuccess(fault: Fault, clean: Run, run: Run): string | undefined {
  const added = lacking(wordsOf(run), wordsOf(clean));
  const says = (text: string) => added.some((line) => line.includes(text));
  // A role need not be allowed to read policies or a version. The verdicts of `check` and `verify` then say so.
  const hasCaveat = added.some((line) => /, but (policies were|the version of \w+ was) not checked/.test(line));
  if (clean.exit !== 0 && !(fault.type === '403' && hasCaveat)) return 'it must not succeed where the clean run fails';
  // The applications must start after a cut-over, so a subscription of isthmus that stays is only a warning.
  const undone = differences(clean, run).filter(
    (one) => !(one.includes(OWN) && says('the destination may still have')),
  );
  return (
    broken('a success must have the effects of the clean run', undone) ??
    broken('it must not drop a line in silence', added.length === 0 ? lacking(wordsOf(clean), wordsOf(run)) : [])
  );
}

function judgeSecond(scene: Scene, clean: Run, second: Run): string | undefined {
  if (clean.exit !== 0 && second.exit === 0) return 'a second run must not succeed where the clean run fails';
  if (scene.line === 'run' && second.exit !== clean.exit) return 'the problems must end with their cause';
  return broken('a second run must complete it', differences(clean, second));
}

/** `resync` rewinds a standby before it acknowledges there. An interruption between both can only redeliver messages. */
function isOnTheWay({ line }: Scene, effect: string): boolean {
  // A process that runs has no second step, so it must never remove a record or a subscription because of a fault.
  if (effect.includes(OWN)) return line !== 'run' || effect.startsWith('+');
  return line.startsWith('resync') && /^- .* has acknowledged /.test(effect);
}

function differences(clean: Run, run: Run): string[] {
  const missing = lacking(clean.effects, run.effects).map((effect) => `not: ${effect}`);
  return [...missing, ...lacking(run.effects, clean.effects)];
}

function wordsOf({ lines }: Run): string[] {
  return lines.map((line) => line.replace(/\d[\d.,]*/g, 'N'));
}

function broken(rule: string, evidence: readonly string[]): string | undefined {
  return evidence.length === 0 ? undefined : `${rule}: ${evidence.join('; ')}`;
}
