import { expect, it } from 'vitest';
import { EntryWindow } from '../../../../src/supervisor/core/replication/segment/entry-window.js';
import { Reading } from '../../../../src/supervisor/core/replication/segment/reading.js';

const MIB = 1024 * 1024;
const OPTIONS = { windowBytes: 64 * MIB, maxReadEntries: 100, maxSpanEntries: 100_000 };

it.each([
  { roundTripMs: 1, mibPerSecond: 100, mib: 7 },
  { roundTripMs: 100, mibPerSecond: 100, mib: 18 },
  { roundTripMs: 1_000, mibPerSecond: 100, mib: 56 },
])(
  'with a round trip of $roundTripMs ms and a remote that stores $mibPerSecond MiB/s, $mib MiB of entries are in flight',
  (row) => {
    const window = new EntryWindow();
    const reading = new Reading(window, OPTIONS);
    const bytes = new Uint8Array(MIB);
    const storedAtMs: number[] = [];
    let most = 0;
    for (let nowMs = 0; nowMs < 20_000; nowMs++) {
      while (window.size > 0 && (storedAtMs[window.start] ?? 0) <= nowMs) {
        window.settle(window.at(window.start));
        window.trim();
      }
      for (let read = reading.next(undefined, nowMs); read !== undefined; read = reading.next(undefined, nowMs)) {
        const position = { ledgerId: 1n, entryId: BigInt(storedAtMs.length) };
        reading.arrived(
          { type: 'read', readId: read.readId, entries: [{ position, bytes }], ended: false },
          () => 0,
          () => undefined,
        );
        window.add(position, bytes);
        storedAtMs.push(Math.max(nowMs + row.roundTripMs, (storedAtMs.at(-1) ?? 0) + 1_000 / row.mibPerSecond));
      }
      if (nowMs > 10_000) most = Math.max(most, window.unsettledBytes);
    }
    expect(Math.ceil(most / MIB)).toBe(row.mib);
  },
);
