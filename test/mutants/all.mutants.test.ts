/** Tests of the mutants themselves. They run with all mutants, in `npm run test:long mutants`. */
import { readdirSync } from 'node:fs';
import { expect, it } from 'vitest';
import { ALL_MUTANTS } from './mutants.js';
import { buildSimulator } from './mutated.js';

it('every part of src/supervisor/runtime has a mutant', () => {
  const names = readdirSync(new URL('../../src/supervisor/runtime', import.meta.url));
  const hasMutant = (name: string) =>
    ALL_MUTANTS.some(({ file }) => file.startsWith(`supervisor/runtime/${name.replace('.ts', '')}`));
  expect(names.filter((name) => !hasMutant(name))).toEqual(['index.ts']);
});

it('if an invariant breaks, simulate() reports it with a shrunk schedule of events that reproduces the failure', async () => {
  const broken = await buildSimulator({
    file: 'supervisor/core/replication/planning/entry-planner.ts',
    from: 'this.lanes.enqueue(lane, laneSend);',
    to: 'this.lanes.enqueue(lane, laneSend); this.state.settle(record);',
  });
  const { failure } = await broken.simulate({ seeds: 50, steps: 10 });
  if (failure === undefined) throw new Error('the mutant is not caught');
  const { shortest, schedule, invariant } = failure;
  expect(invariant).toBe('cursor');
  expect(shortest.schedule.happenings.length).toBeLessThan(6);
  expect(shortest.schedule.happenings.length).toBeLessThanOrEqual(schedule.happenings.length);
  await expect(broken.runSimulation(shortest.schedule)).rejects.toThrow(shortest.message);
  await (await buildSimulator()).runSimulation(shortest.schedule);
  expect(broken.describeFailure(failure)).toMatch(
    /^seed \d+ breaks cursor: .*\nin a world of seed .*,\n\d+ of \d+ happenings/,
  );
});
