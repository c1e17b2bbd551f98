/** Reads and writes entries, plain or with zlib. It shares no code with the product, because the judges see messages through it. */
import { constants, deflateSync, inflateSync } from 'node:zlib';
import murmurhash from 'murmurhash';

export interface Content {
  readonly bytes: Uint8Array;
  readonly producerName: string;
  readonly sequenceId: number;
  readonly publishedAtMs: number;
  readonly key: string | undefined;
  /** The cluster that a copy came from. */
  readonly origin: string | undefined;
  readonly isMarker: boolean;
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

export interface Outer extends Pick<Content, 'producerName' | 'sequenceId' | 'publishedAtMs' | 'schemaVersion'> {
  readonly isCompressed?: boolean;
  /** `bytes` is the size of the whole message. */
  readonly chunk?: Chunk & { readonly bytes: number };
}

export interface Outgoing {
  readonly key: string;
  readonly payload: string;
}

const FIELD = { producer: 1, sequence: 2, time: 3, origin: 5, key: 6, size: 9, count: 11, marker: 20 } as const;
const MORE = { codec: 8, schema: 16, uuid: 26, chunks: 27, wholeSize: 28, chunk: 29 } as const;
const STAMP = { lowest: 33, highest: 34 } as const;
const IN_BATCH = { key: 2, size: 3 } as const;
const CHECKSUM_MAGIC = 0x0e01;
const ZLIB = 2;
/** Pulsar writes no trailer. */
const UNFINISHED = { finishFlush: constants.Z_SYNC_FLUSH };

/** Makes a message large. All chunks but the last consist of it. */
export const PADDING = '~';
const unpadded = (text: string) => (text.startsWith(PADDING) ? text.slice(text.lastIndexOf(PADDING) + 1) : text);

export const segmentHashOf = (key: string): number => murmurhash.v3(key) >>> 16;
export const bucketHashOf = (key: string): number => murmurhash.v3(key) & 0xffff;

export function readEntry(bytes: Uint8Array): Content {
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  const { fields, end } = readSized(buffer, buffer.readUInt16BE(0) === CHECKSUM_MAGIC ? 6 : 0);
  const count = fields.get(FIELD.count);
  const body = fields.get(MORE.codec) === ZLIB ? inflateSync(buffer.subarray(end), UNFINISHED) : buffer.subarray(end);
  const payloads = count === undefined ? [unpadded(body.toString())] : [];
  for (let at = 0; payloads.length < Number(count); ) {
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
    isMarker: fields.has(FIELD.marker),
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
    [FIELD.key, first.key],
    [MORE.codec, isCompressed ? ZLIB : undefined],
    [FIELD.size, chunk?.bytes ?? (messages.length === 1 || isCompressed ? body.length : undefined)],
    [FIELD.count, messages.length === 1 ? undefined : messages.length],
    [MORE.schema, schemaVersion === undefined ? undefined : String.fromCharCode(schemaVersion).padStart(8, '\0')],
    [MORE.uuid, chunk?.uuid],
    [MORE.chunks, chunk?.count],
    [MORE.wholeSize, chunk?.bytes],
    [MORE.chunk, chunk?.id],
    [STAMP.lowest, isStamped ? Math.min(...hashes) : undefined],
    [STAMP.highest, isStamped ? Math.max(...hashes) : undefined],
  ]);
  return Uint8Array.from([...metadata, ...(isCompressed ? deflateSync(body, UNFINISHED) : body)]);
}

/** Reads a protobuf message that follows its size in four bytes. */
function readSized(buffer: Buffer, start: number): { fields: Map<number, number | string>; end: number } {
  const end = start + 4 + buffer.readUInt32BE(start);
  const fields = new Map<number, number | string>();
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
    const isText = (tag & 7) === 2;
    fields.set(tag >> 3, isText ? buffer.toString('utf8', at, at + value) : value);
    if (isText) at += value;
  }
  return { fields, end };
}

function writeSized(fields: readonly (readonly [number, number | string | undefined])[]): number[] {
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
