/** The status as text for a terminal. */
import type { DirectionLag } from '../../../supervisor/core/health/index.js';
import { type Suggest, suggester } from '../suggest.js';
import { catchUpLines } from './catch-up.js';
import type { Convergence } from './compare.js';
import type { ClusterLine, DirectionLine, DirectionSegment, StatusDocument } from './document.js';
import {
  failoverLines,
  mirrorAdviceLines,
  subscriptionLines,
  unsyncedOf,
  withoutSilentStandbys,
} from './failover-text.js';
import { grouped } from './grouped.js';
import { withLastStandbys } from './outage-standbys.js';
import { outageLines } from './outage-text.js';
import { problemLines, summaryLine, type TopicRow, tableLines, topicRows, verifiedText } from './overview-text.js';
import { unclosedAmong, unclosedLines } from './unclosed-moves.js';
import { CLASSIC_TEXT, duration, plural, printable, timeText } from './words.js';

/** More topics than this are shown as a table. */
const MAX_PARAGRAPHS = 5;

export interface TextOptions {
  /** Also list the segments in which everything is replicated. */
  readonly isDetailed?: boolean;
  /** Show only the first rows of the table, and the first problems of each code. */
  readonly isShort?: boolean;
  readonly suggest?: Suggest;
}

/** An outage comes first, then the problems, and then the topics, the worst first. */
export function statusText(given: StatusDocument, options: TextOptions = {}): string {
  const status = withoutSilentStandbys(withLastStandbys(given));
  const { isDetailed = false, isShort = false, suggest = suggester() } = options;
  const rows = topicRows(status);
  // The topics would push the outage off the screen.
  const isOutageOnly = isShort && !isDetailed && status.outages !== undefined;
  return [
    summaryLine(status, rows),
    ...outageLines(status, suggest, isShort),
    ...catchUpLines(status),
    ...unclosedLines(unclosedAmong(status.topics), suggest),
    ...problemLines(status, suggest, isShort),
    '',
    ...status.members.map(({ name, version, uptimeMs }) => {
      const isMissing = 'does not answer, so what it replicates is not shown';
      const running = uptimeMs === undefined ? isMissing : `has been running for ${duration(uptimeMs)}`;
      return `process ${name} ${running}${version === undefined ? '' : ` (isthmus ${version})`}`;
    }),
    ...(isOutageOnly
      ? [`To list everything: ${suggest(['status', '--all'])}`]
      : topicsLines(status, rows, { isDetailed, isShort, suggest })),
  ]
    .map(printable)
    .join('\n');
}

function topicsLines(
  { topics, totals }: StatusDocument,
  rows: readonly TopicRow[],
  { isDetailed, isShort, suggest }: Required<TextOptions>,
): readonly string[] {
  if (rows.length === 0) return ['no topic is replicated yet'];
  if (rows.length <= MAX_PARAGRAPHS) return rows.flatMap((row) => ['', ...topicLines(row, isDetailed, suggest)]);
  const subscriptions = topics.flatMap((topic) => topic.subscriptions);
  return [
    '',
    ...failoverLines(subscriptions),
    ...mirrorAdviceLines(subscriptions, suggest),
    ...tableLines(rows, suggest, isShort, totals),
  ];
}

function* topicLines({ topic, line, lags, audits }: TopicRow, isDetailed: boolean, suggest: Suggest): Iterable<string> {
  const { subscriptions = [], convergence, clusters = [], directions = [] } = line ?? {};
  const absent = lags.length === 0 && audits.length > 0 ? CLASSIC_TEXT : 'has not started';
  yield `${topic}: ${convergence === undefined ? absent : layoutsText(convergence, line?.isAsleep ?? line?.isClassic ?? line?.move !== undefined)}`;
  const pairs = grouped([...directions, ...lags], arrowOf).map(([first]) => arrowOf(first));
  const width = Math.max(...pairs.map((pair) => pair.length));
  for (const pair of pairs) {
    const isHere = (one: Pair) => arrowOf(one) === pair;
    const [direction, audit] = [directions.find(isHere), audits.find(isHere)];
    const lag = lags.find(isHere);
    // Pulsar can replicate a topic that is moved, too.
    const isPulsars = direction === undefined && (line?.isClassic || line?.move !== undefined);
    yield `  ${pair.padEnd(width)}  ${progressText(isPulsars ? { state: 'running' } : direction, lag)}`;
    if (lag?.state === 'unknown' && lag.completeBeforeMs !== undefined)
      yield `    replicated up to: ${timeText(lag.completeBeforeMs)}`;
    if (direction?.failure !== undefined) yield `    does not continue: ${direction.failure}`;
    if (audit !== undefined) yield `    ${verifiedLine(audit)}`;
    for (const segment of direction?.segments ?? []) if (isDetailed || isBusy(segment)) yield* segmentLines(segment);
  }
  for (const audit of audits.filter((one) => !pairs.includes(arrowOf(one))))
    yield `  ${arrowOf(audit)}  ${verifiedLine(audit)}`;
  if (line?.isClassic && subscriptions.length + audits.length === 0)
    yield '  no subscription is synced yet: that begins when its active cluster is known, and the standby has the topic';
  for (const subscription of subscriptions) yield* subscriptionLines(subscription, suggest);
  for (const name of unsyncedOf(line)) yield `  subscription ${name}: not synced until its active cluster is known`;
  for (const cluster of clusters) yield* clusterLines(cluster, isDetailed);
}

type Pair = Pick<DirectionLine, 'from' | 'to'>;

function arrowOf({ from, to }: Pair): string {
  return `${from} -> ${to}`;
}

function layoutsText(convergence: Convergence, isMoved: boolean): string {
  if (isMoved && convergence.state === 'unknown') return convergence.reason;
  if (convergence.state === 'converged') return 'the layouts are equal';
  if (convergence.state === 'unknown') return `the layouts are not compared: ${convergence.reason}`;
  return `the layouts differ on ${plural(convergence.ranges.filter(({ same }) => !same).length, 'range')}`;
}

/** Only a measured lag shows that a direction is up to date. */
function progressText(
  direction: Pick<DirectionLine, 'state' | 'lagMs' | 'backlog'> | undefined,
  lag: DirectionLag | undefined,
): string {
  const { state = 'not started' } = direction ?? {};
  const { lagMs = 0 } = lag ?? direction ?? {};
  const backlog = lag?.backlog ?? direction?.backlog;
  const behind = `lags ${lag?.state === 'unknown' ? 'at least ' : ''}${duration(lagMs)}`;
  return [
    ...(state === 'running' ? [] : [state]),
    ...(lag?.loss === undefined ? [] : [lag.loss === 'certain' ? 'messages are lost' : 'messages may be lost']),
    ...(lag?.loss !== undefined && lag.lagMs === 0
      ? []
      : [lag?.state === 'upToDate' ? 'up to date' : lagMs === 0 ? 'lag unknown' : behind]),
    backlog === undefined ? 'backlog unknown' : `${plural(backlog, 'entry', 'entries')} left`,
  ].join(', ');
}

function isBusy({ state, process, needsOperator, backlog = 0, lagMs = 0 }: DirectionSegment): boolean {
  return needsOperator || (state !== 'drained' && (process === undefined || backlog > 0 || lagMs > 0));
}

function* segmentLines(segment: DirectionSegment): Iterable<string> {
  const { segmentId, state, process, backlog, lagMs, waitingFor, remedy } = segment;
  const figures = [
    ...(backlog === undefined ? [] : [`${plural(backlog, 'entry', 'entries')} left`]),
    ...(lagMs === undefined || lagMs === 0 ? [] : [`lags ${duration(lagMs)}`]),
    `waits for ${waitingFor}`,
    ...(process === undefined ? [] : [`replicated by ${process}`]),
  ];
  yield `    segment ${segmentId}: ${state === 'drained' ? state : figures.join(', ')}`;
  if (remedy !== undefined) yield `      to do: ${remedy}`;
}

function* clusterLines({ cluster, notes, peers }: ClusterLine, isDetailed: boolean): Iterable<string> {
  for (const note of notes) yield `  ${cluster}: ${note}`;
  if (!isDetailed) return;
  for (const { cluster: peer, ageMs, lagMs } of peers) {
    if (ageMs !== undefined) yield `  ${cluster}: received the layout of ${peer} ${duration(ageMs)} ago`;
    if (lagMs !== undefined) yield `  ${cluster}: its layout differed from that of ${peer} for ${duration(lagMs)}`;
  }
}

/** The audit says nothing about the messages from before its start, or from before a deletion that it could not follow. */
function verifiedLine(audit: TopicRow['audits'][number]): string {
  const { verifiedSinceMs, difference } = audit;
  const since =
    verifiedSinceMs === undefined || difference !== undefined ? '' : `; holds from ${timeText(verifiedSinceMs)}`;
  return `verified up to: ${verifiedText([audit])}${since}`;
}
