import { defineConfig } from 'tsup';

/** Bundles the servers of the race, because users run bundled code too. */
export default defineConfig({
  entry: ['bench/race/servers/file-server.ts', 'bench/race/servers/tutorial-server.ts'],
  outDir: 'dist/bench/race',
  format: ['esm'],
  platform: 'node',
  target: 'node26',
  splitting: false,
  silent: true,
});
