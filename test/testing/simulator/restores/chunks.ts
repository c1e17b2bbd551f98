/** The chunked messages of a world with restores. Each chunk has a number of its own, so the other judges see it as a message. */
import { type ChunkInfo, parseEntry } from '../../../../src/modules/entry/index.js';
import type { StoredEntry } from '../../../../src/supervisor/ports/index.js';
import { numbersIn } from './messages.js';

/** The replicator gives an incomplete message up after this time, in milliseconds. */
export const CHUNK_EXPIRY_MS = 20_000;

interface ChunkedMessage {
  readonly uuid: string;
  readonly key: string;
  readonly numChunks: number;
  readonly begunAtMs: number;
  /** The numbers of the chunks that are written. */
  readonly numbers: number[];
  /** True if the last chunk came so soon that no replicator can have given the message up. */
  isPunctual: boolean;
}

/** The entries of each segment of a topic. */
type Segments = readonly (readonly StoredEntry[])[];

export class ChunkedMessages {
  /** The message of each chunk, by the number of the chunk. */
  private readonly messages = new Map<number, ChunkedMessage>();
  /** The incomplete message of each producer. */
  private readonly open = new Map<number, ChunkedMessage>();

  /** Returns the message that a producer is writing. If it has none, it begins one with this key and size. */
  openBy(producer: number, key: string, numChunks: number, nowMs: number): ChunkedMessage {
    const uuid = `large-${this.messages.size}`;
    const message = this.open.get(producer) ?? {
      uuid,
      key,
      numChunks,
      begunAtMs: nowMs,
      numbers: [],
      isPunctual: false,
    };
    this.open.set(producer, message);
    return message;
  }

  /** Adds the next chunk to the open message of a producer. */
  add(producer: number, message: ChunkedMessage, number: number, nowMs: number): ChunkInfo {
    const { uuid, numChunks, numbers } = message;
    const chunkId = numbers.push(number) - 1;
    this.messages.set(number, message);
    if (numbers.length === numChunks) {
      message.isPunctual = nowMs - message.begunAtMs < CHUNK_EXPIRY_MS;
      this.open.delete(producer);
    }
    return { uuid, chunkId, numChunks, totalSize: numChunks };
  }

  /** The producer dies, so its message stays incomplete. */
  abandon(producer: number): void {
    this.open.delete(producer);
  }

  /** Returns the first chunk of each message that begins among these messages of a segment, and does not end among them. */
  unfinishedIn(numbers: readonly number[]): number[] {
    return numbers.filter((number) => {
      const message = this.messages.get(number);
      return message?.numbers[0] === number && !numbers.includes(message.numbers[message.numChunks - 1] ?? -1);
    });
  }

  get isEmpty(): boolean {
    return this.messages.size === 0;
  }

  isChunk(number: number): boolean {
    return this.messages.has(number);
  }

  /** The numbers in these segments. After a seal, a message is sent again from its first chunk, and those repeats are left out. */
  withoutResent(segments: Segments): number[] {
    const earlier = new Set<number>();
    return segments.flatMap((entries) => {
      const numbers = entries.flatMap(numbersIn).filter((number) => !earlier.has(number));
      for (const number of numbers) if (this.messages.has(number)) earlier.add(number);
      return numbers;
    });
  }

  /** Returns the first chunk of each message that a consumer of these segments can join, once for each time that it can. */
  wholeIn(segments: Segments): number[] {
    return segments.flatMap((entries) => {
      const joined = new Map<string, number[]>();
      return entries.flatMap((entry) => {
        const { chunk } = parseEntry(entry.bytes).metadata;
        if (chunk === undefined) return [];
        const numbers = chunk.chunkId === 0 ? [] : joined.get(chunk.uuid);
        if (numbers?.length !== chunk.chunkId) return [];
        joined.set(chunk.uuid, [...numbers, ...numbersIn(entry)]);
        return chunk.chunkId === chunk.numChunks - 1 ? numbers.slice(0, 1) : [];
      });
    });
  }

  /** The chunks of each message that is whole on the source, and that no replicator may give up. */
  owedBy(source: Segments): number[][] {
    const whole = this.wholeIn(source).flatMap((first) => this.messages.get(first) ?? []);
    return whole.filter(({ isPunctual }) => isPunctual).map(({ numbers }) => numbers);
  }
}
