/** Formats the results of the benchmark as tables of medians. */
import type { LoadResult } from './contest.js';
import type { Crossing } from './crossing.js';
import type { DelayResult, Delays } from './delays.js';
import type { Drain } from './drain.js';

type Value = number | undefined;

const PROCESSES = ['source', 'destination', 'isthmus', 'link'] as const;

const DELAYS: Readonly<Record<keyof Delays, string>> = {
  firstStartMs: 'from the start to the first entry, new topic',
  restartMs: 'from the start to the first entry, restart',
  medianMs: 'added latency, median',
  p99Ms: 'added latency, 99th percentile',
  takeoverMs: 'longest delay at a takeover',
  splitMs: 'longest delay after a split',
};

export function rateTable(results: readonly LoadResult[]): string {
  const cpu = [...PROCESSES.map((name, i) => (i === 0 ? `CPU s ${name}` : name)), 'all'];
  const head = ['load', 'replicator', 'ratio', 'entries/s', 'MB/s', ...cpu, 'seconds', 'machine busy %'];
  const lines = results.flatMap(({ load, ways }) => {
    const theirs = rateOf(ways.at(-1)?.drains ?? []);
    return ways.map(({ name, drains }, i) => [
      i === 0 ? load.name : '',
      name,
      i === ways.length - 1 ? '' : shown(quotient(rateOf(drains), theirs)),
      ...medians(drains).map(shown),
    ]);
  });
  return aligned([head, ...lines], 2);
}

export function crossingTable({ withNearCluster, without }: Crossing): string {
  const lines = [
    ['three clusters, a process beside each', 'bytes on the link for each byte that has to cross'],
    ['with nearCluster', shown(middle(withNearCluster))],
    ['without nearCluster', shown(middle(without))],
  ];
  return aligned(lines, 1);
}

/** The column of another build also has the delay of this build, divided by its own. */
export function delayTable(results: readonly DelayResult[]): string {
  const lines = Object.entries(DELAYS).map(([key, name]) => {
    const delayOf = (result?: DelayResult) =>
      result && middle(result.rounds.map((round) => round[key as keyof Delays]));
    const cells = results.map((result) => {
      const [own, ms] = [results.find(({ roundTripMs }) => roundTripMs === result.roundTripMs), result].map(delayOf);
      return shown(ms) + (result.program === undefined || !own || !ms ? '' : ` (${(own / ms).toFixed(2)})`);
    });
    return [name, ...cells];
  });
  const heads = results.map(
    ({ roundTripMs, program }) => `${roundTripMs} ms${program === undefined ? '' : `, ${program}`}`,
  );
  return aligned([['milliseconds at a round trip of', ...heads], ...lines], 1);
}

/** Returns the median rate, in bytes per second. */
export function rateOf(drains: readonly Drain[]): Value {
  return middle(drains.map(({ bytesPerSecond }) => bytesPerSecond));
}

function medians(drains: readonly Drain[]): readonly Value[] {
  const median = (of: (drain: Drain) => Value) => middle(drains.map(of));
  return [
    median(({ entriesPerSecond }) => entriesPerSecond),
    median(({ bytesPerSecond }) => bytesPerSecond / 1e6),
    ...PROCESSES.map((name) => median(({ cpu }) => (name in cpu ? cpu[name] : 0))),
    median(({ cpu }) => Object.values(cpu).reduce(plus, 0)),
    median(({ seconds }) => seconds),
    median(({ busy }) => busy * 100),
  ];
}

/** Returns the median, or undefined if any value is undefined. */
export function middle(values: readonly Value[]): Value {
  const known = values.filter((value) => value !== undefined).sort((x, y) => x - y);
  const [low, high] = [known[(known.length - 1) >> 1], known[known.length >> 1]];
  if (known.length < values.length || low === undefined || high === undefined) return undefined;
  return (low + high) / 2;
}

function plus(sum: Value, value: Value): Value {
  return sum === undefined || value === undefined ? undefined : sum + value;
}

function quotient(ours: Value, theirs: Value): Value {
  return ours === undefined || theirs === undefined ? undefined : ours / theirs;
}

export function shown(value: Value): string {
  if (value === undefined) return 'unknown';
  if (!Number.isFinite(value)) return '-';
  return value >= 100 ? value.toFixed(0) : value.toFixed(2);
}

/** Aligns the first `texts` columns to the left, and the others to the right. */
export function aligned(lines: readonly (readonly string[])[], texts: number): string {
  const widths = lines[0]?.map((_, i) => Math.max(...lines.map((line) => line[i]?.length ?? 0))) ?? [];
  const pad = (cell: string, i: number) => (i < texts ? cell.padEnd(widths[i] ?? 0) : cell.padStart(widths[i] ?? 0));
  return lines.map((line) => line.map(pad).join('  ').trimEnd()).join('\n');
}

/** Takes the figures of each round, and returns the median of each figure. */
export function columnMedians(rounds: readonly (readonly number[])[]): readonly number[] {
  return (rounds[0] ?? []).map((_, i) => middle(rounds.map((round) => round[i])) ?? Number.NaN);
}
