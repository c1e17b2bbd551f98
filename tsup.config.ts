import { cpSync, readFileSync } from 'node:fs';
import { defineConfig } from 'tsup';
import { buildCommonJs } from './scripts/package/build-commonjs.js';
import { sourceOf } from './scripts/package/sources.js';

const { bin, exports } = JSON.parse(readFileSync('package.json', 'utf8')) as {
  bin: Record<string, string>;
  exports: Record<string, { default?: string }>;
};
const files = [...Object.values(exports).map((entry) => entry.default ?? ''), ...Object.values(bin)];
const names = files.flatMap((file) => /^(?:\.\/)?dist\/(.*)\.js$/.exec(file)?.[1] ?? []);
const isLibrary = (path: string) => !/\bcli[\\/]/.test(path);

/**
 * Builds the JavaScript of the program and of each entry point in package.json. The declarations come from tsc
 * (tsconfig.build.json).
 */
export default defineConfig({
  entry: {
    ...Object.fromEntries(names.map((name) => [name, `src/${sourceOf('.', name)}.ts`])),
    'division-worker': 'src/supervisor/runtime/division/worker.ts',
  },
  format: ['esm'],
  platform: 'node',
  target: 'node26',
  // `node:sqlite` exists only with its prefix.
  removeNodeProtocol: false,
  // Entry points share their code in chunks, so that `instanceof IsthmusError` holds across them.
  splitting: true,
  clean: true,
  plugins: [
    {
      name: 'commonjs',
      buildEnd: ({ writtenFiles }) =>
        buildCommonJs(writtenFiles.map(({ name }) => name).filter(isLibrary), names.filter(isLibrary)),
    },
  ],
  onSuccess: async () => cpSync('src/pulsar/cli/status/page', 'dist/cli/page', { recursive: true }),
});
