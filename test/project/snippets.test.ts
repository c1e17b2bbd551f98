/** Compiles each TypeScript block of the manual as a module of its own, and runs it in a process of its own. */

import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type ts from 'typescript';
import { build } from 'vite';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { typeFaultsOf } from '../../scripts/manual/compile.js';
import { OUTSIDE, snippetsIn } from '../../scripts/manual/snippets.js';
import { ENTRY_ALIASES } from '../support/entry-aliases.js';
import { PAGES, read, root } from './manual.js';
import { programOf } from './typescript.js';

const TIMEOUT_MS = 240_000;

const snippets = PAGES.flatMap((page) => snippetsIn(page, read(page)));
const runnable = snippets.filter(({ isCompileOnly }) => !isCompileOnly);

let folder: string;
const sourceOf = ({ name }: { readonly name: string }) => join(folder, `${name}.ts`);

beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), 'isthmus-snippets-'));
  symlinkSync(join(root, 'node_modules'), join(folder, 'node_modules'), 'junction');
  writeFileSync(join(folder, 'package.json'), '{ "type": "module" }');
  for (const snippet of snippets) writeFileSync(sourceOf(snippet), snippet.text);
});

afterAll(() => rmSync(folder, { recursive: true }));

describe('types', { timeout: TIMEOUT_MS }, () => {
  let program: ts.Program;
  beforeAll(() => {
    program = programOf(snippets.map(sourceOf));
  }, TIMEOUT_MS);

  it.each(snippets.map((snippet) => [snippet.place, snippet] as const))('the snippet at %s compiles', (_, snippet) => {
    expect(typeFaultsOf(program, sourceOf(snippet))).toEqual([]);
  });
});

describe('runs', { timeout: TIMEOUT_MS }, () => {
  // One bundle for all snippets is much cheaper than translating the sources in each process.
  beforeAll(async () => {
    await build({
      root: folder,
      configFile: false,
      logLevel: 'error',
      resolve: { alias: ENTRY_ALIASES },
      build: { ssr: true, target: 'es2022', rolldownOptions: { input: runnable.map(sourceOf) } },
    });
  }, TIMEOUT_MS);

  it.each(runnable.map((snippet) => [snippet.place, snippet] as const))(
    'the snippet at %s ends without an error, and prints what its page shows',
    async (_, { name, text, output }) => {
      expect(text, 'a snippet that needs a server must be marked as "compile only"').not.toMatch(OUTSIDE);
      const { stdout, stderr } = await promisify(execFile)(process.execPath, [join(folder, 'dist', `${name}.js`)], {
        cwd: mkdtempSync(join(folder, 'run-')),
        timeout: TIMEOUT_MS / 2,
      });
      expect(stderr).toBe('');
      if (output !== undefined) expect(stdout).toBe(output);
    },
  );
});
