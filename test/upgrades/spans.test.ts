/** Today's forwarding of logs with the windows and the code of 0.7.0. */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buildSync } from 'esbuild';
import * as today from 'isthmus/forwarding';
import { type Forwarding, testForwarding } from 'isthmus/testing';
import { afterAll, describe, expect, it } from 'vitest';
import { checkOut } from '../../scripts/releases.js';
import { copyLog, FIRST, type Layout, type Spans } from './sample-log.js';

const folder = mkdtempSync(join(tmpdir(), 'isthmus-spans-'));
afterAll(() => rmSync(folder, { recursive: true }));
await checkOut('e47c31fa', folder, 'src/core', 'src/forwarding');
const outfile = join(folder, 'forwarding.mjs');
buildSync({ entryPoints: [join(folder, 'src/forwarding/index.ts')], outfile, bundle: true, format: 'esm' });
const old: Spans & Forwarding = await import(outfile);

const stores: { name: string; layout: Layout; windows: today.SourceWindow[] }[] = JSON.parse(
  readFileSync('test/fixtures/releases/e47c31fa/spans.json', 'utf8'),
);
const MIXES: readonly { sender: Spans; receiver: Spans }[] = [
  { sender: today, receiver: today },
  { sender: today, receiver: old },
  { sender: old, receiver: today },
];

it.each(stores)('a read that 0.7.0 has stored in part is completed in $name, by any mix of versions', async (store) => {
  for (const cursor of [FIRST + 1n, -1, { startAfter: -1 }]) {
    for (const mix of MIXES) {
      const copy = { ...store, windows: [...store.windows], cursor };
      expect(await copyLog({ ...copy, ...mix, count: 6 })).toEqual({ type: 'ended', stored: [3, 4, 5] });
      // After a rollback, the release goes on with the same windows.
      expect(await copyLog({ ...copy, sender: old, receiver: old, count: 8 })).toEqual({
        type: 'ended',
        stored: [6, 7],
      });
    }
  }
});

it('a merge of the windows of 0.7.0 keeps what each parent has stored', async () => {
  const range = { start: 0, end: 0xffff };
  const windows = today.inheritWindows(stores[0]?.windows ?? [], range);
  const copy = { sender: today, receiver: today, layout: [{ segmentId: 0, range }], windows, cursor: -1, count: 6 };
  expect(await copyLog(copy)).toEqual({ type: 'ended', stored: [3, 4, 5] });
});

describe('the forwarding of 0.7.0 keeps the laws of today', () => testForwarding(old, it));
