/**
 * Translates the built library to CommonJS, for loaders that cannot `require` an ES module, such as that of Jest. It goes file by
 * file, so that the entry points still share their chunks. Node and bundlers take the ES modules also for `require`, by the
 * conditions `module-sync` and `module` in package.json, so a program has only one copy of each class and cache.
 */
import { writeFileSync } from 'node:fs';
import { build } from 'esbuild';

/** `files` are all built files. `entryPoints` are the paths of some within `dist`, without the extension. */
export async function buildCommonJs(files: string[], entryPoints: readonly string[]): Promise<void> {
  await build({
    entryPoints: files,
    outbase: 'dist',
    outdir: 'dist/commonjs',
    format: 'cjs',
    platform: 'node',
    target: 'node26',
    supported: { 'dynamic-import': false },
    define: { 'import.meta.url': '__filename' },
  });
  writeFileSync('dist/commonjs/package.json', '{ "type": "commonjs", "sideEffects": false }\n');
  // Both builds share their declarations, because TypeScript would take two copies of a class for different types.
  for (const name of entryPoints) {
    const declarations = `export * from '${'../'.repeat(name.split('/').length)}${name}.js';`;
    writeFileSync(
      `dist/commonjs/${name}.d.ts`,
      `// @ts-ignore With node16, CommonJS must not name an ES module.\n${declarations}\n`,
    );
  }
}
