/**
 * The entries that the destination has refused for good. Its policies refuse an entry for its size, its delay, or because it is not
 * encrypted. Each refusal costs a new producer and a marker, so entries that demand at least as much are not tried without end.
 */
import type { Entry } from '../../../../modules/entry/index.js';

/** A single refusal can have another cause, such as a damaged frame. */
const TRIED = 3;

export class Rejections {
  private readonly known: (ReturnType<typeof demandsOf> & { readonly reason: string })[] = [];

  add(entry: Entry, reason: string): void {
    this.known.push({ ...demandsOf(entry), reason });
  }

  /** Returns the reason for which the destination would refuse the entry. */
  foresee(entry: Entry): string | undefined {
    if (this.known.length < TRIED) return undefined;
    const { bytes, delayMs, isPlain, isChunk } = demandsOf(entry);
    return this.known.find(
      (one) => isChunk === one.isChunk && bytes >= one.bytes && delayMs >= one.delayMs && (isPlain || !one.isPlain),
    )?.reason;
  }
}

function demandsOf({ bytes, metadata: { deliverAtMs = 0, publishTimeMs, encrypted, chunk } }: Entry) {
  const delayMs = Math.max(0, deliverAtMs - publishTimeMs);
  return { bytes: bytes.length, delayMs, isPlain: !encrypted, isChunk: chunk !== undefined };
}
