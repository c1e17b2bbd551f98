/** Bundles a program of a broker, so that its processes start quickly, and can have a planted fault. */
import { mkdtempSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { build, type Plugin } from 'esbuild';
import { onTestFinished } from 'vitest';
import { root } from '../../manual.js';

/** A file beside the program, a text in that file, and the text that replaces it. */
export type Edit = readonly [file: string, before: string, after: string];

/** `file` is a path in the repository. Returns the path of the bundle, whose folder is removed after the test. */
export async function bundle(file: string, edit?: Edit): Promise<string> {
  const folder = mkdtempSync(join(tmpdir(), 'isthmus-tutorial-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  symlinkSync(join(root, 'node_modules'), join(folder, 'node_modules'), 'junction');
  const outfile = join(folder, 'program.mjs');
  const plugins = edit === undefined ? [] : [editing(join(root, dirname(file)), edit)];
  const entryPoints = [join(root, file)];
  await build({ entryPoints, outfile, bundle: true, packages: 'external', platform: 'node', format: 'esm', plugins });
  return outfile;
}

function editing(folder: string, [file, before, after]: Edit): Plugin {
  const path = join(folder, file);
  const text = readFileSync(path, 'utf8');
  if (!text.includes(before)) throw new Error(`${file} lacks the text ${before}`);
  const edited = { contents: text.replace(before, after), loader: 'ts' } as const;
  return {
    name: 'edit',
    setup: (on) => on.onLoad({ filter: /\.ts$/ }, (load) => (load.path === path ? edited : undefined)),
  };
}
