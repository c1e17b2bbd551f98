import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build } from 'vite';
import { onTestFinished } from 'vitest';
import { ENTRY_ALIASES } from './entry-aliases.js';

/**
 * Bundles a script that a test starts several times, because a bundle starts many times faster than the sources do. Returns its
 * path, which exists until the test ends.
 */
export async function bundle(script: URL): Promise<string> {
  const pathOf = (path: string) => fileURLToPath(new URL(path, import.meta.url));
  const folder = mkdtempSync(join(tmpdir(), 'isthmus-process-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  symlinkSync(pathOf('../../node_modules'), join(folder, 'node_modules'), 'junction');
  writeFileSync(join(folder, 'package.json'), '{ "type": "module" }');
  await build({
    root: folder,
    configFile: false,
    logLevel: 'error',
    resolve: { alias: ENTRY_ALIASES },
    build: {
      ssr: true,
      target: 'es2022',
      rolldownOptions: { input: { process: fileURLToPath(script) }, external: ['better-sqlite3'] },
    },
  });
  return join(folder, 'dist', 'process.js');
}
