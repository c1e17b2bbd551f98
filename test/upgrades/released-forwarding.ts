/** The code of `isthmus/forwarding` in a release. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buildSync } from 'esbuild';
import type * as Forwarding from 'isthmus/forwarding';
import { checkOut, type Release } from '../../scripts/releases.js';

export async function forwardingOf(release: Release): Promise<typeof Forwarding> {
  const folder = mkdtempSync(join(tmpdir(), 'isthmus-forwarding-'));
  try {
    await checkOut(release, folder, 'src/modules');
    const outfile = join(folder, 'forwarding.mjs');
    buildSync({ entryPoints: [join(folder, 'src/modules/forwarding/index.ts')], outfile, bundle: true, format: 'esm' });
    return await import(outfile);
  } finally {
    rmSync(folder, { recursive: true });
  }
}
