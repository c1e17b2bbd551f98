/** Says what a failover would do, to one subscription or to many. */
import { type FailoverEffect, messagesText } from '../../../supervisor/core/health/index.js';
import type { Suggest } from '../suggest.js';
import type { StatusDocument, SubscriptionLine, TopicLine } from './document.js';
import { grouped } from './grouped.js';
import { remedyText } from './remedy.js';
import { duration, plural } from './words.js';

type Effect = FailoverEffect & Pick<SubscriptionLine, 'repeats'>;

/** A number is unknown if that of one subscription is. Consumers fail over to one standby, so the worst of those counts. */
function totalEffect(lines: readonly SubscriptionLine[]): Effect {
  const standbys = grouped(lines, ({ to }) => to);
  const known = (value: number) => (Number.isNaN(value) ? undefined : value);
  const total = (countOf: (line: SubscriptionLine) => number | undefined) =>
    known(Math.max(0, ...standbys.map((all) => all.reduce((sum, one) => sum + (countOf(one) ?? Number.NaN), 0))));
  return {
    misses: total(({ misses }) => misses),
    recoveryPointMs: known(lines.reduce((most, one) => Math.max(most, one.recoveryPointMs ?? Number.NaN), 0)),
    repeats: total(({ repeats, failure }) => (failure === undefined ? repeats : undefined)),
    skips: total(({ skips }) => skips),
    isEstimate: lines.some(({ isEstimate }) => isEstimate),
  };
}

/** A failover to a silent cluster is not possible, so its figures would mislead. */
export function withoutSilentStandbys(status: StatusDocument): StatusDocument {
  const silent = new Set(status.outages?.map(({ cluster }) => cluster));
  const blank = ({ subscription, from, to }: SubscriptionLine) => ({
    subscription,
    from,
    to,
    failure: `${to} does not answer`,
  });
  const topics = status.topics.map((topic) => ({
    ...topic,
    subscriptions: topic.subscriptions.map((line) => (silent.has(line.to) ? blank(line) : line)),
  }));
  return { ...status, topics };
}

export function isMeasured({ misses, repeats, skips }: Effect): boolean {
  return misses !== undefined && repeats !== undefined && skips !== undefined;
}

/** The listed subscriptions that no process reports. */
export function unsyncedOf(topic: TopicLine | undefined): readonly string[] {
  const { listedSubscriptions = [], subscriptions = [] } = topic ?? {};
  return listedSubscriptions.filter((name) => !subscriptions.some(({ subscription }) => subscription === name));
}

function effectText({ misses, recoveryPointMs, repeats, skips, isEstimate }: Effect): string {
  const text = (count: number | undefined, isAbout = false) =>
    count === undefined
      ? 'an unknown number'
      : `${isAbout && count > 0 ? 'about ' : ''}${count.toLocaleString('en-US')}`;
  const missed = misses === undefined ? 'an unknown number of messages' : messagesText(misses, isEstimate);
  const age = misses && recoveryPointMs !== undefined ? ` (recovery point ${duration(recoveryPointMs)})` : '';
  return `would miss ${missed}${age}, repeat ${text(repeats)} and skip ${text(skips, isEstimate)}`;
}

export function* subscriptionLines(line: SubscriptionLine, suggest: Suggest): Iterable<string> {
  const { subscription, from, to, failure, state, advice, backlog } = line;
  yield `  subscription ${subscription} (active: ${from}): a failover to ${to} ${effectText(line)}`;
  const kept = backlog ? `, with a backlog of ${plural(backlog, 'entry', 'entries')}` : '';
  if (state !== undefined) yield `    standby ${to}: ${state}${kept}`;
  if (failure !== undefined) yield `    not up to date: ${failure}`;
  if (advice !== undefined) yield `    ${remedyText(advice, suggest)}`;
}

/** A mirror is no problem, so a table would hide its advice. One example stands for all with the same one. */
export function* mirrorAdviceLines(lines: readonly SubscriptionLine[], suggest: Suggest): Iterable<string> {
  const advised = lines.flatMap(({ state, advice }) => (state === 'mirror' && advice) || []);
  for (const same of grouped(advised, ({ remedy }) => remedy))
    yield `${plural(same.length, 'subscription')}: ${remedyText(same[0], suggest)}${same.length > 1 ? ' and so on' : ''}`;
}

/** One line for each pair of an active cluster and a standby. */
export function* failoverLines(lines: readonly SubscriptionLine[]): Iterable<string> {
  for (const same of grouped(lines, ({ from, to }) => JSON.stringify([from, to]))) {
    const [{ from, to }] = same;
    yield `a failover of ${plural(same.length, 'subscription')} from ${from} to ${to} ${effectText(totalEffect(same))}`;
  }
}

/** The cells of the table. They are empty for a topic without subscriptions. */
export function failoverCells(lines: readonly SubscriptionLine[]): Readonly<Record<string, string>> {
  if (lines.length === 0) return {};
  const { misses, recoveryPointMs, repeats, skips, isEstimate } = totalEffect(lines);
  const cell = (count: number | undefined, isAbout = false) =>
    count === undefined ? '?' : `${isAbout && count > 0 ? '~' : ''}${count.toLocaleString('en-US')}`;
  return {
    ACTIVE: [...new Set(lines.map(({ from }) => from))].sort().join(', '),
    STANDBY: [...new Set(lines.map(({ state = '?' }) => state))].sort().join(', '),
    MISS: cell(misses, isEstimate),
    RPO: recoveryPointMs === undefined ? '?' : duration(recoveryPointMs),
    REPEAT: cell(repeats),
    SKIP: cell(skips, isEstimate),
  };
}
