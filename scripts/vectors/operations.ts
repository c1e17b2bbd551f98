/** Computes the expected result of each kind of vector from its JSON input. test/vectors/README.md describes the formats. */
import { bucketHash, createLayout, hashKey, IsthmusError, readBatch, segmentHash } from 'isthmus/core';
import {
  comparePositions,
  DedupWindow,
  formatSourcePosition,
  type Offer,
  parseSourcePosition,
  producerKey,
} from 'isthmus/dedup-keys';
import { choosePath, parseEntry, type RemoteLayout, restamp, type SourceSegment } from 'isthmus/fit-checks';
import { type Cell, type HashRange, isAtLeastAsFine, joinShapes, type Shape } from 'isthmus/join-lattice';
import { type NextShapeInput, nextShape, siblingBoundaries } from 'isthmus/merge-rule';
import { joinBuffers, type Rectangle, rebatch } from 'isthmus/re-batcher';

export interface RemoteJson {
  readonly cluster: string;
  readonly active: readonly (Cell & { readonly segmentId: number })[];
}

export interface RoutingJson {
  readonly entry: string;
  readonly source: SourceSegment;
  readonly remote: RemoteJson;
}

export interface CopyJson {
  readonly replicatedFrom: string;
  readonly sourcePosition: string;
}

export interface OfferJson extends Pick<Offer, 'lowestHash' | 'sourceRange'> {
  readonly producer: string;
  readonly position: string;
  readonly previous?: string;
  readonly completeTo?: string | null;
  readonly writeFails?: boolean;
}

export const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex');
const entryOf = (text: string) => parseEntry(Buffer.from(text, 'hex'));

function remoteOf({ cluster, active }: RemoteJson): RemoteLayout {
  const { epoch, active: whole } = createLayout({ nowMs: 0 });
  return { cluster, epoch, active: whole.flatMap((segment) => active.map((given) => ({ ...segment, ...given }))) };
}

function offerTo(window: DedupWindow, { producer, position, previous, completeTo, writeFails, ...rest }: OfferJson) {
  const answer = window.offer(producer, {
    ...rest,
    position: parseSourcePosition(position),
    previous: previous === undefined ? undefined : parseSourcePosition(previous),
    completeTo: typeof completeTo === 'string' ? parseSourcePosition(completeTo) : completeTo,
  });
  if (answer.type !== 'accept') return answer;
  if (writeFails !== true) answer.commit();
  return { type: answer.type };
}

export const OPERATIONS = {
  hashKey: ({ key }: { readonly key: string }) => {
    const hash = hashKey(Buffer.from(key, 'hex'));
    return { hash, segmentHash: segmentHash(hash), bucketHash: bucketHash(hash) };
  },
  joinShapes: ({ a, b }: { readonly a: Shape; readonly b: Shape }) => ({
    join: joinShapes(a, b),
    isAtLeastAsFine: isAtLeastAsFine(a, b),
  }),
  choosePath: ({ entry, source, remote }: RoutingJson) => choosePath(entryOf(entry), source, remoteOf(remote)),
  restamp: ({ entry, ...copy }: CopyJson & { readonly entry: string }) => ({
    entry: hex(joinBuffers(restamp(entryOf(entry), copy))),
  }),
  rebatch: (
    input: RoutingJson & CopyJson & { readonly maxEntryBytes: number; readonly done?: readonly Rectangle[] },
  ) => {
    const { entry, source, remote, maxEntryBytes, done, ...stamp } = input;
    const parts = rebatch(entryOf(entry), source, remoteOf(remote), { codecs: {}, stamp, maxEntryBytes, done });
    return parts.map(({ segmentId, position, lowestHash, rectangle, buffers }) => ({
      segmentId,
      position: formatSourcePosition(position),
      lowestHash,
      rectangle,
      sequenceIds: readBatch(parseEntry(joinBuffers(buffers)), {}).map(({ sequenceId }) => Number(sequenceId)),
      entry: hex(joinBuffers(buffers)),
    }));
  },
  producerKey: (input: { readonly cluster: string; readonly segmentId: number; readonly createdAtMs: number }) =>
    producerKey(input.cluster, input),
  comparePositions: ({ a, b }: { readonly a: string; readonly b: string }) =>
    comparePositions(parseSourcePosition(a), parseSourcePosition(b)),
  offer: ({ offers }: { readonly offers: readonly OfferJson[] }) => {
    const window = new DedupWindow();
    return { answers: offers.map((offer) => offerTo(window, offer)), snapshot: window.snapshot() };
  },
  inherit: ({ parents }: { readonly parents: readonly { readonly range: HashRange; readonly snapshot: unknown }[] }) =>
    DedupWindow.inherit(
      parents.map(({ range, snapshot }) => ({ range, window: DedupWindow.restore(snapshot) })),
    ).snapshot(),
  siblingBoundaries: ({ shape, base }: { readonly shape: Shape; readonly base: readonly number[] }) =>
    siblingBoundaries(shape, base),
  nextShape: (input: NextShapeInput) => nextShape(input),
};

export type Operation = keyof typeof OPERATIONS;
export type InputOf<Name extends Operation> = Parameters<(typeof OPERATIONS)[Name]>[0];

/** The inputs of one file: for each operation, the inputs by the names of their cases. */
export type Inputs = { readonly [Name in Operation]?: Readonly<Record<string, InputOf<Name>>> };

export interface Vector {
  readonly name: string;
  readonly input: unknown;
  readonly expected: unknown;
}

/** Adds the expected results. Each is computed from the JSON text of its input, which therefore lacks nothing. */
export function vectorsOf(inputs: Inputs): Record<string, readonly Vector[]> {
  const lists = Object.entries(inputs).map(([operation, cases]) => {
    const run = OPERATIONS[operation as Operation] as (input: unknown) => unknown;
    const vectors = Object.entries(cases).map(([name, given]) => {
      const input = asJson(given);
      return { name, input, expected: asJson(resultOrError(() => run(input))) };
    });
    return [operation, vectors] as const;
  });
  return Object.fromEntries(lists);
}

function resultOrError(run: () => unknown): unknown {
  try {
    return run();
  } catch (error) {
    if (error instanceof IsthmusError) return { error: error.code };
    throw error;
  }
}

function asJson(value: unknown): unknown {
  return JSON.parse(JSON.stringify(value));
}
