/** Checks that a process opens and compresses payloads no faster than its budget allows. */

import type { Codec, Codecs } from '../../../../src/modules/entry/index.js';
import type { Amount } from '../../../../src/modules/rate-limit/index.js';
import type { Clock } from '../../../../src/supervisor/ports/index.js';
import { SharedLimit } from '../../../../src/supervisor/runtime/index.js';

const BUDGET = { bytesPerSecond: 20_000, slots: 2 };
/** Burst size of the re-batching rate limit: unused budget accumulates for at most this many milliseconds. */
const SAVED_MS = 100;

/** How many times a replicator may decode the payload per re-batching operation: once to inspect it, once to re-batch it. */
const OPENINGS = 2;

export class CheckedSlowPath extends SharedLimit {
  private readonly held = new Set<unknown>();
  /** The bytes that the process may still decode under its present grants. */
  private bytesLeft = 0;
  /** The remaining re-batching budget in bytes. Negative after an operation has overdrawn it. */
  private level = 0;
  private settledMs: number;

  constructor(
    private readonly steady: Clock,
    private readonly host: { count(what: string): void; broken(message: string): void },
  ) {
    super(BUDGET, steady);
    this.settledMs = steady.now();
  }

  override acquire(key: unknown, amount: Amount, onGranted: () => void): void {
    super.acquire(key, amount, () => {
      this.charge(key, amount.bytes);
      onGranted();
    });
  }

  override release(key: unknown): void {
    this.held.delete(key);
    if (this.held.size === 0) this.bytesLeft = 0;
    super.release(key);
  }

  /** Wraps the codecs of the replicator, to check each payload that it opens. */
  watch(codecs: Codecs): Codecs {
    const watched = Object.entries(codecs).map(([name, codec]: [string, Codec]) => [
      name,
      {
        provider: codec.provider,
        compress: (input: Uint8Array) => codec.compress(input),
        decompress: (input: Uint8Array, size: number | undefined, limit: number) => {
          this.opened(input.length);
          return codec.decompress(input, size, limit);
        },
      },
    ]);
    return Object.fromEntries(watched) as Codecs;
  }

  private opened(bytes: number): void {
    this.bytesLeft -= bytes;
    if (this.bytesLeft < 0) this.host.broken('budget: a payload is opened without a grant');
  }

  private charge(key: unknown, bytes: number): void {
    const { bytesPerSecond, slots } = BUDGET;
    const nowMs = this.steady.now();
    this.host.count('opened');
    this.bytesLeft += OPENINGS * bytes;
    this.level = this.level + ((nowMs - this.settledMs) * bytesPerSecond) / 1_000;
    this.settledMs = nowMs;
    this.level = Math.min(this.level, (bytesPerSecond * SAVED_MS) / 1_000);
    if (this.level < -1) this.host.broken(`budget: ${bytes} bytes are granted while ${-this.level} are missing`);
    this.level -= bytes;
    this.held.add(key);
    if (this.held.size > slots) this.host.broken(`budget: ${this.held.size} operations run, and ${slots} are allowed`);
  }
}
