/** A temporary file for data that does not fit into memory. It has no name, and its key exists only in this process. */
import { createCipheriv, randomBytes, randomUUID } from 'node:crypto';
import { type FileHandle, open, statfs, unlink } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

const TMPFS = 0x0102_1994;
/** The limit for a folder whose files are held in memory. */
const IN_MEMORY_BYTES = 64 * 2 ** 20;

export interface ScratchBlock {
  readonly offset: number;
  readonly length: number;
}

export class ScratchFile {
  private readonly key = randomBytes(32);
  private size = 0;

  private constructor(
    private readonly file: FileHandle,
    private readonly maxBytes: number,
  ) {}

  /** The file also takes at most half of the free space. */
  static async create(maxBytes: number): Promise<ScratchFile> {
    const { type, bavail, bsize } = await statfs(tmpdir());
    const path = join(tmpdir(), `isthmus-${randomUUID()}`);
    const file = await open(path, 'wx+', 0o600);
    await unlink(path);
    return new ScratchFile(file, Math.min(maxBytes, (bavail * bsize) / 2, type === TMPFS ? IN_MEMORY_BYTES : maxBytes));
  }

  /** Rejects if the file is full. Calls may overlap. */
  async append(bytes: Uint8Array): Promise<ScratchBlock> {
    const [offset, { length }] = [this.size, bytes];
    if (offset + length > this.maxBytes)
      throw new Error(`it has reached its limit of ${Math.round(this.maxBytes / 2 ** 20)} MiB`);
    this.size += length;
    const { bytesWritten } = await this.file.write(this.crypt(bytes, offset), 0, length, offset);
    if (bytesWritten < length) throw new Error('its disk is full');
    return { offset, length };
  }

  async read({ offset, length }: ScratchBlock): Promise<Buffer> {
    const { buffer, bytesRead } = await this.file.read(Buffer.allocUnsafe(length), 0, length, offset);
    if (bytesRead < length) throw new Error(`a temporary file has only ${bytesRead} of ${length} bytes at ${offset}`);
    return this.crypt(buffer, offset);
  }

  close(): Promise<void> {
    return this.file.close();
  }

  /** In counter mode, decrypting is the same as encrypting. */
  private crypt(bytes: Uint8Array, offset: number): Buffer {
    const counter = Buffer.alloc(16);
    counter.writeBigUInt64BE(BigInt(offset));
    return createCipheriv('aes-256-ctr', this.key, counter).update(bytes);
  }
}
