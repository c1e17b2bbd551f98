/** Compiles each TypeScript block of the manual as a module of its own, and runs it in a process of its own. */

import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import ts from 'typescript';
import { build } from 'vite';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { ENTRY_ALIASES } from '../support/entry-aliases.js';
import { blocksOf, PAGES, root } from './manual.js';
import { programOf } from './typescript.js';

const TIMEOUT_MS = 240_000;

/** A URL, a value from the environment, or the default address of a database client can lead to a server that this test has not started. */
const OUTSIDE = /\b(?!topic:|persistent:)[a-z+]+:\/\/(?!127\.0\.0\.1:\$\{)|process\.(?:env|argv)|from 'pg'/;

// An excerpt is no module. Its file is compiled and run with the examples.
const snippets = PAGES.flatMap((page) => blocksOf(page, 'ts'))
  .filter(({ excerptOf }) => excerptOf === undefined)
  .map((block) => ({
    ...block,
    name: block.place.replace(/\W/g, '-'),
  }));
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
    const file = program.getSourceFile(sourceOf(snippet));
    const faults = [...program.getSyntacticDiagnostics(file), ...program.getSemanticDiagnostics(file)];
    expect(faults.map(({ messageText }) => ts.flattenDiagnosticMessageText(messageText, '\n'))).toEqual([]);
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
