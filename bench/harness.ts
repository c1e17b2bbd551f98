/**
 * The benchmark harness. To tolerate background load, it alternates between the compared operations, gives each about the same
 * time per round, and reports the ratio of their median times.
 */

/**
 * An operation to measure. `run` repeats it `iterations` times. If another process measures the time, `run` returns the
 * nanoseconds per repetition.
 */
export interface Candidate {
  readonly name: string;
  run(iterations: number): number | undefined | Promise<number>;
}

/** Measures the CPU time of this process, with the threads of its garbage collector. `repeat` has the loop, so that it is compiled alone. */
export function byCpuTime(name: string, repeat: (iterations: number) => void): Candidate {
  return {
    name,
    run(iterations) {
      const before = process.cpuUsage();
      repeat(iterations);
      const { user, system } = process.cpuUsage(before);
      return ((user + system) * 1_000) / iterations;
    },
  };
}

export interface Timing {
  readonly name: string;
  readonly medianNs: number;
}

export interface MeasureOptions {
  readonly rounds?: number;
  /** How long each operation runs per round, in milliseconds. */
  readonly roundMs?: number;
}

export async function measure(
  candidates: readonly Candidate[],
  { rounds = 7, roundMs = 150 }: MeasureOptions = {},
): Promise<Timing[]> {
  const iterations: number[] = [];
  for (const candidate of candidates) iterations.push(await calibrate(candidate, roundMs));
  const samples: number[][] = candidates.map(() => []);
  for (let round = 0; round < rounds; round++) {
    for (const [i, candidate] of candidates.entries()) {
      samples[i]?.push(await time(candidate, iterations[i] ?? 1));
    }
  }
  return candidates.map(({ name }, i) => ({ name, medianNs: median(samples[i] ?? []) }));
}

/** Warm-up time of each benchmarked operation, in milliseconds, so that the JIT compiler can optimise it. */
const WARM_UP_MS = 1500;

/** Runs an operation until the JIT compiler has optimised it. Returns how often it must be repeated in each round. */
async function calibrate(candidate: Candidate, roundMs: number): Promise<number> {
  let iterations = 1;
  for (let spentMs = 0; ;) {
    const ms = ((await time(candidate, iterations)) * iterations) / 1e6;
    spentMs += ms;
    if (ms >= roundMs / 2 && spentMs >= WARM_UP_MS) return Math.max(1, Math.round((iterations * roundMs) / ms));
    if (ms < roundMs / 2) iterations *= 2;
  }
}

async function time(candidate: Candidate, iterations: number): Promise<number> {
  const begun = process.hrtime.bigint();
  const told = await candidate.run(iterations);
  return told ?? Number(process.hrtime.bigint() - begun) / iterations;
}

export function median(values: readonly number[]): number {
  const sorted = values.toSorted((a, b) => a - b);
  return sorted[sorted.length >> 1] ?? Number.NaN;
}

export interface Row {
  readonly measure: string;
  readonly against: string;
  /** The unit of this row's measurements; default nanoseconds. */
  readonly unit?: 'bytes' | 'count' | 'Mbit/s';
  /** The benchmark result of isthmus. */
  readonly ns: number;
  /** The benchmark result of the baseline that isthmus is compared with. */
  readonly otherNs: number;
}

export function rowOf(measure: string, against: string, ns: number, otherNs: number): Row {
  return { measure, against, ns, otherNs };
}

export function printRows(rows: readonly Row[]): void {
  const lines = [
    ['measure', 'isthmus', 'against', '', 'isthmus / other'],
    ...rows.map(({ measure, against, unit, ns, otherNs }) => [
      measure,
      amount(ns, unit),
      against,
      against === '' ? '' : amount(otherNs, unit),
      otherNs === 0 ? '' : (ns / otherNs).toFixed(2),
    ]),
  ];
  const widths = lines[0]?.map((_, i) => Math.max(...lines.map((line) => line[i]?.length ?? 0))) ?? [];
  for (const line of lines)
    console.log(
      line
        .map((cell, i) => cell.padEnd(widths[i] ?? 0))
        .join('  ')
        .trimEnd(),
    );
}

function amount(value: number, unit: Row['unit']): string {
  if (unit === undefined) return duration(value);
  if (unit === 'Mbit/s') return `${value.toFixed(1)} ${unit}`;
  return unit === 'bytes' ? `${(value / 1e6).toFixed(0)} MB` : value.toFixed(0);
}

function duration(ns: number): string {
  if (ns < 1e3) return `${ns.toFixed(0)} ns`;
  if (ns >= 10e9) return `${(ns / 1e9).toFixed(1)} s`;
  return ns < 1e6 ? `${(ns / 1e3).toFixed(2)} us` : `${(ns / 1e6).toFixed(2)} ms`;
}
