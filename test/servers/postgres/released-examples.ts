/** The examples of 0.12.0, and the steps that the changelog gives for them. */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { expect } from 'vitest';

export function releasedFile(path: string): string {
  return execFileSync('git', ['show', `159466fc:${path}`], { encoding: 'utf8' });
}

/** Returns the first group of the pattern. */
export function upgradeStep(pattern: RegExp): string {
  return (
    pattern.exec(readFileSync('CHANGELOG.md', 'utf8'))?.[1] ?? expect.unreachable(`the changelog lacks ${pattern}`)
  );
}
