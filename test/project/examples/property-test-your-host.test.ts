/** Checks the example that shows how to test your own adapter: it must run, be short, and import only published entry points. */
import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { type Table, TableCursors, testCursors } from '../../../examples/property-test-your-host/cursors.js';
import { verdictOf } from '../../support/verdict.js';

const EXAMPLE = new URL('../../../examples/property-test-your-host/cursors.ts', import.meta.url);

describe('the cursors of the example', () => testCursors(it));

it('the example of a property test finds a cursor store that keeps only two checkpoints, which the acceptance suite misses', async () => {
  const narrow = (table: Table) => {
    const store = new TableCursors(table);
    return {
      load: () => store.load(),
      write: (changes: Parameters<TableCursors['write']>[0]) => {
        const cut = [...changes].map(([segmentId, record]) => {
          return [
            segmentId,
            record && { ...record, checkpoints: new Map([...record.checkpoints].slice(0, 2)) },
          ] as const;
        });
        return store.write(new Map(cut));
      },
    };
  };
  expect(await verdictOf((test) => testCursors(test, narrow))).toMatch(/Property failed(.|\n)*"checkpoints":new Map/);
});

it('the example of a property test has at most 60 lines and imports only published entry points', () => {
  const source = readFileSync(EXAMPLE, 'utf8');
  expect(source.trimEnd().split('\n').length).toBeLessThanOrEqual(60);
  expect([...source.matchAll(/from '([^']+)'/g)].map(([, from]) => from)).toEqual([
    'fast-check',
    'isthmus',
    'isthmus/testing',
  ]);
});
