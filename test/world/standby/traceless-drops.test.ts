/** The judge recognises the one loss that the audit cannot see, and no other. */
import { expect, it } from 'vitest';
import type { Entry } from '../broker/disk.js';
import { Loop } from '../machine/loop.js';
import { PLAIN, TOPIC } from './plain.js';
import { World } from './world.js';

const DIRECTION = { topic: TOPIC, from: 'a', to: 'b' };

/** An operator drops a copy from `b` and a message of `a` from the backlog of the audit. */
function afterDrop() {
  const { loop, tracelessDrops } = new World(new Loop(1), { ...PLAIN, audit: true });
  const entryOf = (id: string, position: number): Entry => ({
    ...{ position, payloads: [id], bytes: new Uint8Array(), isMarker: false, publishedAtMs: loop.nowMs },
    ...{ producerName: 'app', sequenceId: position, key: undefined, origin: id === 'b1' ? 'b' : undefined },
  });
  const [copy, lost] = [entryOf('b1', 1), entryOf('a2', 2)];
  const dropped = { topic: TOPIC, subscription: 'isthmus.audit.to-b', by: 'operator' };
  for (const entry of [copy, lost]) tracelessDrops.onAcknowledged('a', { ...dropped, entry, payloads: entry.payloads });
  return { loop, tracelessDrops, copy, lost, repeatedCopy: entryOf('b1', 3) };
}

it('a drop stays without a trace if Pulsar stores one of its copies again, and deletes it later', async () => {
  const { loop, tracelessDrops, copy, lost, repeatedCopy } = afterDrop();
  tracelessDrops.onDeleted('a', [copy, lost]);
  await loop.run(1_000);
  tracelessDrops.onDeleted('a', [repeatedCopy]);
  expect(tracelessDrops.explains(DIRECTION, lost)).toBe(true);
});

it('a drop has a trace while one of its entries is stored, although the same copy was deleted elsewhere', () => {
  const { tracelessDrops, lost, repeatedCopy } = afterDrop();
  tracelessDrops.onDeleted('a', [repeatedCopy, lost]);
  expect(tracelessDrops.explains(DIRECTION, lost)).toBe(false);
});
