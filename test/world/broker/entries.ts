/** Reads and writes entries, plain or with zlib. It shares no code with the product, because the judges see messages through it. */
import { constants, deflateSync, inflateSync } from 'node:zlib';
import murmurhash from 'murmurhash';
import { type Position, showPosition } from './position.js';

export interface Content {
  readonly bytes: Uint8Array;
  readonly producerName: string;
  readonly sequenceId: number;
  readonly publishedAtMs: number;
  readonly key: string | undefined;
  /** The cluster that a copy came from. */
  readonly origin: string | undefined;
  /** The position of the original, on a copy that Pulsar's replicator has stamped. */
  readonly sourcePosition?: Position | undefined;
  /** The clusters that get a copy; undefined for all. */
  readonly replicateTo?: readonly string[] | undefined;
  readonly deliverAtMs?: number | undefined;
  readonly isMarker: boolean;
  readonly markerType?: number | undefined;
  readonly isEncrypted?: boolean;
  readonly schemaVersion?: number | undefined;
  readonly chunk?: Chunk | undefined;
  /** One text for each message, without its padding. */
  readonly payloads: readonly string[];
}

export interface Chunk {
  readonly uuid: string;
  readonly id: number;
  readonly count: number;
}

export interface Outer
  extends Pick<
    Content,
    'producerName' | 'sequenceId' | 'publishedAtMs' | 'schemaVersion' | 'replicateTo' | 'deliverAtMs'
  > {
  readonly properties?: Readonly<Record<string, string>> | undefined;
  readonly markerType?: number;
  readonly isCompressed?: boolean;
  /** Only the metadata says so. */
  readonly isEncrypted?: boolean;
  /** `bytes` is the size of the whole message. */
  readonly chunk?: Chunk & { readonly bytes: number };
}

export interface Outgoing {
  readonly key: string;
  readonly payload: string;
}

const FIELD = { producer: 1, sequence: 2, time: 3, origin: 5, key: 6, size: 9, count: 11, marker: 20 } as const;
const MORE = {
  encryptionKey: 13,
  codec: 8,
  keys: 13,
  schema: 16,
  uuid: 26,
  chunks: 27,
  wholeSize: 28,
  chunk: 29,
} as const;
const ROUTING = { properties: 4, replicateTo: 7, deliverAt: 19 } as const;
const STAMP = { lowest: 33, highest: 34 } as const;
const IN_BATCH = { key: 2, size: 3 } as const;
const CHECKSUM_MAGIC = 0x0e01;
const ZLIB = 2;
/** Pulsar writes no trailer. */
const UNFINISHED = { finishFlush: constants.Z_SYNC_FLUSH };

export const SOURCE_POSITION = '__MSG_PROP_REPL_SOURCE_POSITION';

/** Makes a message large. All chunks but the last consist of it. */
export const PADDING = '~';
const unpadded = (text: string) => (text.startsWith(PADDING) ? text.slice(text.lastIndexOf(PADDING) + 1) : text);

export const segmentHashOf = (key: string): number => murmurhash.v3(key) >>> 16;
export const bucketHashOf = (key: string): number => murmurhash.v3(key) & 0xffff;

export function readEntry(bytes: Uint8Array): Content {
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  const { fields, all, end } = readMetadata(buffer);
  const replicateTo = all.filter(([number]) => number === ROUTING.replicateTo).map(([, name]) => String(name));
  const count = fields.get(FIELD.count);
  const body = fields.get(MORE.codec) === ZLIB ? inflateSync(buffer.subarray(end), UNFINISHED) : buffer.subarray(end);
  const payloads = count === undefined ? [unpadded(body.toString())] : [];
  for (let at = 0; payloads.length < Number(count);) {
    const message = readSized(body, at);
    at = message.end + Number(message.fields.get(IN_BATCH.size));
    payloads.push(body.toString('utf8', message.end, at));
  }
  const uuid = fields.get(MORE.uuid)?.toString();
  return {
    bytes,
    producerName: String(fields.get(FIELD.producer)),
    sequenceId: Number(fields.get(FIELD.sequence)),
    publishedAtMs: Number(fields.get(FIELD.time)),
    key: fields.get(FIELD.key)?.toString(),
    origin: fields.get(FIELD.origin)?.toString(),
    replicateTo: replicateTo.length === 0 ? undefined : replicateTo,
    deliverAtMs: fields.has(ROUTING.deliverAt) ? Number(fields.get(ROUTING.deliverAt)) : undefined,
    isMarker: fields.has(FIELD.marker),
    markerType: fields.has(FIELD.marker) ? Number(fields.get(FIELD.marker)) : undefined,
    isEncrypted: fields.has(MORE.keys),
    schemaVersion: fields.get(MORE.schema)?.toString().charCodeAt(7),
    chunk:
      uuid === undefined
        ? undefined
        : { uuid, id: Number(fields.get(MORE.chunk)), count: Number(fields.get(MORE.chunks)) },
    payloads,
  };
}

/** Writes one message as a single entry, and several as a batch. The stamp is the range of their bucket hashes. There is no checksum. */
export function writeEntry(outer: Outer, messages: readonly [Outgoing, ...Outgoing[]], isStamped: boolean): Uint8Array {
  const { producerName, sequenceId, publishedAtMs, schemaVersion, isCompressed, chunk } = outer;
  const [first] = messages;
  const inBatch = ({ key, payload }: Outgoing) => [
    ...writeSized([
      [IN_BATCH.key, key],
      [IN_BATCH.size, payload.length],
    ]),
    ...Buffer.from(payload),
  ];
  const body = messages.length === 1 ? Buffer.from(first.payload) : Buffer.from(messages.flatMap(inBatch));
  const hashes = messages.map(({ key }) => bucketHashOf(key));
  const metadata = writeSized([
    [FIELD.producer, producerName],
    [FIELD.sequence, sequenceId],
    [FIELD.time, publishedAtMs],
    ...Object.entries(outer.properties ?? {}).map(([name, value]) => propertyOf(name, value)),
    [FIELD.key, first.key],
    ...(outer.replicateTo ?? []).map((name): Field => [ROUTING.replicateTo, name]),
    [MORE.codec, isCompressed ? ZLIB : undefined],
    [FIELD.size, chunk?.bytes ?? (messages.length === 1 || isCompressed ? body.length : undefined)],
    [FIELD.count, messages.length === 1 ? undefined : messages.length],
    [MORE.encryptionKey, outer.isEncrypted ? propertyOf('key', 'value')[1] : undefined],
    [MORE.schema, versionOf(schemaVersion)],
    [ROUTING.deliverAt, outer.deliverAtMs],
    [FIELD.marker, outer.markerType],
    [MORE.uuid, chunk?.uuid],
    [MORE.chunks, chunk?.count],
    [MORE.wholeSize, chunk?.bytes],
    [MORE.chunk, chunk?.id],
    [STAMP.lowest, isStamped ? Math.min(...hashes) : undefined],
    [STAMP.highest, isStamped ? Math.max(...hashes) : undefined],
  ]);
  return Uint8Array.from([...metadata, ...(isCompressed ? deflateSync(body, UNFINISHED) : body)]);
}

/** The entry as Pulsar's replicator sends it. It appends its stamp to the properties, even if they have one already. */
export function copyOf(
  { bytes }: Content,
  origin: string,
  sourcePosition: Position | undefined,
  schemaVersion?: number,
): Content {
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  const { all, end } = readMetadata(buffer);
  const fields: Field[] = all.filter(([number]) => number !== MORE.schema);
  fields.push([FIELD.origin, origin], [MORE.schema, versionOf(schemaVersion)]);
  if (sourcePosition !== undefined) fields.push(propertyOf(SOURCE_POSITION, showPosition(sourcePosition)));
  const metadata = writeSized(fields.sort(([a], [b]) => a - b));
  return { ...readEntry(Uint8Array.from([...metadata, ...buffer.subarray(end)])), sourcePosition };
}

type Field = readonly [number: number, value: number | string | Buffer | undefined];

const versionOf = (version: number | undefined) =>
  version === undefined ? undefined : String.fromCharCode(version).padStart(8, '\0');

function propertyOf(name: string, value: string): Field {
  const pair = writeSized([
    [1, name],
    [2, value],
  ]);
  return [ROUTING.properties, Buffer.from(pair.slice(4))];
}

function readMetadata(buffer: Buffer): ReturnType<typeof readSized> {
  return readSized(buffer, buffer.readUInt16BE(0) === CHECKSUM_MAGIC ? 6 : 0);
}

/** Reads a protobuf message that follows its size in four bytes. `fields` has the last value of each number. */
function readSized(buffer: Buffer, start: number): { fields: Map<number, Field[1]>; all: Field[]; end: number } {
  const end = start + 4 + buffer.readUInt32BE(start);
  const all: Field[] = [];
  let at = start + 4;
  const varint = () => {
    let value = 0;
    for (let scale = 1; ; scale *= 128) {
      const byte = buffer.readUInt8(at++);
      value += (byte & 127) * scale;
      if (byte < 128) return value;
    }
  };
  while (at < end) {
    const [tag, value] = [varint(), varint()];
    const hasBytes = (tag & 7) === 2;
    all.push([tag >> 3, hasBytes ? buffer.subarray(at, at + value) : value]);
    if (hasBytes) at += value;
  }
  return { fields: new Map(all), all, end };
}

function writeSized(fields: readonly Field[]): number[] {
  const varint = (value: number): number[] =>
    value < 128 ? [value] : [128 + (value % 128), ...varint(Math.floor(value / 128))];
  const bytes = fields.flatMap(([number, value]) =>
    value === undefined
      ? []
      : typeof value === 'number'
        ? [...varint(number << 3), ...varint(value)]
        : [...varint((number << 3) | 2), ...varint(value.length), ...Buffer.from(value)],
  );
  return [0, 0, bytes.length >> 8, bytes.length & 255, ...bytes];
}
