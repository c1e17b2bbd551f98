/** The reference and editors show the `@example` of a comment. Each is compiled here, with imports of the names that it uses. */
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import ts from 'typescript';
import { expect, it, onTestFinished } from 'vitest';
import { loadExports } from '../../scripts/reference/exports.js';
import { read, root } from './manual.js';
import { programOf } from './typescript.js';

const { names } = loadExports((module) => join(root, 'src', `${module}.ts`));
const VALUES = 'test/project/example-values';
const valueNames: readonly string[] =
  read(`${VALUES}.ts`).match(/(?<=declare \w+ |\w as )\w+|(?<=export \{ )\w+(?= \})/g) ?? [];

function importOf(word: string): string {
  if (valueNames.includes(word)) return `import { ${word} } from ${JSON.stringify(join(root, `${VALUES}.js`))};`;
  const found = names.find(({ name }) => name === word);
  if (found === undefined) return '';
  return `import ${found.symbol.flags & ts.SymbolFlags.Value ? '' : 'type '}{ ${word} } from '${found.entryPoint}';`;
}

function moduleOf(code: string): string {
  const imports = [...new Set(code.match(/\w+/g))].map(importOf);
  return `${imports.join('')}\nexport async function example() {\n${code}\nreturn undefined;\n}`;
}

it('each example in a comment compiles', { timeout: 480_000 }, () => {
  const folder = mkdtempSync(join(tmpdir(), 'isthmus-examples-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const examples = readdirSync(join(root, 'src'), { recursive: true, encoding: 'utf8' })
    .filter((file) => file.endsWith('.ts'))
    .flatMap((file) =>
      Array.from(read(`src/${file}`).matchAll(/@example\b.*?```ts\n(.*?)```/gs), ([, code = '']) => ({ file, code })),
    )
    .concat({ file: 'a wrong example', code: 'hashKey(7);' })
    .map((example, i) => ({ ...example, path: join(folder, `${i}.mts`) }));
  for (const { path, code } of examples) writeFileSync(path, moduleOf(code.replace(/^ *\*/gm, '')));

  const program = programOf(examples.map(({ path }) => path));
  const faults = examples.flatMap(({ file, path }) => {
    const source = program.getSourceFile(path);
    return [...program.getSyntacticDiagnostics(source), ...program.getSemanticDiagnostics(source)].map(
      ({ messageText }) => `${file}: ${ts.flattenDiagnosticMessageText(messageText, '\n')}`,
    );
  });
  expect(examples.length).toBeGreaterThan(50);
  expect(faults).toEqual([expect.stringMatching(/^a wrong example: Argument of type/)]);
});

it('each function of the five modules, and each that the front page of the reference names, has an example', () => {
  const linked = new Set(read('scripts/reference/front-page.md').match(/(?<=!)\w+/g));
  const lacking = names
    .filter(
      ({ name, entryPoint }) =>
        linked.has(name) || /join-lattice|fit-checks|re-batcher|dedup-keys|merge-rule|forwarding/.test(entryPoint),
    )
    .filter(
      ({ symbol }) =>
        symbol.flags & ts.SymbolFlags.Function && !symbol.getJsDocTags().some(({ name }) => name === 'example'),
    );
  expect(linked).toContain('openBroker');
  expect(lacking.map(({ name }) => name)).toEqual([]);
});
