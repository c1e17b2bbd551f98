/** The code of `isthmus/forwarding` in a release. */

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buildSync } from 'esbuild';
import type * as Forwarding from 'isthmus/forwarding';
import { sourceOf } from '../../scripts/package/sources.js';
import { checkOut, type Release } from '../../scripts/releases.js';

export async function forwardingOf(release: Release): Promise<typeof Forwarding> {
  const folder = mkdtempSync(join(tmpdir(), 'isthmus-forwarding-'));
  try {
    await checkOut(release, folder, 'src');
    const entry = join(folder, `src/${sourceOf(folder, 'modules/forwarding/index')}.ts`);
    const outfile = join(folder, 'forwarding.mjs');
    buildSync({ entryPoints: [entry], outfile, bundle: true, format: 'esm' });
    return await import(outfile);
  } finally {
    rmSync(folder, { recursive: true });
  }
}
