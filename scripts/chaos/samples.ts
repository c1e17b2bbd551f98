/** Reads what a process claims in `/status.json` and `/metrics`, by the field names of the manual. It uses no code of isthmus. */
import { TOPIC } from './clusters.js';

export interface DirectionClaim {
  readonly from: string;
  readonly to: string;
  readonly isGreen: boolean;
  /** Everything that the source stored before this time is said to be on the destination. */
  readonly completeBeforeMs?: number | undefined;
  /** True if the claim leaves out the segments of other processes. */
  readonly isPartial?: boolean;
}

export interface Alarm {
  readonly code: string;
  readonly from?: string | undefined;
  readonly to?: string | undefined;
  readonly cause?: string | undefined;
}

export interface Claims {
  readonly directions: readonly DirectionClaim[];
  readonly alarms: readonly Alarm[];
  /** True for the metrics of one process, which lack a direction if other processes have all its segments. */
  readonly mayOmit?: boolean;
}

/** The claims were made at some moment between `askedMs` and `answeredMs`. */
export interface Sample extends Claims {
  /** Such as `the status beside a`. */
  readonly source: string;
  readonly askedMs: number;
  readonly answeredMs: number;
}

interface StatusClaims {
  readonly lags?: readonly { topic: string; from: string; to: string; state: string; completeBeforeMs?: number }[];
  readonly problems?: readonly { code: string; cause: string; place: { from?: string; to?: string } }[];
}

export function claimsOfStatus(text: string): Claims {
  const { lags = [], problems = [] } = JSON.parse(text) as StatusClaims;
  return {
    directions: lags
      .filter(({ topic }) => topic === TOPIC)
      .map(({ from, to, state, completeBeforeMs }) => ({ from, to, isGreen: state === 'upToDate', completeBeforeMs })),
    alarms: problems.map(({ code, cause, place: { from, to } }) => ({ code, from, to, cause })),
  };
}

/** Returns undefined if the text has no series of problems. */
export function claimsOfMetrics(text: string): Claims | undefined {
  const series = Array.from(text.matchAll(/^(isthmus_\w+)\{(.*)\} (\S+)$/gm), ([, name, inside = '', value]) => {
    const pairs = Array.from(inside.matchAll(/(\w+)="((?:[^"\\]|\\.)*)"/g), ([, label, given]) => [label, given]);
    const { topic, code = '', cluster: from = '', remote_cluster: to = '' } = Object.fromEntries(pairs);
    return { name, topic, code, from, to, value: Number(value) };
  });
  const named = (wanted: string) => series.filter(({ name }) => name === `isthmus_${wanted}`);
  if (named('problems').length === 0) return undefined;
  const directions = named('direction_up_to_date').flatMap(({ topic, from, to, value }) => {
    const beside = (name: string) =>
      named(name).find((one) => one.topic === topic && one.from === from && one.to === to);
    const completeBeforeSeconds = beside('direction_complete_before_timestamp_seconds')?.value;
    const completeBeforeMs = completeBeforeSeconds && 1_000 * completeBeforeSeconds;
    const isPartial = beside('direction_segments_elsewhere')?.value !== 0;
    return topic === TOPIC ? { from, to, isGreen: value === 1, completeBeforeMs, isPartial } : [];
  });
  const alarms = named('problem').flatMap(({ code, from, to, value }) => (value > 0 ? { code, from, to } : []));
  return { directions, alarms, mayOmit: true };
}

export const ALL_METRICS = 'the metrics of all processes';

/** Joins the metrics as a dashboard does: a direction is green if every process that reports it says so, and none has a problem. */
export function joinMetrics(samples: readonly Sample[]): Sample {
  const claims = samples.flatMap(({ directions }) => directions);
  const isQuiet = samples.every(({ alarms }) => alarms.length === 0);
  const directions = new Map<string, DirectionClaim>();
  for (const { from, to, isGreen } of claims) {
    const before = directions.get(`${from} ${to}`)?.isGreen ?? isQuiet;
    directions.set(`${from} ${to}`, { from, to, isGreen: before && isGreen });
  }
  return {
    source: ALL_METRICS,
    askedMs: Math.min(...samples.map(({ askedMs }) => askedMs)),
    answeredMs: Math.max(...samples.map(({ answeredMs }) => answeredMs)),
    directions: [...directions.values()],
    alarms: [],
  };
}
