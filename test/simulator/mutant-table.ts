/** Reads and writes the table of mutants (deliberately injected bugs) in docs/mutants.md, one row per mutant. */
import { readFileSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { MUTANTS, type Mutant } from './mutants.js';

const page = fileURLToPath(new URL('../../docs/mutants.md', import.meta.url));
const BEGIN = '<!-- mutants: npm run mutants -- --write -->\n\n';
const END = '\n\n<!-- end of mutants -->';
const HEAD: Row = ['error', 'file', 'caught by', 'at seed'];

/** One row: the deliberate error, the file that contains it, the invariant that caught it, and the seed of that simulation. */
export type Row = readonly [string, string, string, string];

export function rowOf({ what, file, seeds }: Mutant, invariant: string, seed: number): Row {
  return [what, file, invariant, `${seed} of ${seeds}`];
}

export function readRows(): ReadonlyMap<string, Row> {
  const lines = splitPage().table.split('\n').slice(2);
  const rows = lines.map(
    (line) =>
      line
        .split('|')
        .slice(1, -1)
        .map((cell) => cell.trim()) as unknown as Row,
  );
  return new Map(rows.map((row) => [row[0], row]));
}

/** Replaces the given rows of the table, and removes the rows of mutants that no longer exist. */
export function writeRows(caught: readonly Row[]): void {
  const rows = new Map([...readRows(), ...caught.map((row) => [row[0], row] as const)]);
  const { before, after } = splitPage();
  const table = [HEAD, ...MUTANTS.map(({ what }) => rows.get(what)).filter((row) => row !== undefined)];
  // The Markdown formatter requires aligned columns.
  const widths = HEAD.map((_, column) => Math.max(...table.map((row) => (row[column] ?? '').length)));
  const lines = table.map((row) => `| ${row.map((cell, column) => cell.padEnd(widths[column] ?? 0)).join(' | ')} |`);
  lines.splice(1, 0, `| ${widths.map((width) => '-'.repeat(width)).join(' | ')} |`);
  writeFileSync(page, `${before}${BEGIN}${lines.join('\n')}${END}${after}`);
}

function splitPage(): { readonly before: string; readonly table: string; readonly after: string } {
  const text = readFileSync(page, 'utf8');
  const begin = text.indexOf(BEGIN);
  const end = text.indexOf(END);
  if (begin < 0 || end < 0) throw new Error('docs/mutants.md does not have the marks of its table of mutants');
  const table = text.slice(begin + BEGIN.length, end);
  return { before: text.slice(0, begin), table, after: text.slice(end + END.length) };
}
