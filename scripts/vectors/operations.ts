/** Computes the result of each kind of vector from its JSON input. test/vectors/README.md describes the formats. */
import {
  comparePositions,
  type DedupSnapshot,
  DedupWindow,
  formatSourcePosition,
  type Offer,
  parseSourcePosition,
  producerKey,
} from 'isthmus/dedup-keys';
import {
  checkFit,
  choosePath,
  inspectBatch,
  type PathOptions,
  parseEntry,
  type RemoteLayout,
  type RestampOptions,
  restamp,
  type SourceSegment,
  type Stamp,
} from 'isthmus/fit-checks';
import {
  type Cell,
  equalShapes,
  formatShape,
  type HashRange,
  isAtLeastAsFine,
  joinShapes,
  parseShape,
  type Shape,
} from 'isthmus/join-lattice';
import { type NextShapeInput, nextShape, siblingBoundaries } from 'isthmus/merge-rule';
import { joinBuffers, type MessageHashes, planParts, type Rectangle, rebatch } from 'isthmus/re-batcher';
import { readBatch } from '../../src/modules/entry/index.js';
import { IsthmusError } from '../../src/modules/errors.js';
import { bucketHash, hashKey, PARTITION_HASHES, partitionHashOf, segmentHash } from '../../src/modules/ring/index.js';
import { FORWARDING_OPERATIONS } from './forwarding-operations.js';
import { FRONTIER_OPERATIONS } from './frontier-operations.js';

export interface RemoteJson extends Pick<RemoteLayout, 'cluster' | 'partitioner'> {
  readonly active: readonly (Cell & { readonly segmentId: number; readonly legacyTopicName?: string })[];
}

export interface SourceJson extends Omit<SourceSegment, 'segmentHash'> {
  readonly segmentHash?: 'firstTwoBytes';
}

export interface RoutingJson {
  readonly entry: string;
  readonly source: SourceJson;
  readonly remote: RemoteJson;
}

interface HashesJson {
  readonly sourceRange: HashRange;
  readonly remote: RemoteJson;
}

export interface CopyJson
  extends Pick<RestampOptions, 'replicatedFrom' | 'bucketHash' | 'removeTransaction' | 'isSentAgain'> {
  readonly sourcePosition: string;
  readonly schemaVersion?: string;
}

export interface OfferJson extends Pick<Offer, 'lowestHash' | 'sourceRange' | 'checksum'> {
  readonly producer: string;
  readonly position: string;
  readonly previous?: string;
  readonly completeTo?: string | null;
  readonly incomplete?: readonly string[];
  readonly writeFails?: boolean;
}

export const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex');
const entryOf = (text: string) => parseEntry(Buffer.from(text, 'hex'));

function sourceOf({ segmentHash, ...source }: SourceJson): SourceSegment {
  return { ...source, segmentHash: segmentHash && (([high = 0xff, low = 0xff]) => high * 256 + low) };
}

function stampOf({ schemaVersion, ...copy }: CopyJson): RestampOptions {
  return { ...copy, schemaVersion: schemaVersion === undefined ? undefined : Buffer.from(schemaVersion, 'hex') };
}

function offerTo(window: DedupWindow, { producer, position, previous, completeTo, writeFails, ...rest }: OfferJson) {
  const answer = window.offer(producer, {
    ...rest,
    position: parseSourcePosition(position),
    previous: previous === undefined ? undefined : parseSourcePosition(previous),
    completeTo: typeof completeTo === 'string' ? parseSourcePosition(completeTo) : completeTo,
    incomplete: rest.incomplete?.map(parseSourcePosition),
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
  partitionHashes: ({ key }: { readonly key: string }) =>
    Object.fromEntries(PARTITION_HASHES.map((hash) => [hash, partitionHashOf(hash, Buffer.from(key, 'hex'))])),
  joinShapes: ({ a, b }: { readonly a: Shape; readonly b: Shape }) => ({
    join: joinShapes(a, b),
    isAtLeastAsFine: isAtLeastAsFine(a, b),
  }),
  parseShape: ({ shape }: { readonly shape: unknown }) => parseShape(shape),
  equalShapes: ({ a, b }: { readonly a: Shape; readonly b: Shape }) => equalShapes(a, b),
  formatShape: ({ shape }: { readonly shape: Shape }) => formatShape(shape),
  checkFit: ({ sourceRange, remote, stamp }: HashesJson & { readonly stamp?: Stamp }) =>
    checkFit(sourceRange, remote, stamp),
  choosePath: ({ entry, source, remote, options }: RoutingJson & { readonly options?: PathOptions }) =>
    choosePath(entryOf(entry), sourceOf(source), remote, options),
  inspectBatch: ({ entry, source, remote }: RoutingJson) =>
    inspectBatch(entryOf(entry), sourceOf(source), remote, { codecs: {} }),
  restamp: ({ entry, ...copy }: CopyJson & { readonly entry: string }) => {
    const stamp = { ...stampOf(copy), sourcePosition: parseSourcePosition(copy.sourcePosition) };
    return { entry: hex(joinBuffers(restamp(entryOf(entry), stamp))) };
  },
  planParts: (
    input: HashesJson & {
      readonly messages: readonly MessageHashes[];
      readonly maxMessages?: number;
      readonly done?: readonly Rectangle[];
    },
  ) => {
    const { sourceRange, remote, maxMessages, done } = input;
    const numbered = input.messages.map((hashes, index) => ({ ...hashes, index }));
    const isTooLarge = maxMessages === undefined ? undefined : (some: readonly unknown[]) => some.length > maxMessages;
    return planParts(numbered, sourceRange, remote, { done, isTooLarge }).map(({ messages, ...part }) => {
      return { ...part, messages: messages.map(({ index }) => index) };
    });
  },
  rebatch: (
    input: RoutingJson &
      CopyJson & {
        readonly maxEntryBytes: number;
        readonly done?: readonly Rectangle[];
        readonly only?: readonly number[];
      },
  ) => {
    const { entry, source, remote, maxEntryBytes, done, only, ...copy } = input;
    const options = { codecs: {}, stamp: stampOf(copy), maxEntryBytes, done, only: only && new Set(only) };
    const parts = rebatch(entryOf(entry), sourceOf(source), remote, options);
    return parts.map(({ segmentId, position, lowestHash, rectangle, buffers }) => ({
      segmentId,
      position: formatSourcePosition(position),
      lowestHash,
      rectangle,
      sequenceIds: readBatch(parseEntry(joinBuffers(buffers)), {}).map(({ payload }) => payload[0]),
      entry: hex(joinBuffers(buffers)),
    }));
  },
  producerKey: (input: { readonly cluster: string; readonly segmentId: number; readonly createdAtMs: number }) =>
    producerKey(input.cluster, input),
  comparePositions: ({ a, b }: { readonly a: string; readonly b: string }) =>
    comparePositions(parseSourcePosition(a), parseSourcePosition(b)),
  offer: ({ offers, snapshot }: { readonly snapshot?: DedupSnapshot; readonly offers: readonly OfferJson[] }) => {
    const window = snapshot ? DedupWindow.restore(snapshot) : new DedupWindow();
    return { answers: offers.map((offer) => offerTo(window, offer)), snapshot: window.snapshot() };
  },
  inherit: ({ parents }: { readonly parents: readonly { readonly range: HashRange; readonly snapshot: unknown }[] }) =>
    DedupWindow.inherit(
      parents.map(({ range, snapshot }) => ({ range, window: DedupWindow.restore(snapshot) })),
    ).snapshot(),
  siblingBoundaries: ({ shape, base }: { readonly shape: Shape; readonly base: readonly number[] }) =>
    siblingBoundaries(shape, base),
  nextShape: (input: NextShapeInput) => nextShape(input),
  ...FRONTIER_OPERATIONS,
  ...FORWARDING_OPERATIONS,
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
    const vectors = Object.entries(cases).map(([name, given]) => {
      const input = asJson(given);
      return { name, input, expected: resultOf(operation as Operation, input) };
    });
    return [operation, vectors] as const;
  });
  return Object.fromEntries(lists);
}

/** The result of an operation as JSON, or the code of its refusal. */
export function resultOf(operation: Operation, input: unknown): unknown {
  try {
    return asJson((OPERATIONS[operation] as (input: unknown) => unknown)(input));
  } catch (error) {
    if (error instanceof IsthmusError) return { error: error.code };
    throw error;
  }
}

function asJson(value: unknown): unknown {
  return JSON.parse(JSON.stringify(value));
}
