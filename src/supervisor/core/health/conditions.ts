import { catchUpConditions, pairKey, queueConditions } from './catch-up.js';
import { directionConditions, isOnlySlow } from './direction-conditions.js';
import type { DirectionFacts, HealthFacts, TopicFacts } from './facts.js';
import { failoverConditions } from './failover.js';
import { conditionOf, conditionOfObstacle } from './findings.js';
import { commandFor } from './remedies.js';
import type { Condition, DirectionAudit } from './types.js';
import { uncoveredFindings } from './uncovered.js';
import { unsyncedConditions } from './unsynced.js';
import { isAboutCopies } from './unverified.js';

const LAYOUT_UNKNOWN_MS = 300_000;

/** Several conditions can have the same code and place. The first one then names the cause. */
export function* conditionsOf(facts: HealthFacts): Iterable<Condition> {
  yield* facts.reported;
  for (const obstacle of facts.obstacles) if (obstacle.severity === 'fault') yield conditionOfObstacle(obstacle);
  for (const { cluster, isReady } of facts.clusters) {
    const cause = 'it has not passed its checks since the start';
    if (!isReady) yield { code: 'clusterUnreachable', place: { cluster }, cause };
  }
  yield* conditionsOfDirections(facts);
  for (const topic of facts.topics) yield* topicConditions(topic);
  yield* uncoveredFindings(facts.topics.flatMap(({ uncovered = [] }) => uncovered)).map(conditionOf);
}

function* conditionsOfDirections({ directions, catchUps = [], nowMs }: HealthFacts): Iterable<Condition> {
  const pairs = new Map(catchUps.map((catchUp) => [pairKey(catchUp), { catchUp, lagging: [] as Condition[] }]));
  for (const direction of directions.filter(({ isQueued }) => !isQueued)) {
    const pair = isOnlySlow(direction) ? pairs.get(pairKey(direction)) : undefined;
    for (const condition of directionConditions(direction, nowMs, Boolean(pair?.catchUp.bytesPerSecond))) {
      if (pair !== undefined && condition.code === 'lagging') pair.lagging.push(condition);
      else yield condition;
    }
  }
  yield* queueConditions(directions);
  for (const { catchUp, lagging } of pairs.values()) yield* catchUpConditions(catchUp, lagging);
}

/** True if the facts of a topic and of its directions show any condition. A judgement needs no other topics. */
export function hasConditions(topic: TopicFacts, directions: readonly DirectionFacts[], nowMs: number): boolean {
  const isAny = (conditions: Iterable<Condition>) => conditions[Symbol.iterator]().next().done !== true;
  if (topic.uncovered !== undefined) return true;
  return isAny(topicConditions(topic)) || directions.some((one) => isAny(directionConditions(one, nowMs)));
}

export function* auditConditions(
  topic: string,
  { from, to, difference, unverified, failure }: DirectionAudit,
): Iterable<Condition> {
  const place = { topic, from, to };
  const command = commandFor('verify', place);
  if (difference !== undefined) yield { code: 'copiesDiffer', place, cause: difference, command };
  if (unverified !== undefined) yield unverifiedCondition(place, unverified);
  if (failure !== undefined) yield { code: 'auditStalled', place, cause: failure };
}

function unverifiedCondition(place: Pick<DirectionAudit, 'topic' | 'from' | 'to'>, cause: string): Condition {
  const code = 'messagesNotVerified';
  if (!isAboutCopies(cause)) return { code, place, cause, command: commandFor('accept-loss', place) };
  const remedy = `nothing, unless applications have begun to write on ${place.from}: ${place.to} may then lack their first messages. The warning ends an hour after the last deletion`;
  return { code, place, cause, remedy };
}

/** Messages that an audit could not compare are reported for this time, in milliseconds. */
const NOT_COMPARED_MS = 3_600_000;

/** The audit of a classic topic keeps the copies that it needs. So one that seems to be deleted may never have arrived. */
export function* notComparedConditions(
  audits: readonly DirectionAudit[],
  known: readonly Condition[],
  nowMs: number,
): Iterable<Condition> {
  for (const { topic, from, to, notCompared = 0, verifiedSinceMs = 0 } of audits) {
    if (notCompared === 0 || nowMs - verifiedSinceMs > NOT_COMPARED_MS) continue;
    if (known.some(({ code, place }) => code === 'auditGaveWay' && place.topic === topic)) continue;
    yield {
      code: 'auditGaveWay',
      place: { topic, from, to },
      cause: `the audit could not compare some messages (${notCompared} in all): ${to} may have deleted their copies, or never got them`,
      remedy: `give the topic a retention on ${to}, so that the audit can prove a loss`,
    };
  }
}

function* topicConditions(facts: TopicFacts): Iterable<Condition> {
  const { topic, clusters, audits = [], missingDirections = [] } = facts;
  for (const { cluster, controller } of clusters) {
    const { changeError, peers = [] } = controller ?? {};
    if (changeError !== undefined) yield { code: 'layoutRefused', place: { topic, cluster }, cause: changeError };
    for (const { cluster: peer, unheardMs = 0, ageMs = unheardMs, lastError } of peers) {
      if (ageMs <= LAYOUT_UNKNOWN_MS) continue;
      const cause = `${cluster} has not received the layout of ${peer} for more than 5 minutes`;
      const place = { topic, from: peer, to: cluster };
      yield { code: 'layoutUnknown', place, cause: lastError === undefined ? cause : `${cause}: ${lastError}` };
    }
  }
  yield* failoverConditions(facts);
  yield* unsyncedConditions(facts);
  for (const { unverified: cause, ...audit } of audits) {
    yield* auditConditions(topic, audit);
    // This audit keeps no messages, and the report ends by itself.
    const { from, to } = audit;
    const remedy = `give the topic a retention of a few auditIntervalSeconds on ${from} and on ${to}. The warning ends by itself`;
    if (cause !== undefined) yield { code: 'messagesNotVerified', place: { topic, from, to }, cause, remedy };
  }
  for (const { from, via, to } of missingDirections) {
    const cause = `messages of ${from} reach ${via}, but not ${to}, because copies are never sent on`;
    yield { code: 'directionMissing', place: { topic, from, to }, cause };
  }
}
