/** Runs a scene without a fault, and then once for each fault that its requests and writes allow. */
import { withoutTimes } from './facts.js';
import type { Fault } from './interceptor.js';
import { judgeClean, judgeFaulty, needsSecond } from './judge.js';
import { play, type Run, type Scene } from './scene.js';

/** Further requests of one route are polls. `run` polls nearly all its routes. */
const SINGLE_FAILURES = { command: 12, run: 1 };
const STARTED_MS = 20_000;

export interface Outcome {
  /** Such as `503 a GET clusters`, `once a GET clusters 2`, `kill 4` or `clean`. */
  readonly fault: string;
  readonly violation: string | undefined;
}

/**
 * Scenes of one command share most of their requests. A route is in `tried` if it has had the same answers in an earlier one. It then
 * gets only a lasting 503, and only in a scene of a refusal, because that failure could make the command skip its check.
 */
export async function* sweep(
  scene: Scene,
  selects: (fault: string) => boolean,
  tried = new Set<string>(),
): AsyncIterable<Outcome> {
  const cleanRuns = await play(scene, undefined, ({ hasRaced }) => hasRaced);
  const [clean] = cleanRuns;
  const wrong = judgeClean(scene, clean);
  yield { fault: 'clean', violation: withOutput(wrong, clean) };
  if (wrong !== undefined) return;
  for (const fault of faultsOf(scene, clean, tried)) {
    const name = Object.values(fault).join(' ');
    if (!selects(name)) continue;
    const runs = await play(scene, fault, (run) => needsSecond(clean, run));
    const [first, second] = runs;
    // The simulation is deterministic, so only a fault that begins late can miss its request.
    const isMissed = !first.traffic.hasInjected && !('afterMs' in fault);
    const rule = isMissed ? 'the fault was not injected' : judgeFaulty(scene, fault, cleanRuns, runs);
    yield { fault: name, violation: withOutput(rule, first, second) };
  }
}

function* faultsOf({ line, exit, optional }: Scene, { traffic }: Run, tried: Set<string>): Iterable<Fault> {
  for (const [route, count] of traffic.requests) {
    const answers = traffic.answers.get(route) ?? [];
    // A run that takes a failure for "not set" would equal the clean one. Scenes that set the policy fail its route.
    if (route.includes(' GET ') && answers.join('') === '') continue;
    const key = withoutTimes(`${line.replace(/ --(dry-run|yes)/g, '')} ${route} ${count} ${answers}`);
    const isNew = !tried.has(key);
    tried.add(key);
    if (isNew || exit !== 0) yield { type: '503', route };
    if (!isNew) continue;
    if (!optional?.test(route)) yield { type: '403', route };
    if (route.endsWith(' admin')) {
      if (line === 'run') for (const type of ['503', '403'] as const) yield { type, route, afterMs: STARTED_MS };
      continue;
    }
    const singles = Math.min(count, SINGLE_FAILURES[line === 'run' ? 'run' : 'command']);
    for (let number = 1; number <= singles; number++) yield { type: 'once', route, number };
  }
  for (let number = 1; number <= traffic.writes.length; number++) yield { type: 'kill', number };
}

function withOutput(rule: string | undefined, ...runs: (Run | undefined)[]): string | undefined {
  return rule && [rule, ...runs.flatMap((run) => (run ? [...run.lines, `exit: ${run.exit}`] : []))].join('\n    ');
}
