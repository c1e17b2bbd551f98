/** The command `check`. */

import { problemsOfFindings } from '../../../../supervisor/core/health/index.js';
import { isPattern, namespaceOf } from '../../../../supervisor/core/selection/index.js';
import { coverageOfCheck } from '../../../../supervisor/runtime/operations/index.js';
import { isRetentionAdvice } from '../../../adapter/classic/index.js';
import type { PulsarConnection } from '../../../adapter/cluster/index.js';
import type { Call } from '../../arguments.js';
import type { Config } from '../../config/index.js';
import type { Invocation } from '../../invocation.js';
import { plural, unclosedLines } from '../../status/index.js';
import { check } from './check.js';
import { summaryOf } from './check-findings.js';
import { hasUnreadPolicies, moveText, nextStep, verdictOf } from './check-moves.js';
import { narrowed } from './check-narrowed.js';
import { priceOf } from './check-price.js';
import { isInPlan, obstacleLines, planLines } from './plan-text.js';

type Clusters = ReadonlyMap<string, PulsarConnection>;

export async function checkCommand({ call, print }: Invocation, config: Config, clusters: Clusters): Promise<number> {
  const hasOnlyClusters = config.topics.size === 0 && config.moves === undefined && !config.classicTopics?.size;
  const result = await (hasOnlyClusters ? checkNamed(call, config, clusters) : check(config, clusters));
  const { findings, patterns, selected, moves = [] } = narrowed(result, call);
  const topics = [...new Set([...selected, ...moves.map(({ topic }) => topic)])];
  const { isReady, notChecked: unread } = coverageOfCheck(findings, topics);
  const notChecked = [...new Set([...unread, ...moves.filter(hasUnreadPolicies).map(({ topic }) => topic)])];
  const { price, text: priceText } = (isReady && (await priceOf(topics, config, clusters))) || {};
  if (call.json) {
    print.log(
      JSON.stringify({
        isReady,
        patterns,
        ...(notChecked.length > 0 && { notChecked }),
        ...(moves.length > 0 && { moves }),
        ...(price && { linkPerDay: price }),
        problems: problemsOfFindings(findings, Date.now()),
      }),
    );
    return isReady ? 0 : 1;
  }
  for (const { pattern, topics } of patterns) print.log(`${pattern} selects ${topics} topic${topics === 1 ? '' : 's'}`);
  const isShort = moves.length > 0 && !call.verbose;
  // The plan of moves counts its topics itself.
  if (topics.length > 0 && (!isShort || notChecked.length > 0))
    print.log(
      `checked ${(topics.length - notChecked.length).toLocaleString('en-US')} of ${plural(topics.length, 'topic')}${isReady && notChecked.length > 0 ? ' in full' : ''}`,
    );
  for (const text of isShort ? planLines(moves, findings, false) : moves.map(moveText)) print.log(text);
  const others = findings.filter((finding) => !isShort || !isInPlan(finding));
  for (const { severity, code, where, what, remedy, command } of summaryOf(others)) {
    const help = `${remedy}${command ? `: ${call.suggest(command)}` : ''}\n  code: ${code}`;
    if (severity === 'fault') print.error(`fault: ${where}: ${what}\n  remedy: ${help}`);
    else print.log(`advice: ${where}: ${what}\n  note: ${help}`);
  }
  if (!isReady) return 1;
  if (priceText !== undefined) print.log(priceText);
  const caveats = new Set([
    ...(moves.some(hasUnreadPolicies) ? ['policies were not checked'] : []),
    ...findings.flatMap(({ code, what }) => (code === 'notChecked' ? what.replace(/^its /, '') : [])),
    ...(hasOnlyClusters && findings.some(isRetentionAdvice) ? ['deleted messages cannot be compared'] : []),
    ...(findings.some(({ code }) => code === 'subscriptionNotCovered') ? ['not all subscriptions are covered'] : []),
  ]);
  const caveat = caveats.size > 0 ? `, but ${[...caveats].join(', and ')}` : '';
  if (hasOnlyClusters) {
    const [verdict, command] =
      topics.length === 0
        ? ['the clusters answer, and no topic was checked. For classic topics', 'check']
        : [`ready to verify${caveat}`, 'verify'];
    print.log(
      `${verdict}: ${call.suggest([command, (topics.length > 0 && call.topic) || 'TENANT/NAMESPACE/*'], !call.encoded)}`,
    );
    return 0;
  }
  for (const line of obstacleLines(moves, false)) print.log(line);
  const replicates = selected.some((topic) => moves.every((move) => move.topic !== topic));
  const [command, ...flags] = (replicates ? undefined : nextStep(moves)) ?? [];
  const next =
    command &&
    `. Next: ${call.suggest([command, call.all || !call.topic ? '--all' : call.topic, ...flags], !call.encoded)}`;
  print.log(verdictOf(moves, replicates) + caveat + (next ?? `: ${call.suggest(['run'])}`));
  // Other jobs, or moves at an earlier stage, must not hide these.
  const unclosed = flags.includes('--terminate') ? [] : moves.filter(({ stage }) => stage === 'done');
  const names = unclosed.map(({ topic }) => topic);
  for (const line of unclosedLines(names, call.suggest)) print.log(line);
  return 0;
}

/** Checks the classic topics that the call names. The commands on them need no state namespace. */
async function checkNamed({ topic }: Call, config: Config, clusters: Clusters): ReturnType<typeof check> {
  if (topic === undefined || isPattern(namespaceOf(topic))) return check(config, clusters);
  const result = await check({ ...config, classicTopics: new Map([[topic, {}]]) }, clusters);
  // Here, a name without a topic or without replication is a mistake, because `verify` would fail.
  const findings = result.findings.flatMap((one) => {
    if (one.code === 'stateNotPrepared') return [];
    return one.place.topic === topic && ['patternEmpty', 'directionMissing'].includes(one.code)
      ? { ...one, severity: 'fault' as const }
      : one;
  });
  return { ...result, findings };
}
