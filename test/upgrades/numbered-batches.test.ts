/** Proxies of the last release and of today share the windows of numbered batches, as in a rolling upgrade or a rollback. */
import * as today from 'isthmus/forwarding';
import { expect, it } from 'vitest';
import { LAST_RELEASE } from '../../scripts/releases.js';
import { forwardingOf } from './released-forwarding.js';

const old = await forwardingOf(LAST_RELEASE);
const withoutFingerprints = await forwardingOf('159466fc');
const versions = { old, today, withoutFingerprints };
type Version = keyof typeof versions;
const host = { hashOf: (hash: number) => hash, nowMs: 1 };

function storeOf(layout: today.DestinationLayout) {
  const windows: (today.SourceWindow | undefined)[] = [];
  const stored: number[] = [];
  async function send(sender: Version, receiver: Version, position: number, records: readonly number[]) {
    const forward = versions[sender].createForwarder<number>({
      ...host,
      layout: async () => layout,
      async store(offer) {
        const admitted = versions[receiver].admitOffer(offer, windows[offer.segmentId], host);
        windows[offer.segmentId] = admitted.window;
        stored.push(...(admitted.records ?? []));
        return admitted.answer;
      },
    });
    return (await forward({ source: 'till', position, records })).type;
  }
  return { windows, stored, send };
}

const ALL = { start: 0, end: 0xffff };
const PAIRS = (['old', 'today'] as const).flatMap((sender) =>
  (['old', 'today'] as const).map((receiver) => [sender, receiver] as const),
);

it.each([[[{ segmentId: 0, range: ALL }]], [{ partitions: 2 }]])(
  'each version recognises the batches of the other version in the layout %j',
  async (layout) => {
    const { stored, send } = storeOf(layout);
    const sent: number[] = [];
    for (const first of PAIRS) {
      for (const retry of PAIRS) {
        const records = [sent.length, sent.length + 1];
        for (const [sender, receiver] of [first, retry])
          expect(await send(sender, receiver, sent.length, records)).toBe('stored');
        sent.push(...records);
      }
    }
    expect(stored).toEqual(sent);
  },
);

it.each(PAIRS)(
  'a sender of %s gets the answer conflict from %s for other records under its last position',
  async (sender, receiver) => {
    const { stored, send } = storeOf([{ segmentId: 0, range: ALL }]);
    await send('today', 'today', 0, [1]);
    expect(await send(sender, receiver, 0, [2])).toBe('conflict');
    expect(stored).toEqual([1]);
  },
);

it('0.12.0 splits a segment whose windows have fingerprints, and never gets the answer conflict', async () => {
  const { windows, stored, send } = storeOf([{ segmentId: 0, range: ALL }]);
  await send('today', 'today', 0, [1]);
  expect(await send('withoutFingerprints', 'today', 0, [2])).toBe('stored');
  expect(await send('today', 'today', 0, [2])).toBe('conflict');
  [windows[0]] = withoutFingerprints.inheritWindows([windows[0] ?? expect.unreachable()], ALL);
  expect([await send('today', 'today', 0, [1]), stored]).toEqual(['stored', [1]]);
});
