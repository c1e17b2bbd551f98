/** A direction is switched off, and the destination has deleted its copies. Only the stored record distinguishes that from a one-way setup. */
import { expect, it, vi } from 'vitest';
import type { Program } from '../../../../src/pulsar/cli/commands/run/program.js';
import { onStage, pass, type Stage, TOPIC } from '../stage.js';

vi.setConfig({ testTimeout: 60_000 });

const FILE = { classicTopics: { [TOPIC]: { subscriptions: ['billing'], active: 'a' } } };

const missingOf = (program: Program) =>
  (program.status().problems ?? []).flatMap(({ code, place }) =>
    code === 'replicatorMissing' ? `${place.from} ${place.to}` : [],
  );

/** Returns a process that has started after `a` has lost its replicator. */
async function restartedWithoutReplicator(stage: Stage): Promise<Program> {
  const billing = stage.topic('a').subscribe('billing', 'earliest');
  const first = stage.program('first', FILE);
  await stage.write('a', 5);
  if (typeof billing === 'object') billing.clear();
  await pass(40_000);
  await first.stop();
  stage.roll('b');
  stage.replicate('a');
  await stage.write('a', 5);
  expect(stage.topic('b').ledgers.entries).toEqual([]);
  const second = stage.program('second', FILE);
  await pass(90_000);
  return second;
}

it('a replicator that has vanished is a problem after a restart, until `end` says that this is intended', () =>
  onStage({ senders: ['a', 'b'], retaining: [] }, async (stage) => {
    const second = await restartedWithoutReplicator(stage);
    expect(missingOf(second)).toEqual(['a b']);

    expect((await stage.call(`end ${TOPIC} --dry-run`, FILE)).said.join()).toContain('would forget that a has had');
    await pass(30_000);
    expect(missingOf(second)).toEqual(['a b']);

    expect(await stage.call(`end ${TOPIC}`, FILE)).toMatchObject({ code: 0 });
    await pass(60_000);
    expect(missingOf(second)).toEqual([]);
    expect(stage.topic('b').subscriptions.has('billing')).toBe(true);
    await second.stop();
    const third = stage.program('third', FILE);
    await pass(90_000);
    expect(missingOf(third)).toEqual([]);
  }));
