/** The loads of the race. A unit is what a contender stores as one piece: a batch in our hosts, and a message in JetStream. */

export const NATS_CONTENDERS = ['nats-default', 'nats-tuned'] as const;
export type Contender = (typeof NATS_CONTENDERS)[number] | HostKind;
export type HostKind = 'plain' | 'bare' | 'lean' | 'tutorial';

export interface Load {
  readonly topics: number;
  /** For each topic. */
  readonly units: number;
  readonly messagesInUnit: number;
  readonly messageBytes: number;
  /** The source has one segment, so more than one makes isthmus re-batch each unit. */
  readonly destinationSegments: number;
}

export interface Row {
  readonly title: string;
  readonly load: Load;
  readonly roundTripMs: number;
  /** The rate of a producer that writes during the copying. Without a rate, the load is a backlog. */
  readonly unitsPerSecond?: number;
  readonly contenders: readonly Contender[];
}

const SINGLE_100_B: Load = { topics: 1, units: 200_000, messagesInUnit: 1, messageBytes: 100, destinationSegments: 1 };
const SINGLE_1_KB: Load = { ...SINGLE_100_B, units: 100_000, messageBytes: 1_000 };
const BATCH_10_KB: Load = { ...SINGLE_100_B, units: 15_000, messagesInUnit: 100 };
const BATCH_100_KB: Load = { ...BATCH_10_KB, units: 1_500, messageBytes: 1_000 };

/** Small units call each function often, so that the compiler of Node optimises it. */
export const SMALL_UNITS: Load = { ...SINGLE_100_B, units: 20_000 };

const IN_EACH_ROW: readonly Contender[] = [...NATS_CONTENDERS, 'plain', 'bare'];
const NEAR = { roundTripMs: 0, contenders: [...IN_EACH_ROW, 'tutorial'] } as const;
const FAR = { ...NEAR, roundTripMs: 50 };

export const ROWS: readonly Row[] = [
  { ...NEAR, title: '100 B, loopback', load: SINGLE_100_B, contenders: [...NEAR.contenders, 'lean'] },
  { ...NEAR, title: '1 kB, loopback', load: SINGLE_1_KB },
  { ...NEAR, title: '10 kB, loopback', load: BATCH_10_KB },
  { ...NEAR, title: '100 kB, loopback', load: BATCH_100_KB },
  { ...FAR, title: '100 B, 50 ms', load: SINGLE_100_B },
  { ...FAR, title: '100 kB, 50 ms', load: BATCH_100_KB },
  { ...FAR, title: '100 a second, 50 ms', load: { ...SINGLE_1_KB, units: 150 }, unitsPerSecond: 100 },
  {
    ...NEAR,
    title: '1,000 topics',
    load: { ...SINGLE_100_B, topics: 1_000, units: 100 },
    // With a stream for each topic, NATS needs several times as long.
    contenders: NEAR.contenders.filter((name) => name !== 'nats-default'),
  },
  {
    ...NEAR,
    title: 're-batched to 4 segments',
    load: { ...BATCH_10_KB, units: 5_000, destinationSegments: 4 },
    // A mirror cannot re-batch, so it copies the same units as they are. The layouts of the tutorial would converge within the row.
    contenders: IN_EACH_ROW,
  },
];

export function scaled(load: Load, scale: number): Load {
  return { ...load, units: Math.ceil(load.units * scale) };
}

/** A share of the topics, or of the units of a single topic. */
export function warmUpOf(load: Load, share: number): Load {
  return load.topics > 1 ? { ...load, topics: Math.ceil(load.topics * share) } : scaled(load, share);
}

/** A load in topics of its own. */
export interface Heat extends Load {
  readonly name: string;
}

export function topicsOf({ name, topics }: Heat): string[] {
  return Array.from({ length: topics }, (_, index) => `${name}-${index}`);
}
