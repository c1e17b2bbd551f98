/** Upgrades two clusters on a storage from 0.4.0 and rolls them back. Each process ends with `kill -9`. */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { pathToFileURL } from 'node:url';
import { expect, onTestFinished } from 'vitest';
import { installRelease } from '../../../scripts/releases.js';
import { byKey, upTo } from '../../support/storage.js';
import type { Job, Outcome } from './process.js';

export async function upgradeAndRollBack(place: string): Promise<void> {
  const old = `${pathToFileURL(await installRelease('10d153bc'))}/node_modules/isthmus/dist/*/index.js`;
  const today = new URL('../../../src/*/index.ts', import.meta.url).href;
  const seen = new Set<number>();
  /** Checks that all messages have arrived in order, and returns the duplicates. */
  const run = async (east: string, west: string, ...steps: Job['steps']) => {
    const { sent, received } = await runAndKill({ place, east, west, steps });
    const duplicates = received.filter((number) => seen.size === seen.add(number).size);
    expect(byKey([...seen], 5)).toEqual(byKey(upTo(sent), 5));
    return duplicates;
  };
  expect(await run(old, old, 'catchUp', 'split', 'copy')).toEqual([]);
  expect(await run(today, today, 'merge', 'catchUp', 'split', 'copy'), 'after the upgrade').toEqual([]);
  expect(await run(old, old, 'catchUp', 'copy'), 'after the rollback').toEqual([]);
  expect(await run(old, today, 'merge')).toEqual([]);
  // A receiver of 0.4.0 ignores the floors. Its duplicates also show that the other merges had some to prevent.
  expect(await run(today, old, 'catchUp', 'split', 'copy')).not.toEqual([]);
  expect(await run(today, today, 'merge', 'catchUp', 'split', 'copy'), 'after the second upgrade').toEqual([]);
  expect(await run(old, today, 'merge', 'catchUp'), 'with a sender of 0.4.0').not.toEqual([]);
}

async function runAndKill(job: Job): Promise<Outcome> {
  const child = fork(new URL('process.ts', import.meta.url), [JSON.stringify(job)], { execArgv: ['--import', 'tsx'] });
  onTestFinished(() => void child.kill('SIGKILL'));
  const exit = once(child, 'exit');
  const [outcome] = await Promise.race([once(child, 'message'), exit]);
  child.kill('SIGKILL');
  expect(await exit, 'a process has ended by itself').toEqual([null, 'SIGKILL']);
  return outcome;
}
