/** The parts of re-batched batches, which share one offer for each segment of the peer. */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { createLayout } from '../../../src/modules/layout/index.js';
import type { ClusterRequest } from '../../../src/replication/index.js';
import { FORMAT, newStage } from './stage.js';

const KEYS = Array.from({ length: 40 }, (_, i) => `key${i}`);
const batchOf = (number: number) => KEYS.map((key) => `${key}=${number}`).join(',');
const messagesOf = (batches: readonly string[]) => batches.flatMap((batch) => batch.split(','));

/** Each batch has two parts for each of the four segments of west. */
function withBacklog(count: number) {
  const stage = newStage(['east', 'west'], { without: ['saveLayout'] });
  const { east, west } = stage;
  east.create('orders');
  west.create('orders', createLayout({ boundaries: [0x4000, 0x8000, 0xc000], buckets: 2, nowMs: 5 }));
  for (let number = 0; number < count; number++) east.produce('orders', batchOf(number));
  const numbersOf = (key: string) =>
    messagesOf(west.store.data('orders'))
      .filter((message) => message.startsWith(`${key}=`))
      .map((message) => Number(message.split('=')[1]));
  const expectNumbers = (numbers: readonly number[]) => expect(KEYS.map(numbersOf)).toEqual(KEYS.map(() => numbers));
  return { ...stage, route: east.to('west'), expectNumbers };
}

const upTo = (count: number) => Array.from({ length: count }, (_, i) => i);

describe('the parts of a backlog', () => {
  it('have one offer for each segment in a request', async () => {
    const { east, west, route, pass, expectNumbers } = withBacklog(200);
    const offers: number[] = [];
    route.before = ({ header, batches }) => batches.length > 0 && offers.push(header.split('"offer"').length - 1);
    east.start();
    await pass(5_000);
    expectNumbers(upTo(200));
    expect(west.store.data('orders')).toHaveLength(200 * 8);
    expect(Math.max(...offers)).toBeLessThanOrEqual(4);
    expect(offers.length).toBeLessThan(20);
    expect(east.codes()).toEqual([]);
  });

  it('arrive once and in order wherever requests end, responses are lost, or the sender restarts', async () => {
    const sizes = fc.array(fc.integer({ min: 600, max: 6_000 }), { minLength: 2, maxLength: 4 });
    await fc.assert(
      fc.asyncProperty(sizes, fc.integer({ min: 2, max: 5 }), async (limits, lossEvery) => {
        const { east, route, pass, expectNumbers } = withBacklog(30);
        route.delayMs = 10;
        let count = 0;
        async function send(request: ClusterRequest<string>) {
          const response = await route.send(request);
          if (request.batches.length > 0 && ++count % lossEvery === 0) throw new Error('the response is lost');
          return response;
        }
        for (const maxRequestBytes of limits) {
          east.start({ maxRequestBytes }, { west: { send } });
          await pass(300);
        }
        east.start();
        await pass(10_000);
        expectNumbers(upTo(30));
      }),
      { numRuns: 25 },
    );
  });

  it.each([0, 3, 7])('pass up to a batch whose part %i is rejected, and go on after a fix', async (index) => {
    const { east, west, pass, expectNumbers } = withBacklog(100);
    const partOf = (text: string) => {
      const { segmentHash = 0, bucketHash = 0 } = FORMAT.decode(text)[0] ?? {};
      return 2 * (segmentHash >> 14) + (bucketHash >> 15);
    };
    west.store.reasonToReject = (part) => (part.endsWith('=60') && partOf(part) === index ? 'too ugly' : undefined);
    east.start();
    await pass(30_000);
    const blocked = east.peerStatus('west')?.blocked ?? [];
    expect(blocked).toMatchObject([{ reason: expect.stringContaining('too ugly') }]);
    const before = messagesOf(west.store.data('orders')).filter((message) => Number(message.split('=')[1]) < 60);
    expect(before).toHaveLength(60 * KEYS.length);

    west.store.reasonToReject = undefined;
    await pass(120_000);
    expectNumbers(upTo(100));
  });
});
