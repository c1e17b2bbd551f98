/** The metrics for the list of problems, the measured lag and the audit. */

import type { MetricTable } from '../../platform/index.js';
import type { Health, ProblemPlace } from '../core/health/index.js';

export const HEALTH_METRICS = {
  problem: ['gauge', '{problem}', 'Always 1. One series for each problem, with its code, severity and place.'],
  problems: ['gauge', '{problem}', 'The number of problems, by severity: critical or warning.'],
  directions: [
    'gauge',
    '{direction}',
    'The directions of this process by their state, also the sleeping ones. Only if topics can sleep.',
  ],
  'direction.up_to_date': [
    'gauge',
    '{direction}',
    'Is 1 if current figures of the source show that the direction is up to date; 0 if it is behind, or if that is unknown.',
  ],
  'direction.lag': [
    'gauge',
    's',
    'The age of the oldest entry that the destination lacks. Absent while it is unknown.',
  ],
  'direction.complete_before_timestamp': [
    'gauge',
    's',
    'Every entry that the source stored before this time is replicated, or was skipped or reported as lost.',
  ],
  'direction.segments_elsewhere': [
    'gauge',
    '{segment}',
    'Source segments that the figures of the direction leave out, because they are left to other processes.',
  ],
  'audit.verified_up_to_timestamp': ['gauge', 's', 'The audit has compared the messages up to this time.'],
  'audit.compared_messages': ['counter', '{message}', 'Messages that the audit has compared.'],
  'audit.not_compared_messages': ['counter', '{message}', 'Messages that the audit could not compare.'],
  'audit.duplicate_messages': [
    'counter',
    '{message}',
    "Messages that Pulsar's replicator has stored twice on a destination without deduplication. Absent until there is one.",
  ],
} as const satisfies MetricTable;

type Attributes = Record<string, string | number>;

/** If topics can sleep, only so many get series of their own. */
const MAX_TOPICS = 500;

/** Chooses the topics that get series: those with problems, then the late ones, the other awake ones, and the rest. */
export function topicsWithSeries(health: Health | undefined): (topic: string | undefined) => boolean {
  if (health?.totals === undefined) return () => true;
  const { problems, lags } = health;
  const places = [...problems.map(({ place }) => place), ...lags.filter(({ state }) => state !== 'upToDate'), ...lags];
  const chosen = new Set([...new Set(places.flatMap(({ topic }) => topic ?? []))].slice(0, MAX_TOPICS));
  return (topic) => {
    if (topic !== undefined && chosen.size < MAX_TOPICS) chosen.add(topic);
    return topic === undefined || chosen.has(topic);
  };
}

export function observeHealth(
  { problems, lags, audits, totals }: Health,
  observe: (name: keyof typeof HEALTH_METRICS, value: number, attributes: Attributes) => void,
): void {
  for (const { code, severity, place } of problems) observe('problem', 1, { code, severity, ...attributesOf(place) });
  for (const severity of ['critical', 'warning']) {
    observe('problems', problems.filter((problem) => problem.severity === severity).length, { severity });
  }
  for (const [state, unlisted] of Object.entries(totals ? { ...totals.unlisted, behind: 0 } : {})) {
    observe('directions', unlisted + lags.filter((lag) => lag.state === state).length, { state });
  }
  for (const lag of lags) {
    const { state, lagMs, completeBeforeMs, elsewhere } = lag;
    const at = attributesOf(lag);
    observe('direction.up_to_date', state === 'upToDate' ? 1 : 0, at);
    observe('direction.segments_elsewhere', elsewhere.length, at);
    if (lagMs !== undefined) observe('direction.lag', lagMs / 1000, at);
    if (completeBeforeMs !== undefined) observe('direction.complete_before_timestamp', completeBeforeMs / 1000, at);
  }
  for (const audit of audits) {
    const { verifiedUpToMs, compared = 0, notCompared = 0, duplicates } = audit;
    const at = attributesOf(audit);
    if (verifiedUpToMs !== undefined) observe('audit.verified_up_to_timestamp', verifiedUpToMs / 1000, at);
    observe('audit.compared_messages', compared, at);
    observe('audit.not_compared_messages', notCompared, at);
    if (duplicates !== undefined) observe('audit.duplicate_messages', duplicates, at);
  }
}

function attributesOf({ cluster, namespace, topic, from, to, segmentId, subscription }: ProblemPlace): Attributes {
  const all = { cluster: from ?? cluster, namespace, topic, remote_cluster: to, segment: segmentId, subscription };
  return Object.fromEntries(
    Object.entries(all).flatMap(([name, value]) => (value === undefined ? [] : [[name, value]])),
  );
}
