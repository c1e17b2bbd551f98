/**
 * Judges what the status and the metrics have claimed, by the history of a fault run. It shares no code with isthmus.
 *
 * A reader can see a message long after it was stored, so the judge uses only bounds that a slow reader cannot falsify. The
 * source had a message at the latest when a client saw it there. The destination stored a copy at the earliest when the last of
 * the messages before it in its segment was written.
 */
import { type History, originOf, type Sighting } from './history.js';
import { groupBy, storedOn } from './judge.js';
import type { Alarm, Sample } from './samples.js';

export interface StatusFinding {
  readonly kind: 'greenWhileOverdue' | 'completeTooEarly' | 'falseAlarm' | 'neverGreen' | 'silentRestore';
  readonly text: string;
}

/** The time during which a fault was in force. */
export interface Disturbance {
  readonly kind: string;
  readonly startMs: number;
  readonly endMs: number;
}

/** A direction must not be green while the destination lacks a message of this age. */
export const OVERDUE_MS = 120_000;
/** A problem may outlast the last fault and the last late message by this time. */
export const CALM_MS = 180_000;
/** A message that a reader of the destination has seen within this time was not late. */
const LATE_MS = 15_000;
/** A broker acknowledges a message to its producer a moment before its statistics count it. */
const COUNTED_MS = 2_000;

/** No fault of a run can cause these problems. */
const NEVER = [
  ...['copiesDiffer', 'segmentFailed', 'newerVersion', 'recordUnreadable', 'clustersConfused'],
  ...['directionMissing', 'topicRemoved', 'configurationRefused'],
];
const LOSSES = ['messagesLost', 'messagesMaybeLost'];

/** A message on its way in one direction. */
interface Trip {
  readonly id: string;
  /** The source had it at this time or earlier. */
  readonly onSourceMs: number;
  /** The destination did not have it before this time. Infinite if it never came. */
  readonly absentUntilMs: number;
  /** The destination had it at this time or earlier. Infinite if it never came. */
  readonly seenMs: number;
}

export interface StatusJudgement {
  readonly findings: readonly StatusFinding[];
  /** The number of times that a sample called a direction green. */
  readonly greens: number;
  /** The greatest age of a message that a destination lacked while its direction was green. */
  readonly oldestUnderGreenMs: number;
}

export function judgeStatus(
  history: History,
  clusters: readonly string[],
  samples: readonly Sample[],
  faults: readonly Disturbance[],
): StatusJudgement {
  const trips = tripsOf(history, clusters);
  const holdUps = new Map(Array.from(trips, ([direction, all]) => [direction, holdUpsOf(all)]));
  const findings: StatusFinding[] = [];
  let [greens, oldestUnderGreenMs] = [0, 0];
  for (const { source, askedMs, answeredMs, directions } of samples) {
    for (const { from, to, isGreen, completeBeforeMs, isPartial } of directions) {
      if (isPartial) continue;
      if (isGreen) greens++;
      const oldest = holdUps.get(`${from} -> ${to}`)?.find(({ absentUntilMs }) => absentUntilMs > answeredMs);
      if (oldest === undefined) continue;
      const claim = `at ${timeOf(askedMs)}, ${source} said that ${from} -> ${to} is`;
      const truth = `but ${to} lacked ${oldest.id}, which ${from} had at ${timeOf(oldest.onSourceMs)}`;
      const ageMs = askedMs - oldest.onSourceMs;
      if (isGreen) oldestUnderGreenMs = Math.max(oldestUnderGreenMs, ageMs);
      if (isGreen && ageMs > OVERDUE_MS)
        findings.push({ kind: 'greenWhileOverdue', text: `${claim} up to date, ${truth}` });
      if (completeBeforeMs !== undefined && oldest.onSourceMs < completeBeforeMs - COUNTED_MS) {
        findings.push({
          kind: 'completeTooEarly',
          text: `${claim} complete before ${timeOf(completeBeforeMs)}, ${truth}`,
        });
      }
    }
  }
  findings.push(...falseAlarms(samples, [...trips.values()].flat(), faults));
  findings.push(...silentRestores(history, samples));
  return { findings, greens, oldestUnderGreenMs };
}

/** The status must name each restored cluster, if another cluster has a message that it has forgotten. */
function silentRestores(history: History, samples: readonly Sample[]): StatusFinding[] {
  return history.restores.flatMap(({ cluster, backupMs, restoredMs }) => {
    const isNamed = ({ code, from, to }: Alarm) => code === 'clusterWentBack' && [from, to].includes(cluster);
    const later = samples.filter(({ answeredMs }) => answeredMs > restoredMs);
    if (later.length === 0 || later.some(({ alarms }) => alarms.some(isNamed))) return [];
    const isForgotten = (one: Sighting) =>
      originOf(one) === cluster && one.writtenMs >= backupMs && history.isForgotten(one);
    const others = new Set(samples.flatMap(({ directions }) => directions.map(({ to }) => to)));
    if (![...others].some((other) => history.of('stored', other).some(isForgotten))) return [];
    return {
      kind: 'silentRestore',
      text: `no status has said that ${cluster} was restored at ${timeOf(restoredMs)}`,
    } as const;
  });
}

function falseAlarms(
  samples: readonly Sample[],
  trips: readonly Trip[],
  faults: readonly Disturbance[],
): StatusFinding[] {
  const isAnyLost = trips.some(({ seenMs }) => seenMs === Number.POSITIVE_INFINITY);
  const late = trips.filter(({ onSourceMs, seenMs }) => seenMs - onSourceMs > LATE_MS);
  const whyFalse = ({ code }: Alarm, { askedMs, answeredMs }: Sample): string | undefined => {
    if (NEVER.includes(code)) return 'no fault of the run causes that';
    if (LOSSES.includes(code)) return isAnyLost ? undefined : 'nothing was lost';
    const before = faults.filter(({ startMs }) => startMs <= answeredMs);
    if (code === 'clusterWentBack')
      return before.some(({ kind }) => kind === 'restore') ? undefined : 'no cluster was restored';
    if (code === 'paused' && !before.some(({ kind }) => kind === 'pause' || kind === 'reset'))
      return 'nothing was paused';
    const calmSinceMs = askedMs - CALM_MS;
    if (before.some(({ endMs }) => endMs > calmSinceMs)) return undefined;
    if (late.some(({ onSourceMs, seenMs }) => onSourceMs <= answeredMs && seenMs > calmSinceMs)) return undefined;
    return `there was no fault and no late message for ${CALM_MS / 1_000} s`;
  };
  // An alarm is in many samples, and is reported for the first one.
  const found = new Map<string, StatusFinding>();
  for (const sample of samples) {
    for (const alarm of sample.alarms) {
      const key = `${sample.source} ${alarm.code} ${alarm.from} ${alarm.to}`;
      const reason = found.has(key) ? undefined : whyFalse(alarm, sample);
      if (reason === undefined) continue;
      const text = `at ${timeOf(sample.askedMs)}, ${sample.source} had ${alarmText(alarm)}, but ${reason}`;
      found.set(key, { kind: 'falseAlarm', text });
    }
  }
  return [...found.values()];
}

/** Judges a sample of a run whose messages have all arrived: it must be free of problems, and green. */
export function judgeRest(
  { source, directions, alarms, mayOmit }: Sample,
  clusters: readonly string[],
): StatusFinding[] {
  const pairs = clusters.flatMap((from) => clusters.flatMap((to) => (from === to ? [] : { from, to })));
  return [
    ...alarms.map((alarm) => ({ kind: 'falseAlarm', text: `${source} still has ${alarmText(alarm)}` }) as const),
    ...pairs.flatMap(({ from, to }) => {
      const claim = directions.find((one) => one.from === from && one.to === to);
      if (claim === undefined ? mayOmit : claim.isGreen) return [];
      return { kind: 'neverGreen', text: `${source} does not say that ${from} -> ${to} is up to date` } as const;
    }),
  ];
}

/** Returns the messages of each direction, ordered by `onSourceMs`. */
function tripsOf(history: History, clusters: readonly string[]): Map<string, Trip[]> {
  const trips = new Map<string, Trip[]>();
  for (const to of clusters) {
    const arrivals = arrivalsOn(history, to);
    for (const from of clusters.filter((one) => one !== to)) {
      const own = [...history.of('sent', from), ...history.of('stored', from)].filter((one) => originOf(one) === from);
      const never = { absentUntilMs: Number.POSITIVE_INFINITY, seenMs: Number.POSITIVE_INFINITY };
      const all = Array.from(
        groupBy(own, ({ id }) => id),
        ([id, sightings]) => {
          const arrival = arrivals.get(id) ?? never;
          // A copy that a restore may have removed was due again only from then on.
          const restores = history.restores.filter((one) => one.cluster === to && one.backupMs < arrival.seenMs);
          const seenMs = Math.min(...sightings.map(({ atMs }) => atMs));
          return { id, onSourceMs: Math.max(seenMs, ...restores.map(({ restoredMs }) => restoredMs)), ...arrival };
        },
      );
      trips.set(
        `${from} -> ${to}`,
        all.sort((a, b) => a.onSourceMs - b.onSourceMs),
      );
    }
  }
  return trips;
}

/** If a message is stored twice, the earlier bounds count. */
function arrivalsOn(history: History, cluster: string): Map<string, Pick<Trip, 'absentUntilMs' | 'seenMs'>> {
  const arrivals = new Map<string, Pick<Trip, 'absentUntilMs' | 'seenMs'>>();
  const lastWrittenMs = new Map<number, number>();
  for (const { id, segmentId, writtenMs, atMs } of storedOn(history, cluster)) {
    const absentUntilMs = Math.max(lastWrittenMs.get(segmentId) ?? 0, writtenMs);
    lastWrittenMs.set(segmentId, absentUntilMs);
    const other = arrivals.get(id) ?? { absentUntilMs, seenMs: atMs };
    arrivals.set(id, {
      absentUntilMs: Math.min(other.absentUntilMs, absentUntilMs),
      seenMs: Math.min(other.seenMs, atMs),
    });
  }
  return arrivals;
}

/** Keeps the messages that were absent for longer than all older ones. Only these can be the oldest absent one. */
function holdUpsOf(trips: readonly Trip[]): Trip[] {
  const holdUps: Trip[] = [];
  for (const trip of trips) if (trip.absentUntilMs > (holdUps.at(-1)?.absentUntilMs ?? 0)) holdUps.push(trip);
  return holdUps;
}

export function alarmText({ code, from, to, cause }: Alarm): string {
  return `the problem ${code}${from && to ? ` for ${from} -> ${to}` : ''}${cause ? ` (${cause})` : ''}`;
}

function timeOf(ms: number): string {
  return new Date(ms).toISOString().slice(11, 23);
}
