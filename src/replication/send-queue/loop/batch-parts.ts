/** Measures and encodes the parts of one segment's batches. */
import type { MessageHashes } from '../../../modules/re-batcher/index.js';
import { checkData } from '../input.js';
import { sizeOf } from './reads.js';
import type { RequestSize } from './request-size.js';
import { COPY_BYTES, isForbidden } from './settings.js';
import type { Shared } from './shared.js';

export interface Encoded<Data> {
  readonly data: Data;
  readonly bytes: number;
}

export class BatchParts<Data, Message extends MessageHashes> {
  /** The queue asks for the size of each part before it returns that part, so each part is encoded only once. */
  #encoded = new Map<readonly Message[], Encoded<Data>>();

  constructor(
    private readonly shared: Shared<Data, Message>,
    private readonly size: RequestSize,
  ) {}

  readonly shouldDivide = ({ bytes }: Encoded<Data>): boolean => bytes + COPY_BYTES > this.size.copyBytes;

  readonly isTooLarge = (messages: readonly Message[]): boolean => {
    const bytes = this.encode(messages).bytes + COPY_BYTES;
    if (bytes <= this.size.copyBytes) return false;
    const canBeDivided = messages.some(({ bucketHash }) => bucketHash !== messages[0]?.bucketHash);
    return canBeDivided || isForbidden(this.shared.settings, bytes);
  };

  encode(messages: readonly Message[]): Encoded<Data> {
    const known = this.#encoded.get(messages);
    if (known !== undefined) return known;
    const { format } = this.shared;
    const data = format.encode(messages);
    checkData('the result of encode', data);
    const encoded = { data, bytes: sizeOf(format, data) };
    this.#encoded.set(messages, encoded);
    return encoded;
  }

  /** Call it before each batch. */
  forget(): void {
    // After `clear`, the old table of a map still refers to its keys and to the next table. Once the garbage collector has moved one
    // table to the old generation, the messages of all later batches would follow it there.
    if (this.#encoded.size > 0) this.#encoded = new Map();
  }
}
