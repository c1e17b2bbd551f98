import { defineConfig } from 'tsup';

/** Bundles each process that calls isthmus, because users run bundled code too. */
export default defineConfig({
  entry: {
    race: 'bench/postgres-race/main.ts',
    stores: 'bench/postgres-race/stores/main.ts',
    tokens: 'bench/postgres-race/tokens/main.ts',
    node: 'bench/postgres-race/node.ts',
  },
  outDir: 'dist/bench/postgres-race',
  format: ['esm'],
  platform: 'node',
  target: 'node26',
  // `node:sqlite` has no name without the prefix.
  removeNodeProtocol: false,
  splitting: false,
  silent: true,
});
