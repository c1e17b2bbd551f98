/** Upgrades two clusters on a storage from 0.4.0, and rolls them back to the last release. Each process ends with `kill -9`. */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { pathToFileURL } from 'node:url';
import { expect, onTestFinished } from 'vitest';
import { installRelease, LAST_RELEASE, type Release } from '../../../scripts/releases.js';
import { byKey, upTo } from '../../support/storage.js';
import type { Job, Outcome } from './process.js';

const modulesOf = async (release: Release) =>
  `${pathToFileURL(await installRelease(release))}/node_modules/isthmus/dist/*/index.js`;

export async function upgradeAndRollBack(place: string): Promise<void> {
  const [old, last] = [await modulesOf('10d153bc'), await modulesOf(LAST_RELEASE)];
  const today = 'isthmus/*';
  const seen = new Set<number>();
  /** Checks that all messages have arrived in order, and returns the duplicates. */
  const run = async (east: string, west: string, ...steps: Job['steps']) => {
    const { sent, received } = await runAndKill({ place, east, west, steps });
    const duplicates = received.filter((number) => seen.size === seen.add(number).size);
    expect(byKey([...seen], 5)).toEqual(byKey(upTo(sent), 5));
    return duplicates;
  };
  expect(await run(old, old, 'catchUp', 'split', 'copy')).toEqual([]);
  expect(await run(last, last, 'merge')).toEqual([]);
  // 0.4.0 ignores the floors. Its duplicates show that the later merges have some to prevent.
  expect(await run(old, old, 'catchUp', 'split', 'copy')).not.toEqual([]);
  for (const [when, east, west] of [
    ['after the upgrade', today, today],
    ['after the rollback', last, last],
    ['with a new receiver', last, today],
    ['with a new sender', today, last],
    ['after the second upgrade', today, today],
  ] as const)
    expect(await run(east, west, 'merge', 'catchUp', 'split', 'copy'), when).toEqual([]);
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
