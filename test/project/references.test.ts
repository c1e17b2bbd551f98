/** Keeps the reference pages equal to the code. `UPDATE_DOCS=1 npx vitest run references` rewrites the generated tables. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import ts from 'typescript';
import { expect, it } from 'vitest';
import { referenceTables } from '../../src/cli/config/index.js';
import { everyMetric } from '../cli/status-view.js';
import { PAGES, read, root } from './manual.js';
import { programOf } from './typescript.js';

type Row = readonly string[];

/** `name` tells several tables of one page apart. */
function expectGeneratedTable(page: string, head: Row, rows: readonly Row[], name = ''): void {
  const comment = `<!-- generated${name && ` (${name})`}: UPDATE_DOCS=1 npx vitest run references -->`;
  const table = new RegExp(`(?<=${comment.replace(/[()]/g, '\\$&')}\n\n)(?:\\|.*\n)+`);
  if (process.env.UPDATE_DOCS) {
    const lines = [head, head.map(() => '---'), ...rows].map((row) => `| ${row.join(' | ')} |\n`);
    writeFileSync(
      join(root, page),
      read(page).replace(table, () => lines.join('')),
    );
  }
  const lines = table.exec(read(page))?.[0].trim().split('\n').slice(2);
  expect(
    lines?.map((line) =>
      line
        .split('|')
        .slice(1, -1)
        .map((cell) => cell.trim()),
    ),
  ).toEqual(rows);
}

const code = (name: string) => `\`${name}\``;

/** The words that a page writes as code. */
function namesIn(page: string): Set<string> {
  return new Set(
    read(page)
      .match(/`[^`\n]+`/g)
      ?.flatMap((span) => span.match(/[\w-]+/g) ?? []),
  );
}

const metricsText = everyMetric();
const metrics = Array.from(
  metricsText.matchAll(/^# HELP (\w+) (.+)\n# TYPE \w+ (\w+)\n((?:\w.*\n)+)/gm),
  ([, name = '', help = '', type = '', series = '']) => {
    const labels = new Set(Array.from(series.matchAll(/[{,](\w+)="/g), ([, label = '']) => label));
    // The page says once that each metric with a topic has its namespace too.
    labels.delete('namespace');
    return { name, help, type, labels: [...labels].sort() };
  },
);

it('docs/metrics.md has each metric of the program with its type, labels and description', () => {
  expect(metrics.length).toBe(metricsText.match(/^# TYPE/gm)?.length);
  const rows = metrics.map(({ name, type, labels, help }) => [code(name), type, labels.map(code).join(', '), help]);
  expectGeneratedTable('docs/metrics.md', ['metric', 'type', 'labels', 'meaning'], rows);
});

it('the pages about monitoring name only metrics that the program has', () => {
  const pages = PAGES.filter((page) => /monitoring|metrics|runbook|reasons|limits|moving-consumers/.test(page));
  const named = pages.flatMap((page) => read(page).match(/\b(?:isthmus|pulsar)_[a-z_]*[a-z]\b/g) ?? []);
  expect(named.filter((name) => !metrics.some((metric) => metric.name === name))).toEqual([]);
});

it('docs/errors.md has each error code with its comment', () => {
  const [union = ''] = /type IsthmusErrorCode =.*?';/s.exec(read('src/core/errors.ts')) ?? [];
  const rows = Array.from(union.matchAll(/\/\*\* (.+) \*\/\n +\| '(\w+)'/g), ([, text = '', name = '']) => [
    code(name),
    text,
  ]);
  expect(rows.length).toBe(union.match(/\| '/g)?.length);
  expectGeneratedTable('docs/errors.md', ['code', 'meaning'], rows);
});

it('docs/configuration.md has each setting of the schema, with its meaning and its default', () => {
  const tables = referenceTables();
  expect([...tables.keys()].sort()).toEqual(['clusters', 'moves', 'oauth2', 'program', 'topics']);
  for (const [name, rows] of tables) {
    expectGeneratedTable('docs/configuration.md', ['setting', 'meaning', 'default'], rows, name);
  }
});

it('docs/status-json.md names each field of the status document', { timeout: 240_000 }, () => {
  const path = join(root, 'src/cli/status/document.ts');
  const program = programOf([path]);
  const checker = program.getTypeChecker();
  const fields = new Set<string>();
  const collect = (type: ts.Type): void => {
    if (type.isUnion()) type.types.forEach(collect);
    else if (checker.isArrayType(type)) checker.getTypeArguments(type as ts.TypeReference).forEach(collect);
    else if (type.flags & (ts.TypeFlags.Object | ts.TypeFlags.Intersection)) {
      for (const field of type.getProperties()) {
        fields.add(field.name);
        collect(checker.getTypeOfSymbol(field));
      }
    }
  };
  const declarations = program.getSourceFile(path)?.statements.filter(ts.isInterfaceDeclaration) ?? [];
  for (const one of declarations) if (one.name.text === 'StatusDocument') collect(checker.getTypeAtLocation(one));
  const names = namesIn('docs/status-json.md');
  expect(fields.size).toBeGreaterThan(50);
  expect([...fields].filter((field) => !names.has(field))).toEqual([]);
});

it('docs/pulsar-adapter.md names each function and class of the adapter that is not deprecated', async () => {
  const deprecated = Array.from(
    read('src/adapters/pulsar/index.ts').matchAll(/@deprecated.*\n +(\w+)/g),
    ([, name]) => name,
  );
  const compat = Object.keys(await import('../../src/compat/pulsar.js'));
  const names = new Set([...namesIn('docs/pulsar-adapter.md'), ...deprecated, ...compat]);
  expect(Object.keys(await import('isthmus/adapters/pulsar')).filter((name) => !names.has(name))).toEqual([]);
});
