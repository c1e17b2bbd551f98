/** Today's forwarding with the windows, the programs and the code of 0.6.0. */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buildSync } from 'esbuild';
import * as today from 'isthmus/forwarding';
import { afterAll, expect, it, vi } from 'vitest';
import { checkOut } from '../../scripts/releases.js';
import { OrderStore } from '../support/forwarding-store.js';

const folder = mkdtempSync(join(tmpdir(), 'isthmus-forwarding-'));
afterAll(() => rmSync(folder, { recursive: true }));
await checkOut('1a2edbd7', folder, 'src/core', 'src/forwarding', 'examples/modules', 'examples/guide');

/** Runs a file of the release. Its imports of `isthmus/forwarding` get today's code. */
function load<Module>(path: string): Promise<Module> {
  const outfile = join(folder, `${path}.mjs`);
  const alias = { 'isthmus/forwarding': './src/modules/forwarding/index.ts' };
  buildSync({ entryPoints: [join(folder, path)], outfile, alias, bundle: true, format: 'esm' });
  return import(outfile);
}

interface Stored {
  readonly name: string;
  readonly layout: Awaited<ReturnType<today.Destination<number>['layout']>>;
  readonly windows: readonly today.SourceWindow[];
}

const old =
  await load<Pick<typeof today, 'admitOffer' | 'createForwarder' | 'inheritWindows'>>('src/forwarding/index.ts');
const stores: Stored[] = JSON.parse(readFileSync('test/fixtures/releases/1a2edbd7/forwarding.json', 'utf8'));
const host = { hashOf: (hash: number) => hash, positionOf: (hash: number) => hash, nowMs: 1 };

it.each(stores)(
  'a batch that 0.6.0 has stored in part is completed in $name, by any mix of both versions',
  async (stored) => {
    async function resume(sender: typeof old, receiver: typeof old) {
      const windows = [...stored.windows];
      const events: unknown[] = [];
      const forward = sender.createForwarder<number>({
        ...host,
        layout: async () => stored.layout,
        async store(offer) {
          const { records = [], window, answer } = receiver.admitOffer(offer, windows[offer.segmentId], host);
          windows[offer.segmentId] = window;
          events.push(...records);
          return answer;
        },
      });
      for (const position of [8, 7, 9])
        events.push((await forward({ source: 'till', position, records: [2, 40_001] })).type);
      expect(events).toEqual([40_001, 'stored', 'overtaken', 2, 40_001, 'stored']);
      return windows;
    }
    const windows = await resume(old, old);
    expect([await resume(today, today), await resume(today, old), await resume(old, today)]).toEqual([
      windows,
      windows,
      windows,
    ]);
  },
);

it('a store of 0.6.0 refuses a span, and a window of spans', () => {
  const range = { start: 0, end: 0xffff };
  const span = { source: 'a', segmentId: 0, range, after: '-1', upTo: '5', isFirst: true, records: [5] };
  expect(() => old.admitOffer(span as never, undefined, host)).toThrow(/position is undefined/);
  expect(() => old.inheritWindows([today.admitSpan(span, undefined, host).window], range)).toThrow(
    /upgrade this process/,
  );
});

it('the first program in the manual of 0.6.0 prints what that manual says', async ({ onTestFinished }) => {
  const log = vi.spyOn(console, 'log').mockReturnValue();
  onTestFinished(() => log.mockRestore());
  await load('examples/modules/forwarding.ts');
  expect(log.mock.calls.flat()).toEqual([
    'shard 0 stores anna, ben, carla',
    'interrupted',
    'shard 2 stores dan',
    'stored',
  ]);
});

it('the replicator of 0.6.0 stores each record once, across a merge and a lost cursor', async () => {
  const { replicate } = await load<{ replicate(...args: unknown[]): Promise<void> }>(
    'examples/guide/record-replicator.ts',
  );
  const east = new OrderStore([]);
  const west = new OrderStore([0x8000]);
  for (const first of [0, 20]) {
    east.shards[0]?.batches.push(Array.from({ length: 20 }, (_, i) => ({ key: `k${i}`, id: first + i })));
    await replicate(east.shards, west, new Map());
    west.change([]);
  }
  const ordersIn = ({ shards }: OrderStore) =>
    shards.flatMap(({ batches }) => batches.flat()).sort((a, b) => a.id - b.id);
  expect(ordersIn(west)).toEqual(ordersIn(east));
});
