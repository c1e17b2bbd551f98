/** Keeps `docs/commands.md` equal to the table of commands. `UPDATE_DOCS=1 npx vitest run command-reference` rewrites its tables. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { COMMANDS, EXIT_CODES, formOf, isCommand, OPTIONS, type Option } from '../../src/cli/command-table.js';
import { flagText } from '../../src/cli/help.js';
import { read, root } from './manual.js';

const PAGE = 'docs/commands.md';
const GENERATED = /(?<=<!-- generated: UPDATE_DOCS=1 npx vitest run command-reference -->\n\n)(?:\|.*\n)+/g;
const NAMES = Object.keys(COMMANDS).filter(isCommand);

const code = (text: string) => `\`${text}\``;
const prose = (text: string) => text.replace(/--[\w-]+|\b[A-Z_]{4,}\b(?<!JSON)|%2A/g, code);

function tableOf(head: readonly string[], rows: readonly (readonly string[])[]): string {
  return [head, head.map(() => '---'), ...rows].map((row) => `| ${row.join(' | ')} |\n`).join('');
}

const commandRows = NAMES.map((name) => {
  const { summary, details, options } = COMMANDS[name];
  const effect = details === undefined ? summary : `${summary}. ${details.replace(/\.$/, '')}`;
  return [code(formOf(name)), prose(effect), options.map((option) => code(`--${option}`)).join(', ')];
});

const optionRows = Object.entries<Option>(OPTIONS).map(([name, option]) => {
  const special = NAMES.flatMap((command) =>
    Object.entries(COMMANDS[command].meanings ?? {}).flatMap(([key, { help }]) =>
      key === name ? `For ${code(command)}: ${help}` : [],
    ),
  );
  return [code(flagText(name, option)), prose([option.help, ...special].join('. '))];
});

it('docs/commands.md has each command, option and exit code as the program describes it', () => {
  const tables = [
    tableOf(['command', 'effect', 'options'], commandRows),
    tableOf(['option', 'meaning'], optionRows),
    tableOf(['exit code', 'meaning'], Object.entries(EXIT_CODES)),
  ];
  if (process.env.UPDATE_DOCS) {
    const left = [...tables];
    writeFileSync(
      join(root, PAGE),
      read(PAGE).replace(GENERATED, () => left.shift() ?? ''),
    );
  }
  const unaligned = (table: string) => table.replace(/ {2,}/g, ' ').replace(/-{3,}/g, '---');
  expect(read(PAGE).match(GENERATED)?.map(unaligned)).toEqual(tables.map(unaligned));
});
