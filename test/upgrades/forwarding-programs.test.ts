/** Runs the programs that the manual of a release shows on today's forwarding. `npm run check -- old-programs` compiles all its examples. */
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { build } from 'esbuild';
import { expect, it } from 'vitest';
import { checkOut } from '../../scripts/releases.js';

it.concurrent.for([
  ['examples/guide/forward-log.ts', 'e47c31fa', 'ended anna ben carla dan eve'],
  ['examples/guide/forward-topic.ts', 'c2004bd6', 'anna ben carla dan eve'],
] as const)(
  '%s of release %s heals its restore, and stores each record once',
  async ([file, release, lastLine], { onTestFinished }) => {
    const folder = mkdtempSync(join(tmpdir(), 'isthmus-old-program-'));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    await checkOut(release, folder, file);
    const outfile = join(folder, 'program.mjs');
    const alias = { 'isthmus/forwarding': './src/modules/forwarding/index.ts' };
    await build({ entryPoints: [join(folder, file)], outfile, alias, bundle: true, format: 'esm', platform: 'node' });
    const { stdout } = await promisify(execFile)(process.execPath, [outfile], { timeout: 60_000 });
    expect(stdout.trimEnd().split('\n').at(-1)).toBe(lastLine);
  },
);
