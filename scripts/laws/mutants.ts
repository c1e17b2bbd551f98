/** Builds one bundle that has all of Stryker's mutants of some files, each behind a switch. */
import { createHash } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join, sep } from 'node:path';
import { fileURLToPath } from 'node:url';
import { Instrumenter } from '@stryker-mutator/instrumenter';
import { build, type Plugin } from 'esbuild';
import type { Build } from './modules.js';

/** The folders of the code, each with the prefix that its files have in the patterns. */
const FOLDERS = [
  ['', fileURLToPath(new URL('../../src/modules', import.meta.url))],
  ['forwarding/', fileURLToPath(new URL('../../src/forwarding/core', import.meta.url))],
] as const;
const ENTRY = fileURLToPath(new URL('tested.ts', import.meta.url));

export interface Mutant {
  readonly id: number;
  readonly place: string;
  readonly change: string;
  /** A hash of the file's name and the change. So an edit elsewhere keeps the order of the mutants. */
  readonly rank: string;
}

/** A fresh copy of the code, with one mutant or none. */
export interface Copy {
  readonly build: Build;
  /** Counts from 0 again. After so many branches, each further one throws, which ends an endless loop. */
  allow(steps: number): void;
  readonly count: { steps: number; reached: Uint8Array };
}

export interface Mutants {
  readonly all: readonly Mutant[];
  load(mutant?: Mutant): Copy;
}

export async function mutantsOf(pattern: RegExp): Promise<Mutants> {
  const sources = FOLDERS.flatMap(([prefix, folder]) =>
    readdirSync(folder, { recursive: true, encoding: 'utf8' }).map((path) => ({
      file: prefix + path.replaceAll(sep, '/'),
      name: join(folder, path),
    })),
  )
    .filter(({ file }) => file.endsWith('.ts') && pattern.test(file))
    .sort((a, b) => (a.file < b.file ? -1 : 1))
    .map((source) => ({ ...source, content: readFileSync(source.name, 'utf8'), mutate: true }));
  const silent = new Proxy({}, { get: () => () => false }) as ConstructorParameters<typeof Instrumenter>[0];
  const options = { plugins: null, excludedMutations: [], ignorers: [], legacyDecorators: false };
  const { files, mutants } = await new Instrumenter(silent).instrument(sources, options);
  const bundle = new Function('module', 'require', 'ACTIVE', 'REACH', await bundleOf(files));

  const all = mutants.map(({ id, fileName, location: { start, end }, replacement }): Mutant => {
    const { file, content = '' } = sources.find(({ name }) => name === fileName) ?? {};
    const lines = content.split('\n');
    const text = lines.slice(start.line, end.line + 1).join('\n');
    const original = text.slice(start.column, text.length - (lines[end.line]?.length ?? 0) + end.column);
    const change = `${original}  ->  ${replacement}`.replace(/\s*\n\s*/g, ' ');
    const rank = createHash('sha256').update(`${file} ${lines[start.line]} ${start.column} ${change}`).digest('hex');
    return { id: Number(id), place: `${file}:${start.line + 1}`, change, rank };
  });

  function load(mutant?: Mutant): Copy {
    const count = { steps: 0, reached: new Uint8Array(all.length) };
    let limit = 100_000;
    const reach = (...ids: readonly number[]) => {
      if (++count.steps > limit) throw new Error('an endless loop');
      if (mutant === undefined) for (const id of ids) count.reached[id] = 1;
    };
    const module = { exports: {} as Build };
    bundle(module, createRequire(import.meta.url), mutant?.id ?? -1, reach);
    const allow = (steps: number) => {
      count.steps = 0;
      limit = steps;
    };
    return { build: module.exports, allow, count };
  }
  return { all: all.toSorted((a, b) => (a.rank < b.rank ? -1 : 1)), load };
}

async function bundleOf(files: readonly { readonly name: string; readonly content: string }[]): Promise<string> {
  // Stryker's own switches look the mutant up in a global object, which is many times slower.
  const withSwitches = (code: string) =>
    code
      .replace(/stryMutAct_\w+\("(\d+)"\)/g, '(ACTIVE === $1)')
      .replace(/stryCov_\w+\((".*?")\)/g, (_, ids: string) => `REACH(${ids.replaceAll('"', '')})`);
  const instrumented: Plugin = {
    name: 'mutants',
    setup: (plugin) =>
      plugin.onLoad({ filter: /\.ts$/ }, ({ path }) => {
        const file = files.find(({ name }) => name === path);
        return file && { contents: withSwitches(file.content), loader: 'ts' };
      }),
  };
  const options = { bundle: true, write: false, format: 'cjs', platform: 'node', logLevel: 'error' } as const;
  const { outputFiles } = await build({ ...options, entryPoints: [ENTRY], plugins: [instrumented] });
  return outputFiles[0]?.text ?? '';
}
