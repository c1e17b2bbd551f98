/**
 * Benchmarks one duplicate check in a segment with 10,000 producers. The baseline is one `get` plus one `set` on a `Map` with
 * 10,000 keys.
 */
import { DedupWindow } from 'isthmus/core';
import { measure, type Row, rowOf } from './harness.js';

const PRODUCERS = 10_000;

export async function dedupRows(): Promise<Row[]> {
  const names = Array.from({ length: PRODUCERS }, (_, i) => `pulsar.repl.cluster-${i % 7}.${i}`);
  const window = new DedupWindow();
  const map = new Map<string, object>();
  let entryId = 0n;
  const [offer, plain] = await measure([
    {
      name: 'offer',
      run(n) {
        for (let i = 0; i < n; i++) {
          const name = names[i % PRODUCERS] as string;
          if (i % PRODUCERS === 0) entryId++;
          const answer = window.offer(name, { position: { ledgerId: 7n, entryId }, previous: undefined });
          if (answer.type !== 'accept') throw new Error('not accepted');
          answer.commit();
        }
        entryId++;
        return undefined;
      },
    },
    {
      name: 'map',
      run(n) {
        for (let i = 0; i < n; i++) {
          const name = names[i % PRODUCERS] as string;
          if (i % PRODUCERS === 0) entryId++;
          map.get(name);
          map.set(name, { position: { ledgerId: 7n, entryId } });
        }
        return undefined;
      },
    },
  ]);
  if (offer === undefined || plain === undefined) throw new Error('nothing was measured');
  return [rowOf('dedup offer, 10,000 producers', 'Map get and set', offer.medianNs, plain.medianNs)];
}
