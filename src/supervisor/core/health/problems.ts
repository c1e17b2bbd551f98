/** Turns conditions into the list of problems. A problem begins once and ends once, even if its condition flickers. */

import { PROBLEM_KINDS, type ProblemCode } from './codes.js';
import { conditionsOf } from './conditions.js';
import type { HealthFacts } from './facts.js';
import { conditionOf, conditionOfObstacle, isFault, type ObstacleFacts, type PlacedFinding } from './findings.js';
import { joinedByNamespace } from './namespaces.js';
import type { Condition, Problem, ProblemPlace } from './types.js';

/** The conditions of the previous judgement, by code and place. Start with an empty map. */
export type HealthState = ReadonlyMap<string, Tracked>;

interface Tracked {
  readonly problem: Problem;
  readonly hasBegun: boolean;
  /** Since when the condition has lasted without another problem that explains it, on the monotonic clock. */
  readonly waitsSinceMs: number;
  readonly lastSeenMs: number;
}

export interface Judgement {
  readonly state: HealthState;
  /** The worst first. */
  readonly problems: readonly Problem[];
  readonly began: readonly Problem[];
  readonly ended: readonly Problem[];
}

/** A condition that comes from failing calls counts until it was absent for this time, because a retry hides it briefly. */
const LINGER_MS = 10_000;
const RANKS = new Map(Object.keys(PROBLEM_KINDS).map((code, rank) => [code, rank]));

/** Judges the facts of one moment. `nowMs` is the time on a monotonic clock. */
export function judgeHealth(before: HealthState, facts: HealthFacts, nowMs: number): Judgement {
  const state = new Map<string, Tracked>();
  const causes = new Set<string>();
  for (const condition of [...conditionsOf(facts)].sort((a, b) => rankOf(a) - rankOf(b))) {
    const key = problemKey(condition);
    if (state.has(key)) continue;
    const { afterMs: usualMs = 0, isCause, isEffect } = PROBLEM_KINDS[condition.code];
    const { afterMs = usualMs } = condition;
    const known = before.get(key);
    const problem = problemOf(condition, known?.problem.sinceMs ?? facts.nowMs);
    // One unreachable cluster must not begin a problem for each of its topics.
    const isHidden = isEffect && scopesOf(condition.place).some((scope) => causes.has(scope));
    const waitsSinceMs = isHidden ? nowMs : (known?.waitsSinceMs ?? nowMs);
    const hasBegun = known?.hasBegun || (!isHidden && nowMs - waitsSinceMs >= afterMs);
    state.set(key, { problem, hasBegun, waitsSinceMs, lastSeenMs: nowMs });
    if (hasBegun && isCause) causes.add(scopeOf(condition.place));
  }
  for (const [key, known] of before) {
    if (state.has(key)) continue;
    if (PROBLEM_KINDS[known.problem.code].afterMs && nowMs - known.lastSeenMs < LINGER_MS) state.set(key, known);
  }
  const [earlier, problems] = [problemsIn(before), problemsIn(state)];
  const [began, ended] = [without(problems, earlier), without(earlier, problems)];
  return { state, problems: problems.sort(compareProblems), began, ended };
}

function problemsIn(state: HealthState): Problem[] {
  const begun = [...state.values()].flatMap(({ problem, hasBegun }) => (hasBegun ? problem : []));
  return joinedByNamespace(begun, problemKey);
}

function without(problems: readonly Problem[], others: readonly Problem[]): readonly Problem[] {
  const keys = new Set(others.map(problemKey));
  return problems.filter((problem) => !keys.has(problemKey(problem)));
}

/** Completes a condition with the severity and the general remedy of its code. */
export function problemOf({ afterMs: _, ...condition }: Condition, sinceMs: number): Problem {
  const { severity, remedy } = PROBLEM_KINDS[condition.code];
  return { severity, remedy, ...condition, sinceMs };
}

/** Returns the findings of a check as the status lists its problems. A fault is critical, and advice is a warning. */
export function problemsOfFindings(findings: readonly PlacedFinding[], nowMs: number): readonly Problem[] {
  const problems = findings.map((finding): Problem => {
    return { ...problemOf(conditionOf(finding), nowMs), severity: isFault(finding) ? 'critical' : 'warning' };
  });
  const different = [...new Map(problems.map((problem) => [JSON.stringify(problem), problem])).values()];
  return joinedByNamespace(different, (problem) => problemKey(problem) + problem.cause).sort(compareProblems);
}

/** Returns a test for the obstacles that are the cause of one of these problems, so that a status can show them once. */
export function listedAmong(problems: readonly Problem[]): (obstacle: ObstacleFacts) => boolean {
  const causes = new Map(problems.map((problem) => [problemKey(problem), problem.cause]));
  const joined = new Set(
    problems.flatMap(({ code, place: { namespace: _, ...place }, topics = [] }) =>
      topics.map((topic) => problemKey({ code, place: { ...place, topic } })),
    ),
  );
  return (obstacle) => {
    const condition = conditionOfObstacle(obstacle);
    return causes.get(problemKey(condition)) === condition.cause || joined.has(problemKey(condition));
  };
}

/** Equal for two reports of the same problem. */
export function problemKey({ code, place }: Pick<Condition, 'code' | 'place'>): string {
  const { cluster, namespace, topic, from, to, segmentId, subscription, process } = place;
  return JSON.stringify([code, cluster, namespace, topic, from, to, segmentId, subscription, process]);
}

/** Sorts by severity, then causes before their effects, then by age. */
export function compareProblems(a: Problem, b: Problem): number {
  const bySeverity = Number(b.severity === 'critical') - Number(a.severity === 'critical');
  return bySeverity || rankOf(a) - rankOf(b) || a.sinceMs - b.sinceMs;
}

/** A process of a later version can report a code that this one does not know. */
function rankOf({ code }: { readonly code: ProblemCode }): number {
  return RANKS.get(code) ?? RANKS.size;
}

function scopeOf({ cluster, topic, from, to, namespace }: ProblemPlace): string {
  return JSON.stringify([cluster, topic, from, to, namespace]);
}

/** The places at which a problem can explain a condition at this place. */
function scopesOf({ cluster, topic, from, to }: ProblemPlace): readonly string[] {
  const clusters = [cluster, from, to].flatMap((name) => name ?? []);
  const whole = clusters.map((name) => scopeOf({ cluster: name }));
  if (topic === undefined) return whole;
  const own = from === undefined || to === undefined ? [] : [scopeOf({ topic, from, to })];
  return [...whole, ...clusters.map((name) => scopeOf({ cluster: name, topic })), scopeOf({ topic }), ...own];
}
