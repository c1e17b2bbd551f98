/**
 * Reads and writes the frames of Pulsar's binary protocol: `[total u32][command size u32][command][entry]`, all big-endian.
 * `total` is the number of bytes after it. Only frames that carry an entry have the last part.
 */
import { type EntryBuffers, readUint32, writeUint32 } from '../../../modules/entry/index.js';
import { MAX_SEND_BYTES, type SendFlag, writeSend } from './entry-commands.js';

const SIZE_BYTES = 4;

/**
 * Payloads up to this size, in bytes, are copied into one buffer with their command. Larger ones are written separately, which is
 * cheaper than copying them.
 */
const COPIED_PAYLOAD_BYTES = 8 * 1024;
/** Size of the buffers into which frames are packed, to reduce the number of allocations and system calls. */
const BLOCK_BYTES = 512 * 1024;

function newBlock(leastBytes: number): Uint8Array {
  // Return a plain Uint8Array, because `slice` of a Buffer does not copy.
  return new Uint8Array(Buffer.allocUnsafeSlow(Math.max(BLOCK_BYTES, leastBytes)).buffer);
}

/** Collects frames in large blocks until they are written to the socket. */
export class FrameWriter {
  private block: Uint8Array = new Uint8Array(0);
  /** Offset of the first buffered byte that has not been handed to the socket yet. */
  private start = 0;
  private end = 0;
  private full: Uint8Array[] = [];

  add(command: Uint8Array): void {
    this.reserve(2 * SIZE_BYTES + command.length);
    const at = writeUint32(this.block, this.end, SIZE_BYTES + command.length);
    this.block.set(command, writeUint32(this.block, at, command.length));
    this.end = at + SIZE_BYTES + command.length;
  }

  /** Adds a SEND command with its entry. A large payload is not copied. */
  addSend(
    producerId: bigint,
    sequenceId: bigint,
    messages: number,
    { head, payload }: EntryBuffers,
    flag?: SendFlag,
  ): void {
    const isCopied = payload.length <= COPIED_PAYLOAD_BYTES;
    this.reserve(2 * SIZE_BYTES + MAX_SEND_BYTES + head.length + (isCopied ? payload.length : 0));
    const { block, end } = this;
    const commandStart = end + 2 * SIZE_BYTES;
    const commandEnd = writeSend(block, commandStart, producerId, sequenceId, messages, flag);
    writeUint32(block, end, commandEnd - end - SIZE_BYTES + head.length + payload.length);
    writeUint32(block, end + SIZE_BYTES, commandEnd - commandStart);
    block.set(head, commandEnd);
    this.end = commandEnd + head.length;
    if (isCopied) {
      block.set(payload, this.end);
      this.end += payload.length;
    } else {
      this.finishPart();
      this.full.push(payload);
    }
  }

  /** Removes and returns all buffered outgoing frames, in order. */
  take(): readonly Uint8Array[] {
    this.finishPart();
    const { full } = this;
    this.full = [];
    return full;
  }

  private reserve(bytes: number): void {
    if (this.end + bytes <= this.block.length) return;
    this.finishPart();
    this.block = newBlock(bytes);
    this.start = 0;
    this.end = 0;
  }

  private finishPart(): void {
    if (this.end > this.start) this.full.push(this.block.subarray(this.start, this.end));
    this.start = this.end;
  }
}

/** Called with each complete frame. The command is in `bytes[start..commandEnd)`, and the entry in `bytes[commandEnd..end)`. */
export type OnFrame = (bytes: Uint8Array, start: number, commandEnd: number, end: number) => void;

/** Splits a stream of bytes into frames. The bytes of a frame never change after `onFrame` was called with them. */
export class FrameDecoder {
  /** The receive buffer. The part of the next frame that has arrived so far is in `block[start..filled)`. */
  private block: Uint8Array = new Uint8Array(0);
  private start = 0;
  private filled = 0;
  /** Bytes needed to continue decoding: the whole next frame, or only its length prefix if that has not arrived yet. */
  private frameBytes = SIZE_BYTES;

  /** `maxFrameBytes` is the size of the largest accepted frame. It may be changed at any time. */
  constructor(
    public maxFrameBytes: number,
    private readonly onFrame: OnFrame,
  ) {}

  /** The free part of the receive buffer. Reading from the socket directly into it avoids a copy. */
  get space(): Uint8Array {
    this.reserve(1);
    return this.block.subarray(this.filled);
  }

  /** Decodes received bytes into frames. Returns an error for an invalid frame, after which decoding cannot continue. */
  push(chunk: Uint8Array): string | undefined {
    if (chunk.buffer !== this.block.buffer) {
      this.reserve(chunk.length);
      this.block.set(chunk, this.filled);
    }
    this.filled += chunk.length;
    while (this.filled - this.start >= this.frameBytes) {
      const { block, start } = this;
      const total = readUint32(block, start);
      const end = start + SIZE_BYTES + total;
      const isComplete = end <= this.filled;
      const fault = this.faultOf(total) ?? (isComplete ? this.handOut(block, start + SIZE_BYTES, end) : undefined);
      if (fault !== undefined) return fault;
      this.frameBytes = isComplete ? SIZE_BYTES : end - start;
      if (isComplete) this.start = end;
    }
    return undefined;
  }

  /** Call this when the stream has ended. Returns an error if it has ended within a frame. */
  end(): string | undefined {
    const received = this.filled - this.start;
    if (received < SIZE_BYTES) return received === 0 ? undefined : 'cut off in the size of a frame';
    return `cut off in a frame, after ${received - SIZE_BYTES} of ${this.frameBytes - SIZE_BYTES} bytes`;
  }

  /** Switches to a new receive buffer if the current one has no room for the next frame or for `bytes` more bytes. */
  private reserve(bytes: number): void {
    const { block, start, filled } = this;
    const needed = Math.max(this.frameBytes, filled - start + bytes);
    if (start + needed <= block.length) return;
    this.block = newBlock(needed);
    this.block.set(block.subarray(start, filled));
    this.start = 0;
    this.filled = filled - start;
  }

  private faultOf(total: number): string | undefined {
    if (total > this.maxFrameBytes) {
      return `a frame of ${total} bytes, where at most ${this.maxFrameBytes} are taken: is this a broker's binary port?`;
    }
    return total < SIZE_BYTES ? `a frame of ${total} bytes, too few for the size of a command` : undefined;
  }

  private handOut(bytes: Uint8Array, start: number, end: number): string | undefined {
    const commandSize = readUint32(bytes, start);
    const commandEnd = start + SIZE_BYTES + commandSize;
    if (commandEnd > end) return `a command of ${commandSize} bytes in a frame of ${end - start}`;
    this.onFrame(bytes, start + SIZE_BYTES, commandEnd, end);
    return undefined;
  }
}
