/** Two processes with several connections, a staging table and a running total, under random faults. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { exactly, Stage } from '../destination-stage.js';
import type { Fault, Script } from './random-copier.js';

const stage = new Stage();
const COUNT = 3_000;
const FAULTS: readonly Fault[] = ['exception', 'slowStatement', 'hang', 'endOwn', 'endOthers', 'lostCommit'];

const copier = fc.record({
  connections: fc.integer({ min: 2, max: 4 }),
  faults: fc.array(fc.tuple(fc.nat(60), fc.constantFrom(...FAULTS)), { minLength: 4, maxLength: 8 }),
});
const badIds = fc.uniqueArray(fc.nat(COUNT - 1), { minLength: 5, maxLength: 40, size: 'max' });

it('each record ends once in the table or among the rejected', { timeout: 900_000 }, async () => {
  const met = new Set<string>();
  const property = fc.asyncProperty(badIds, fc.tuple(copier, copier), async (bad, copiers) => {
    await stage.reset();
    // The key would turn a duplicate into a rejected record.
    await stage.sql('alter table orders drop constraint orders_pkey');
    const children = copiers.map((own) => {
      const script: Script = { ...own, url: stage.url, count: COUNT, bad };
      const program = ['--import', 'tsx', 'test/servers/postgres/long/random-copier.ts', JSON.stringify(script)];
      const child = spawn(process.execPath, program, { stdio: ['ignore', 'pipe', 'inherit'], timeout: 240_000 });
      createInterface(child.stdout).on('line', (fault) => met.add(fault));
      return once(child, 'close').then(([code]) => code);
    });
    expect(await Promise.all(children)).toEqual([0, 0]);
    const ids = Array.from({ length: COUNT }, (_, id) => id);
    expect(await stage.sql('select id::int from orders order by id')).toEqual(ids.filter((id) => !bad.includes(id)));
    expect(await stage.sql('select id from rejected order by id')).toEqual(ids.filter((id) => bad.includes(id)));
    expect(await stage.figures()).toEqual(exactly(COUNT - bad.length, bad.length));
  });
  await fc.assert(property, { numRuns: 8, endOnFailure: true });
  expect(met).toEqual(new Set(FAULTS));
});
