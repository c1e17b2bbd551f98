/**
 * Asks the TypeScript language service what an editor offers inside `import { } from 'isthmus'`, in a project that has installed
 * the packed package: `node scripts/checks/check-editor.mjs PROJECT`. Prints the numbers. Fails unless, in each entry point, the
 * deprecated names come after all others.
 */
import { readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import ts from 'typescript';

const project = resolve(process.argv[2]);
const { exports } = JSON.parse(readFileSync(join(project, 'node_modules/isthmus/package.json'), 'utf8'));
const entryPoints = Object.keys(exports).flatMap((path) => (exports[path].types ? `isthmus${path.slice(1)}` : []));
const file = join(project, 'editor.mts').replaceAll('\\', '/');
const text = entryPoints.map((name) => `import { } from '${name}';\n`).join('');

const service = ts.createLanguageService({
  ...ts.sys,
  useCaseSensitiveFileNames: () => ts.sys.useCaseSensitiveFileNames,
  getCurrentDirectory: () => project,
  getCompilationSettings: () => ({ module: ts.ModuleKind.NodeNext, types: [], noLib: true }),
  getDefaultLibFileName: ts.getDefaultLibFilePath,
  getScriptFileNames: () => [file],
  getScriptVersion: () => '1',
  getScriptSnapshot: (name) => ts.ScriptSnapshot.fromString(name === file ? text : (ts.sys.readFile(name) ?? '')),
});

for (const name of entryPoints) {
  const { entries } = service.getCompletionsAtPosition(file, text.indexOf(`} from '${name}'`), {});
  const offered = entries.filter(({ kind }) => kind !== 'keyword');
  const deprecated = offered.filter(({ kindModifiers }) => kindModifiers?.includes('deprecated'));
  const lastRank =
    offered
      .filter((one) => !deprecated.includes(one))
      .map(({ sortText }) => sortText)
      .sort()
      .at(-1) ?? '';
  const among = deprecated.filter(({ sortText }) => sortText <= lastRank);
  const after = deprecated.length - among.length;
  if (deprecated.length > 0)
    console.log(`${name}: an editor offers ${offered.length - after} names, then ${after} deprecated ones`);
  if (among.length === 0) continue;
  console.error(`${name}: ${among.length} deprecated names, such as ${among[0].name}, are listed among the others`);
  process.exitCode = 1;
}
