/** The code of `isthmus/forwarding` in the releases that forward logs. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buildSync } from 'esbuild';
import type * as Forwarding from 'isthmus/forwarding';
import { checkOut, RELEASES, type Release } from '../../scripts/releases.js';

/** The releases that have `forwardLog` and `admitSpan`. */
export const WITH_LOGS = RELEASES.slice(7);
/** The releases that also have `forwardTopic` and `admitSpans`. */
export const WITH_TOPICS = RELEASES.slice(8);

export async function forwardingOf(release: Release): Promise<typeof Forwarding> {
  const folder = mkdtempSync(join(tmpdir(), 'isthmus-forwarding-'));
  const [home, ...imported] =
    release === 'e47c31fa'
      ? (['src/forwarding', 'src/core'] as const)
      : (['src/modules/forwarding', 'src/modules'] as const);
  try {
    await checkOut(release, folder, home, ...imported);
    const outfile = join(folder, 'forwarding.mjs');
    buildSync({ entryPoints: [join(folder, home, 'index.ts')], outfile, bundle: true, format: 'esm' });
    return await import(outfile);
  } finally {
    rmSync(folder, { recursive: true });
  }
}
