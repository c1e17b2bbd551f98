/** The loads of the race. */
import type { Load } from './messages.js';

export const CONTENDERS = ['streaming', 'new', 'isthmus'] as const;
export type Contender = (typeof CONTENDERS)[number];

export interface Row {
  readonly title: string;
  /** The backlog. */
  readonly load: Load;
  readonly roundTripMs: number;
  /** So many single writes follow the backlog at a steady rate, and only they are measured. */
  readonly steadyWrites: number;
}

const BACKLOG = { roundTripMs: 0, steadyWrites: 0 };
const ONE_100_B: Load = { topics: 1, messages: 60_000, messageBytes: 100, perWrite: 100 };
const ONE_1_KB: Load = { ...ONE_100_B, messages: 20_000, messageBytes: 1_000 };
const MANY_100_B: Load = { ...ONE_100_B, topics: 1_000, messages: 20 };
const MANY_1_KB: Load = { ...MANY_100_B, messageBytes: 1_000 };
const STEADY = { load: { ...MANY_1_KB, messages: 1 }, roundTripMs: 0, steadyWrites: 200 };

export const ROWS: readonly Row[] = [
  { ...BACKLOG, title: 'one topic, 100 B', load: ONE_100_B },
  { ...BACKLOG, title: 'one topic, 1 kB', load: ONE_1_KB },
  { ...BACKLOG, title: 'one topic, 100 kB', load: { topics: 1, messages: 250, messageBytes: 100_000, perWrite: 10 } },
  { ...BACKLOG, title: '1,000 topics, 100 B', load: MANY_100_B },
  { ...BACKLOG, title: '1,000 topics, 1 kB', load: MANY_1_KB },
  { ...BACKLOG, title: '1,000 topics, 100 kB', load: { ...MANY_100_B, messages: 1, messageBytes: 100_000 } },
  { ...BACKLOG, title: 'single commits, 1 kB', load: { ...ONE_1_KB, messages: 3_000, perWrite: 1 } },
  { ...BACKLOG, title: '50 ms, one topic, 1 kB', load: ONE_1_KB, roundTripMs: 50 },
  { ...BACKLOG, title: '50 ms, 1,000 topics, 1 kB', load: MANY_1_KB, roundTripMs: 50 },
  { ...STEADY, title: 'steady, loopback' },
  { ...STEADY, title: 'steady, 50 ms', roundTripMs: 50 },
];

/** A share of the topics, or of the messages of a single topic. */
export function scaledLoad(load: Load, scale: number): Load {
  if (load.topics > 1) return { ...load, topics: Math.ceil(load.topics * scale) };
  return { ...load, messages: Math.ceil(load.messages * scale) };
}

export function scaled(row: Row, scale: number): Row {
  return { ...row, load: scaledLoad(row.load, scale), steadyWrites: Math.ceil(row.steadyWrites * scale) };
}
