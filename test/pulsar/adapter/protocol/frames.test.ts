/** Tests how frames of Pulsar's protocol are read and written. */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { encodeCommand } from '../../../../src/pulsar/adapter/protocol/commands.js';
import { FrameDecoder, FrameWriter } from '../../../../src/pulsar/adapter/protocol/frames.js';
import { frameOf } from './scripted-broker.js';

interface Frame {
  readonly command: Uint8Array;
  readonly entry: Uint8Array;
}

const bytes = fc.uint8Array({ maxLength: 40 });
const frames = fc.array(fc.record({ command: bytes, entry: bytes }), { minLength: 1, maxLength: 8 });

function u32(value: number): Buffer {
  const written = Buffer.alloc(4);
  written.writeUInt32BE(value);
  return written;
}

const byHand = ({ command, entry }: Frame) => frameOf(command, entry);

/** Splits a stream of bytes at the given offsets, which need not be in order. */
function pieces(stream: Uint8Array, cuts: readonly number[]): Uint8Array[] {
  const places = [0, ...cuts.map((cut) => cut % (stream.length + 1)).sort((a, b) => a - b), stream.length];
  return places.slice(1).map((end, i) => stream.subarray(places[i], end));
}

function decode(chunks: readonly Uint8Array[], maxFrameBytes = 1000) {
  const found: Frame[] = [];
  const decoder = new FrameDecoder(maxFrameBytes, (frame, start, commandEnd, end) => {
    found.push({ command: frame.subarray(start, commandEnd), entry: frame.subarray(commandEnd, end) });
  });
  let fault: string | undefined;
  for (const chunk of chunks) fault ??= decoder.push(chunk);
  return { found, fault, end: decoder.end() };
}

const plain = ({ command, entry }: Frame) => ({ command: [...command], entry: [...entry] });

describe('FrameDecoder', () => {
  it('received frames are the same however the stream of bytes is split', async () => {
    await fc.assert(
      fc.property(frames, fc.array(fc.nat(), { maxLength: 12 }), (sent, cuts) => {
        const { found, fault, end } = decode(pieces(Buffer.concat(sent.map(byHand)), cuts));
        expect(found.map(plain)).toEqual(sent.map(plain));
        expect([fault, end]).toEqual([undefined, undefined]);
      }),
    );
  });

  it('later socket reads do not overwrite a frame that the decoder has already delivered', async () => {
    const sizes = fc.array(fc.oneof(fc.nat(40), fc.nat(150_000)), { minLength: 1, maxLength: 20 });
    await fc.assert(
      fc.property(sizes, fc.iterator(fc.nat(70_000), { minLength: Number.POSITIVE_INFINITY }), (sent, reads) => {
        const stream = Buffer.concat(sent.map((size, i) => frameOf(Uint8Array.of(i), new Uint8Array(size).fill(i))));
        const found: Uint8Array[] = [];
        const decoder = new FrameDecoder(200_000, (frame, start, _, end) => found.push(frame.subarray(start, end)));
        for (let at = 0; at < stream.length;) {
          const { space } = decoder;
          const read = stream.subarray(at, at + Math.min(space.length, 1 + (reads.next().value ?? 0)));
          space.set(read);
          expect(decoder.push(space.subarray(0, read.length))).toBeUndefined();
          at += read.length;
        }
        expect(found.map(({ length }) => length - 1)).toEqual(sent);
        expect(found.every((frame, i) => frame.every((byte) => byte === i))).toBe(true);
      }),
      { numRuns: 50 },
    );
  });

  it('if a stream ends within a frame, the error says how many of its bytes have arrived', async () => {
    await fc.assert(
      fc.property(frames, fc.nat(), fc.array(fc.nat()), (sent, at, cuts) => {
        const stream = Buffer.concat(sent.map(byHand));
        const ends = [0];
        for (const frame of sent) ends.push((ends.at(-1) ?? 0) + byHand(frame).length);
        const cut = at % stream.length;
        const { found, end } = decode(pieces(stream.subarray(0, cut), cuts));
        expect(found).toHaveLength(ends.filter((place) => place <= cut).length - 1);
        expect(end === undefined).toBe(ends.includes(cut));
      }),
    );
  });

  it('the decoder delivers all frames before an oversized frame, and none after it', () => {
    const good = byHand({ command: Buffer.from('abc'), entry: Buffer.alloc(93) });
    const { found, fault } = decode([Buffer.concat([good, u32(101), good])], 100);
    expect(found).toHaveLength(1);
    expect(fault).toBe("a frame of 101 bytes, where at most 100 are taken: is this a broker's binary port?");
    expect(decode([Buffer.from('HTTP/1.1 400 Bad Request\r\n')]).fault).toMatch(/^a frame of 1213486160 bytes/);
  });

  it('a frame that is too short is refused, and so is a command that is larger than its frame', () => {
    expect(decode([u32(3), Buffer.alloc(3)]).fault).toBe('a frame of 3 bytes, too few for the size of a command');
    expect(decode([u32(6), u32(3), Buffer.alloc(2)]).fault).toBe('a command of 3 bytes in a frame of 6');
  });

  it('a changed limit for the size of received frames applies immediately', () => {
    const decoder = new FrameDecoder(10, () => undefined);
    const large = byHand({ command: Buffer.alloc(1), entry: Buffer.alloc(50) });
    decoder.maxFrameBytes = 60;
    expect(decoder.push(large)).toBe(undefined);
  });

  it('a large frame that arrives in parts is copied only once', () => {
    const entry = Buffer.alloc(8 * 1024 * 1024, 7);
    const stream = byHand({ command: Buffer.from('c'), entry });
    const chunks = Array.from({ length: stream.length / 1024 }, (_, i) => stream.subarray(i * 1024, (i + 1) * 1024));
    const { found } = decode([...chunks, stream.subarray(chunks.length * 1024)], stream.length);
    expect(found[0]?.entry.length).toBe(entry.length);
    expect(Buffer.compare(found[0]?.entry ?? new Uint8Array(), entry)).toBe(0);
    expect(Buffer.isBuffer(found[0]?.entry)).toBe(false);
    expect(
      Buffer.isBuffer(decode([byHand({ command: Buffer.from('c'), entry: Buffer.from('e') })]).found[0]?.entry),
    ).toBe(false);
  });
});

describe('FrameWriter', () => {
  it('encoded frames match the wire format, and a large payload is not copied', async () => {
    const size = fc.constantFrom(0, 1, 100, 8 * 1024, 8 * 1024 + 1, 100_000);
    const send = fc.record({ head: bytes, payloadSize: size });
    await fc.assert(
      fc.property(fc.array(fc.oneof(bytes, send), { maxLength: 30 }), (added) => {
        const writer = new FrameWriter();
        const expected: Buffer[] = [];
        const large: Buffer[] = [];
        for (const one of added) {
          if (one instanceof Uint8Array) {
            writer.add(one);
            expected.push(frameOf(one));
            continue;
          }
          const payload = Buffer.alloc(one.payloadSize, 3);
          writer.addSend(5n, 6n, 7, { head: one.head, payload });
          const command = encodeCommand({ send: { producerId: 5n, sequenceId: 6n, numMessages: 7 } });
          expected.push(frameOf(command, Buffer.concat([one.head, payload])));
          if (payload.length > 8 * 1024) large.push(payload);
        }
        const written = writer.take();
        expect(Buffer.concat(written).equals(Buffer.concat(expected))).toBe(true);
        expect(large.every((payload) => written.includes(payload))).toBe(true);
        expect(writer.take()).toEqual([]);
      }),
    );
  });
});
