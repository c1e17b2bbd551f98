/** The backlogs whose rates the benchmark compares. */

/** The cluster beside which isthmus runs. */
export type Place = 'source' | 'destination';

export interface Load {
  readonly name: string;
  /** With 0, no connection passes the link. */
  readonly roundTripMs: number;
  readonly topics: number;
  /** The number of messages per entry; 1 for single messages without a batch. */
  readonly batch: number;
  /** The size of all topics together, as a multiple of the option `--mib`. */
  readonly size: number;
  readonly places: readonly Place[];
}

const ENTRIES = { 1: '1 KiB singles', 25: '26 KB batches', 97: '100 KB batches' } as const;

function load(roundTripMs: number, topics: number, batch: keyof typeof ENTRIES, size: number, other?: Place): Load {
  const name = `${roundTripMs} ms, ${topics === 1 ? '1 topic' : `${topics} topics`}, ${ENTRIES[batch]}`;
  return { name, roundTripMs, topics, batch, size, places: other === undefined ? ['source'] : ['source', other] };
}

/** The sizes are chosen so that all backlogs take about equally long. */
export const LOADS: readonly Load[] = [
  load(0, 1, 1, 0.6),
  load(0, 1, 25, 2),
  load(0, 1, 97, 2.4),
  load(80, 1, 1, 0.45, 'destination'),
  load(80, 1, 25, 1.5),
  load(80, 8, 25, 2),
  load(160, 1, 1, 0.25),
  load(160, 8, 25, 2.4),
];
