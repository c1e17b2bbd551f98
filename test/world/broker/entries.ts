/** Reads and writes uncompressed entries. It shares no code with the product, because the judges see messages through it. */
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
  /** One text for each message. */
  readonly payloads: readonly string[];
}

export interface Outgoing {
  readonly key: string;
  readonly payload: string;
}

const FIELD = { producer: 1, sequence: 2, time: 3, origin: 5, key: 6, size: 9, count: 11, marker: 20 } as const;
const STAMP = { lowest: 33, highest: 34 } as const;
const IN_BATCH = { key: 2, size: 3 } as const;
const CHECKSUM_MAGIC = 0x0e01;

export const segmentHashOf = (key: string): number => murmurhash.v3(key) >>> 16;
export const bucketHashOf = (key: string): number => murmurhash.v3(key) & 0xffff;

export function readEntry(bytes: Uint8Array): Content {
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  const { fields, end } = readSized(buffer, buffer.readUInt16BE(0) === CHECKSUM_MAGIC ? 6 : 0);
  const count = fields.get(FIELD.count);
  const payloads = count === undefined ? [buffer.toString('utf8', end)] : [];
  for (let at = end; payloads.length < Number(count); ) {
    const message = readSized(buffer, at);
    at = message.end + Number(message.fields.get(IN_BATCH.size));
    payloads.push(buffer.toString('utf8', message.end, at));
  }
  return {
    bytes,
    producerName: String(fields.get(FIELD.producer)),
    sequenceId: Number(fields.get(FIELD.sequence)),
    publishedAtMs: Number(fields.get(FIELD.time)),
    key: fields.get(FIELD.key)?.toString(),
    origin: fields.get(FIELD.origin)?.toString(),
    isMarker: fields.has(FIELD.marker),
    payloads,
  };
}

/** Writes one message as a single entry, and several as a batch. The stamp is the range of their bucket hashes. There is no checksum. */
export function writeEntry(
  { producerName, sequenceId, publishedAtMs }: Pick<Content, 'producerName' | 'sequenceId' | 'publishedAtMs'>,
  messages: readonly [Outgoing, ...Outgoing[]],
  isStamped: boolean,
): Uint8Array {
  const [first] = messages;
  const hashes = messages.map(({ key }) => bucketHashOf(key));
  const stamp = [
    [STAMP.lowest, Math.min(...hashes)],
    [STAMP.highest, Math.max(...hashes)],
  ] as const;
  const metadata = writeSized([
    [FIELD.producer, producerName],
    [FIELD.sequence, sequenceId],
    [FIELD.time, publishedAtMs],
    [FIELD.key, first.key],
    messages.length === 1 ? [FIELD.size, first.payload.length] : [FIELD.count, messages.length],
    ...(isStamped ? stamp : []),
  ]);
  const inBatch = ({ key, payload }: Outgoing) => [
    ...writeSized([
      [IN_BATCH.key, key],
      [IN_BATCH.size, payload.length],
    ]),
    ...Buffer.from(payload),
  ];
  const body = messages.length === 1 ? Buffer.from(first.payload) : messages.flatMap(inBatch);
  return Uint8Array.from([...metadata, ...body]);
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

function writeSized(fields: readonly (readonly [number, number | string])[]): number[] {
  const varint = (value: number): number[] =>
    value < 128 ? [value] : [128 + (value % 128), ...varint(Math.floor(value / 128))];
  const bytes = fields.flatMap(([number, value]) =>
    typeof value === 'number'
      ? [...varint(number << 3), ...varint(value)]
      : [...varint((number << 3) | 2), ...varint(value.length), ...Buffer.from(value)],
  );
  return [0, 0, bytes.length >> 8, bytes.length & 255, ...bytes];
}
