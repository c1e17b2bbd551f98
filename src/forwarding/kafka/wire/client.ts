/**
 * Loads `@platformatic/kafka`. The adapter uses its connections, authentication, requests and codecs, but not its `Consumer`: that
 * class gets no metadata while one partition has no leader, and waits for a hung bootstrap broker.
 */
import { IsthmusError, isError, messageOf } from '../../../modules/errors.js';
import { nativeCrc32c, zstdCodec, zstdFrame } from '../../../platform/index.js';
import type { BatchCodecs } from '../decide/batches.js';

type Requests = typeof import('@platformatic/kafka/apis');
export type Client = Omit<typeof import('@platformatic/kafka'), keyof Requests> & Requests;

export async function loadClient(): Promise<Client> {
  try {
    const [main, requests] = await Promise.all([import('@platformatic/kafka'), import('@platformatic/kafka/apis')]);
    return { ...main, ...requests };
  } catch (cause) {
    const message =
      'the package @platformatic/kafka cannot be loaded, or is older than 2.20: run `npm install @platformatic/kafka@latest`';
    throw new IsthmusError('invalidOperation', message, { cause });
  }
}

const ZSTD = { codec: 4, maxBytes: 16 * 2 ** 20 };

export async function codecsOf(client: Client): Promise<BatchCodecs> {
  // The client takes Node's zstd, with which a backlog holds hundreds of megabytes outside the heap.
  const zstd = await zstdCodec('@foxglove/wasm-zstd');
  /** Returns undefined for a batch that the client must judge, such as a larger one or one with several frames. */
  function tryZstd(bytes: Buffer): Buffer | undefined {
    try {
      const { contentSize, maxSize } = zstdFrame(bytes);
      if ((contentSize ?? maxSize) > ZSTD.maxBytes) return undefined;
      const plain = zstd?.decompress(bytes, undefined, ZSTD.maxBytes);
      return plain && Buffer.from(plain.buffer, plain.byteOffset, plain.length);
    } catch {
      return undefined;
    }
  }
  return {
    crc32c: (bytes) => nativeCrc32c(bytes, 0),
    decompress(codec, bytes) {
      const algorithm = client.compressionsAlgorithmsByBitmask[codec];
      if (algorithm === undefined) throw new Error(`a batch has the unknown codec ${codec}`);
      return (codec === ZSTD.codec ? tryZstd(bytes) : undefined) ?? algorithm.decompressSync(bytes);
    },
  };
}

/** The client wraps its errors, and the innermost says what has happened. */
export function reasonOf(error: unknown): string {
  if (!isError(error)) return messageOf(error);
  const inner: unknown = 'errors' in error && Array.isArray(error.errors) ? error.errors[0] : error.cause;
  return isError(inner) ? reasonOf(inner) : error.message;
}
