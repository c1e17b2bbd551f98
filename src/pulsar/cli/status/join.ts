/** Merges the status documents of several isthmus processes into one. */
import { type Problem, pairKey, topicsOf, withRecoveryPoints } from '../../../supervisor/core/health/index.js';
import type { ReplicatorCounters } from '../../../supervisor/core/index.js';
import { matches, namespaceOf } from '../../../supervisor/core/selection/index.js';
import { type ClusterLine, type DirectionLine, lagOf, type StatusDocument, type TopicLine } from './document.js';
import { type Group, grouped } from './grouped.js';
import { joinHealth } from './join-health.js';
import { joinOutages } from './outages.js';

/** Merges the status documents of several processes. Fields that describe a single process are taken from `first`. */
export function joinStatus(first: StatusDocument, ...others: readonly StatusDocument[]): StatusDocument {
  const all = [first, ...others];
  const members = grouped(
    all.flatMap((one) => one.members),
    ({ name }) => name,
  );
  const obstacles = grouped(
    all.flatMap(({ process, obstacles }) => obstacles.map((obstacle) => ({ ...obstacle, process }))),
    ({ where, what }) => `${where} ${what}`,
  );
  const topics = grouped(
    all.flatMap((one) => one.topics),
    ({ topic }) => topic,
  );
  const { outages: _, ...own } = first;
  const outages = joinOutages(all);
  const joined = {
    ...own,
    ...(outages.length > 0 && { outages }),
    members: members.map(
      (same) => same.find(({ uptimeMs, version }) => (uptimeMs ?? version) !== undefined) ?? same[0],
    ),
    topics: topics.map(joinTopic),
    obstacles: obstacles.map((same) => {
      const [{ where, what, remedy }] = same;
      const some = same.length === all.length ? '' : ` (only on ${same.map(({ process }) => process).join(', ')})`;
      return { where, what: `${what}${some}`, remedy, ...(same.some((one) => one.isProblem) && { isProblem: true }) };
    }),
  };
  const health = joinHealth(joined, all);
  // The subscriptions of a moved topic are those under `classicTopics`, whose figures are complete.
  const completed = withRecoveryPoints(joined.topics, health.lags);
  return { ...joined, ...health, topics: joined.topics.map((one, i) => (one.move ? one : (completed[i] ?? one))) };
}

/** The status of one topic, or of those that a function selects. Undefined if the program has none of them. */
export function statusOf(
  selected: string | ((topic: string) => boolean),
  status: StatusDocument,
): StatusDocument | undefined {
  const { problems, lags, audits = [] } = status;
  const selects = typeof selected === 'string' ? (topic: string) => topic === selected : selected;
  const known = [...[...status.topics, ...lags, ...audits].map(({ topic }) => topic), ...problems.flatMap(topicsOf)];
  const namespaces = [...new Set(known.filter(selects).map(namespaceOf))];
  const obstacles = status.obstacles.filter(({ where }) => {
    const [, topic] = /^topic (.+?)(?: on cluster \S+| from \S+ to \S+)?$/s.exec(where) ?? [];
    return topic !== undefined && selects(topic);
  });
  if (namespaces.length + obstacles.length === 0) return undefined;
  const own = <T extends { readonly topic: string }>(lines: readonly T[]) =>
    lines.filter(({ topic }) => selects(topic));
  const behind = new Set(
    own(lags)
      .filter(({ state }) => state === 'behind')
      .map(pairKey),
  );
  const isOfOthers = ({ code, place }: Problem) => code === 'lagging' && !place.topic && !behind.has(pairKey(place));
  const catchUps = status.catchUps?.filter((one) => behind.has(pairKey(one)));
  // A problem of a cluster or of a process concerns every topic.
  const concerns = (problem: Problem) => {
    const [topics, { namespace }] = [topicsOf(problem), problem.place];
    if (topics.length > 0) return topics.some(selects);
    return namespace === undefined || namespaces.some((one) => matches(namespace, one));
  };
  const outages = status.outages?.map(({ report: _, ...one }) => ({
    ...one,
    lastKnown: own(one.lastKnown),
    standbys: own(one.standbys ?? []),
  }));
  const { totals: _, ...rest } = status;
  return {
    ...rest,
    topics: own(status.topics),
    obstacles,
    problems: problems.filter((one) => concerns(one) && !isOfOthers(one)),
    lags: own(lags),
    audits: own(audits),
    ...(catchUps && { catchUps }),
    ...(outages && { outages }),
  };
}

function joinTopic(same: Group<TopicLine>): TopicLine {
  const clusters = grouped(
    same.flatMap((one) => one.clusters),
    ({ cluster }) => cluster,
  );
  const directions = grouped(
    same.flatMap((one) => one.directions),
    ({ from, to }) => `${from}>${to}`,
  );
  // Several processes may report the same subscription. Prefer a report that contains an error, so that no error is hidden.
  const subscriptions = grouped(
    same.flatMap((one) => one.subscriptions),
    ({ subscription, from, to }) => `${from}>${to} ${subscription}`,
  );
  return {
    ...(same.find(({ move, isAsleep }) => !isAsleep && move?.stage !== 'unknown') ?? same[0]),
    subscriptions: subscriptions.map((lines) => ({
      ...lines.find(({ misses }) => misses !== undefined),
      ...(lines.find(({ failure }) => failure !== undefined) ?? lines[0]),
    })),
    clusters: clusters.map(joinCluster),
    directions: directions.map(joinDirection),
  };
}

function joinCluster(same: Group<ClusterLine>): ClusterLine {
  const led = same.find(({ leader }) => leader !== undefined) ?? same[0];
  return { ...led, notes: [...new Set(same.flatMap(({ notes }) => notes))] };
}

function joinDirection(same: Group<DirectionLine>): DirectionLine {
  const found = grouped(
    same.flatMap((one) => one.segments),
    ({ segmentId }) => String(segmentId),
  );
  const segments = found.map((lines) => lines.find(({ process }) => process !== undefined) ?? lines[0]);
  const failure = same.find((one) => one.failure !== undefined)?.failure;
  const losses = grouped(
    same.flatMap((one) => one.losses ?? []),
    ({ segmentId, atMs }) => `${segmentId} ${atMs}`,
  );
  const { backlog: _, lagMs: __, ...first } = same[0];
  return {
    ...first,
    ...(failure === undefined ? {} : { failure }),
    ...lagOf(segments),
    ...(losses.length === 0 ? {} : { losses: losses.map(([one]) => one) }),
    counters: same.map(({ counters }): Counts => ({ ...counters })).reduce(added) as unknown as ReplicatorCounters,
    segments: segments.sort((a, b) => a.segmentId - b.segmentId),
  };
}

type Counts = number | { readonly [name: string]: Counts };

/** Adds counters name by name. A process of another version may lack some. */
function added(a: Counts | undefined, b: Counts | undefined): Counts {
  if (typeof a !== 'object' || typeof b !== 'object') {
    return typeof a === 'number' && typeof b === 'number' ? a + b : (a ?? b ?? 0);
  }
  return Object.fromEntries(Object.keys({ ...a, ...b }).map((name) => [name, added(a[name], b[name])]));
}
