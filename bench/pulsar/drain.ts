/**
 * Measures how fast one backlog is replicated. It regularly reads the number of stored bytes and the CPU times. Only the time
 * between the first and the last stored entry counts, so that starting and connecting are not included.
 */
import { cpus } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { cpuSeconds } from './cpu.js';
import type { Stored, Topics } from './ways.js';

/** The ids of the measured processes, by name. */
export type Processes = Readonly<Record<string, number | undefined>>;

export interface Drain {
  readonly entries: number;
  readonly bytes: number;
  readonly seconds: number;
  readonly entriesPerSecond: number;
  readonly bytesPerSecond: number;
  /** The CPU time of each process for the whole backlog, in seconds; undefined if it is unknown. */
  readonly cpu: Readonly<Record<string, number | undefined>>;
  /** CPU utilisation of the whole machine, 0 to 1. */
  readonly busy: number;
}

interface Sample extends Stored {
  readonly atMs: number;
  readonly cpu: readonly (number | undefined)[];
  readonly machine: MachineTime;
}

/** Idle and total CPU time since boot, summed over all cores, in milliseconds. */
interface MachineTime {
  readonly idle: number;
  readonly all: number;
}

function machineTime(): MachineTime {
  const times = cpus().map((core) => core.times);
  const sum = (values: readonly number[]) => values.reduce((total, value) => total + value, 0);
  return { idle: sum(times.map(({ idle }) => idle)), all: sum(times.flatMap((one) => Object.values(one))) };
}

/** The time between two looks at one topic, and at several, in milliseconds. Each look costs the broker some CPU time. */
const LOOK_MS = { one: 100, several: 250 };
/** The measurement ends when no new entry was stored for this time, in milliseconds. */
const QUIET_MS = 500;
const STUCK_MS = 90_000;

export interface DrainOptions {
  readonly topics: Topics;
  readonly written: Stored;
  readonly processes: Processes;
}

/** Measures how fast a backlog is replicated. Rejects if the backlog is not replicated completely. */
export async function drain({ topics, written, processes }: DrainOptions): Promise<Drain> {
  await topics.begin();
  const lookMs = topics.names.length === 1 ? LOOK_MS.one : LOOK_MS.several;
  const pids = Object.values(processes);
  const samples: Sample[] = [];
  let grownAtMs = performance.now();
  for (;;) {
    const sample = await look(topics, pids);
    if (sample.bytes !== samples.at(-1)?.bytes) grownAtMs = sample.atMs;
    samples.push(sample);
    const quietMs = sample.atMs - grownAtMs;
    if (quietMs >= QUIET_MS && sample.entries >= written.entries && (await topics.backlog()) === 0) break;
    if (quietMs >= STUCK_MS) {
      throw new Error(
        `the replication of ${topics.names.join(', ')} has stopped at ${sample.entries} of ${written.entries} entries`,
      );
    }
    await sleep(Math.max(0, lookMs - (performance.now() - sample.atMs)));
  }
  return outcome(samples, written, processes);
}

async function look(topics: Topics, pids: readonly (number | undefined)[]): Promise<Sample> {
  const begunMs = performance.now();
  const [stored, ...cpu] = await Promise.all([topics.stored(), ...pids.map(cpuSeconds)]);
  return { ...stored, atMs: (begunMs + performance.now()) / 2, cpu, machine: machineTime() };
}

function outcome(samples: readonly Sample[], written: Stored, processes: Processes): Drain {
  const last = samples.at(-1);
  // Start measuring once the destination has stored one average entry's worth of bytes, so that a lone marker is ignored.
  const from = samples.find(({ bytes }) => bytes >= written.bytes / written.entries);
  const to = samples.find(({ bytes }) => bytes === last?.bytes);
  if (from === undefined || to === undefined || to.atMs <= from.atMs) {
    throw new Error('the backlog was replicated too fast to measure: use a larger --mib');
  }
  const seconds = (to.atMs - from.atMs) / 1_000;
  const [entries, bytes] = [to.entries - from.entries, to.bytes - from.bytes];
  const cpu = Object.keys(processes).map((name, i) => {
    const [begun, ended] = [from.cpu[i], to.cpu[i]];
    const spent = begun === undefined || ended === undefined ? undefined : ended - begun;
    // Extrapolate the CPU time to the whole backlog, because some entries were replicated before the measurement started.
    return [name, spent === undefined ? undefined : (spent * written.bytes) / bytes] as const;
  });
  return {
    entries: written.entries,
    bytes: written.bytes,
    seconds,
    entriesPerSecond: entries / seconds,
    bytesPerSecond: bytes / seconds,
    cpu: Object.fromEntries(cpu),
    busy: 1 - (to.machine.idle - from.machine.idle) / (to.machine.all - from.machine.all),
  };
}
