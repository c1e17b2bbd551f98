/** The example proxy on SQLite, its default. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { testForwardingStore } from 'isthmus/testing';
import { afterAll, it } from 'vitest';
import { expectEachRecordOnce, tableSetup } from '../../support/proxy-example.js';

const folder = mkdtempSync(join(tmpdir(), 'isthmus-proxy-test-'));
afterAll(() => rmSync(folder, { recursive: true }));

let files = 0;
testForwardingStore(() => tableSetup(join(folder, `${files++}.db`), false), it);

it(
  'the proxy stores each record once and in order, despite kills, lost answers, splits, merges and pruning',
  () => expectEachRecordOnce(),
  600_000,
);
