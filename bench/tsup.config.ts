import { defineConfig } from 'tsup';

/** Bundles the benchmarks, because users run bundled code too. */
export default defineConfig({
  entry: { main: 'bench/main.ts', 'division-worker': 'src/supervisor/runtime/division/worker.ts' },
  outDir: 'dist/bench',
  format: ['esm'],
  platform: 'node',
  target: 'node26',
  external: ['@redis/client', 'better-sqlite3', 'esbuild'],
  silent: true,
});
