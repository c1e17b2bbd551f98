/** The parts that all destinations with dedup windows share: on a storage, in memory, over HTTP and in the HTTPS sender. */

import type { DedupWindow, Offer } from '../../modules/dedup-keys/index.js';
import { detached } from '../../modules/detached.js';
import { IsthmusError, messageOf } from '../../modules/errors.js';
import { stampOf } from '../core/replication/index.js';
import type { ReadLimits, RemoteProducer, Send, SendResult, WatermarkResult } from '../ports/index.js';

export const SEALED = { type: 'sealed', reason: 'the segment takes no more writes' } as const;
export const RECREATED = { type: 'unavailable', reason: 'the topic was deleted and created again' } as const;
export const STORE_LIMIT = '`maxEntryBytes` of the broker on the destination';

export const unavailable = (error: unknown) => ({ type: 'unavailable', reason: messageOf(error) }) as const;

export const tooLarge = (bytes: number, limit: number | string) =>
  ({ type: 'tooLarge', reason: `an entry of ${bytes} bytes; the limit is ${limit}` }) as const;

export function withoutReadBack(): never {
  throw new IsthmusError('invalidOperation', 'this remote keeps dedup windows, so it is not read back');
}

export function watermarkIn(window: DedupWindow, producer: string): Extract<WatermarkResult, { type: 'known' }> {
  const [watermark, checksum] = [window.handedOn(producer), window.checksum(producer)];
  const position = window.watermark(producer);
  const stamp = window.stamp(producer);
  const isHeldBack = position !== undefined && position !== watermark;
  return {
    type: 'known',
    ...(watermark && { watermark }),
    checksum,
    floors: window.floors(producer),
    last: isHeldBack ? { position, checksum: window.snapshot(producer).checksums?.[producer] } : null,
    ...(stamp && { stamp }),
  };
}

/**
 * Adds the sends to the window. Returns the new entries, and the result of each send once they are stored with the
 * window.
 *
 * After a duplicate, the sender compares the checksum at the watermark with its source, to notice a clone that has used
 * its name. A new entry would replace that checksum. So it gets `gap` and is sent again, unless a duplicate has had the
 * same checksum. If one request needs several writes, pass `isDoubted` on.
 */
export function admit(
  window: DedupWindow,
  producer: string,
  sends: readonly (Offer & { readonly bytes: Uint8Array })[],
  maxEntryBytes: number,
  wasDoubted = false,
) {
  let isDoubted = wasDoubted;
  const entries: Uint8Array[] = [];
  const results = sends.map((send): SendResult => {
    if (send.bytes.length > maxEntryBytes) return tooLarge(send.bytes.length, `${maxEntryBytes} (${STORE_LIMIT})`);
    const answer = window.offer(producer, send);
    if (answer.type === 'duplicate') isDoubted = hasOtherChecksum(window, producer, send);
    if (answer.type !== 'accept') return answer;
    if (isDoubted) return { type: 'gap' };
    answer.commit();
    entries.push(send.bytes);
    return { type: 'stored' };
  });
  const last = entries.at(-1);
  if (last !== undefined) window.setStamp(producer, stampOf(last));
  return { entries, window: window.snapshot(), results, isDoubted };
}

/** False if the watermark or the offer has no checksum. */
function hasOtherChecksum(window: DedupWindow, producer: string, { checksum }: Offer): boolean {
  return checksum !== undefined && (window.checksum(producer) ?? checksum) !== checksum;
}

/**
 * A producer with one write at a time. `store` returns the results of as many waiting sends as it has taken. If it rejects, its
 * sends may be stored or not. All waiting sends fail then, so that none overtakes them.
 */
export function queuedProducer(
  store: (waiting: readonly Send[], isOpen: () => boolean) => Promise<readonly SendResult[]>,
  onResult: (result: SendResult) => void,
  onClose?: () => unknown,
): RemoteProducer {
  const waiting: Send[] = [];
  let [isOpen, isStoring] = [true, false];
  const storeAll = async () => {
    isStoring = true;
    // Let the sends of this turn share a write.
    await undefined;
    while (isOpen && waiting.length > 0) {
      const results = await store(waiting, () => isOpen).catch((error: unknown) =>
        waiting.map((): SendResult => ({ type: 'ambiguous', reason: messageOf(error) })),
      );
      waiting.splice(0, results.length);
      for (const result of results) if (isOpen) onResult(result);
    }
    isStoring = false;
  };
  return {
    send(send) {
      waiting.push(send.incomplete ? detached(send) : send);
      if (!isStoring) void storeAll();
    },
    barrier: async () => withoutReadBack(),
    async close() {
      if (!isOpen) return;
      isOpen = false;
      await onClose?.();
    },
  };
}

/** As many sends as the limits allow, and at least one. */
export function firstSends(waiting: readonly Send[], { maxEntries, maxBytes }: ReadLimits): readonly Send[] {
  const sends = waiting.slice(0, maxEntries);
  let bytes = 0;
  const end = sends.findIndex(({ buffers }) => {
    bytes += sizeOf(buffers);
    return bytes > maxBytes;
  });
  return end < 0 ? sends : sends.slice(0, Math.max(1, end));
}

export const sizeOf = ({ head, payload }: Send['buffers']): number => head.length + payload.length;
