/** Encodes the parts of one segment's batches, and pays for them. */
import type { MessageHashes } from '../../re-batcher/index.js';
import type { RebatchCost } from './ports.js';
import { sizeOf } from './reads.js';
import type { RequestSize } from './request-size.js';
import { COPY_BYTES, isForbidden } from './settings.js';
import type { Shared } from './shared.js';

export interface Encoded<Data> {
  readonly data: Data;
  readonly bytes: number;
}

export class Parts<Data, Message extends MessageHashes> {
  /** The queue asks for the size of each part before it returns that part, so each part is encoded only once. */
  readonly #encoded = new WeakMap<readonly Message[], Encoded<Data>>();
  #isInDebt = false;

  constructor(
    private readonly shared: Shared<Data, Message>,
    private readonly size: RequestSize,
    private readonly onPaid: () => void,
  ) {}

  /** True until the budget has allowed the last batch. The cost is known only after decoding, so a segment pays afterwards. */
  get isInDebt(): boolean {
    return this.#isInDebt;
  }

  readonly shouldDivide = (data: Data): boolean => sizeOf(this.shared.format, data) + COPY_BYTES > this.size.copyBytes;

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
    const encoded = { data, bytes: sizeOf(format, data) };
    this.#encoded.set(messages, encoded);
    return encoded;
  }

  pay(cost: RebatchCost): void {
    const { budget } = this.shared;
    if (budget === undefined) return;
    this.#isInDebt = true;
    budget.acquire(this, cost, () => {
      this.#isInDebt = false;
      budget.release(this);
      this.onPaid();
    });
  }

  close(): void {
    if (this.#isInDebt) this.shared.budget?.release(this);
  }
}
