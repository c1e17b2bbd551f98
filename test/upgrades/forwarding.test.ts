/** Today's forwarding with the windows that 0.6.0 has stored. */
import { readFileSync } from 'node:fs';
import { admitOffer, createForwarder, type Destination, type SourceWindow } from 'isthmus/forwarding';
import { expect, it } from 'vitest';

interface Stored {
  readonly name: string;
  readonly layout: Awaited<ReturnType<Destination<number>['layout']>>;
  readonly windows: readonly SourceWindow[];
}

const stores: Stored[] = JSON.parse(readFileSync('test/fixtures/releases/1a2edbd7/forwarding.json', 'utf8'));
const host = { hashOf: (hash: number) => hash, positionOf: (hash: number) => hash, nowMs: 1 };

it.each(stores)('a batch that 0.6.0 has stored in part is completed in $name', async (stored) => {
  const windows = [...stored.windows];
  const events: unknown[] = [];
  const forward = createForwarder<number>({
    ...host,
    layout: async () => stored.layout,
    async store(offer) {
      const { records = [], window, answer } = admitOffer(offer, windows[offer.segmentId], host);
      windows[offer.segmentId] = window;
      events.push(...records);
      return answer;
    },
  });
  for (const position of [8, 7, 9])
    events.push((await forward({ source: 'till', position, records: [2, 40_001] })).type);
  expect(events).toEqual([40_001, 'stored', 'overtaken', 2, 40_001, 'stored']);
});
