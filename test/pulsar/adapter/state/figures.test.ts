import { createHash } from 'node:crypto';
import { gzipSync } from 'node:zlib';
import { expect, it } from 'vitest';
import { formatFigures, parseFigures } from '../../../../src/pulsar/adapter/state/figures.js';
import { NO_FIGURES } from '../../../../src/supervisor/core/health/index.js';

const FIGURES = {
  lastKnown: [{ topic: 't/n/x', to: 'b', atMs: 9, messages: 5, isEstimate: true, completeBeforeMs: 3 }],
  standbys: [{ topic: 't/n/x', subscription: 's', to: 'b', atMs: 9, state: 'stopped', skips: 2 }],
};
const gzip = gzipSync(JSON.stringify(FIGURES)).toString('base64');

it('a record of version 1 opens, and a later or damaged one counts as none', () => {
  const records = [
    { version: 1, gzip },
    { version: 2, gzip },
    { version: 1, gzip: gzip.slice(9) },
  ];
  expect(records.map(parseFigures)).toEqual([FIGURES, NO_FIGURES, NO_FIGURES]);
});

it('a record that would exceed 512 KiB keeps the largest backlogs', () => {
  const nameOf = (i: number) => createHash('sha512').update(String(i)).digest('base64');
  const lastKnown = Array.from({ length: 6_000 }, (_, i) => ({ topic: nameOf(i), to: 'b', atMs: 1, messages: i }));
  const kept = parseFigures(formatFigures({ lastKnown, standbys: [] })).lastKnown;
  expect(kept).toEqual(lastKnown.slice(3_000).reverse());
});
