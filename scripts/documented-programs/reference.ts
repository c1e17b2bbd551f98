/** Most options and settings are only in the tables of the reference. Today's program must still know each of them. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { deployedMetrics } from './deployment.js';
import { pagesOf } from './documents.js';
import { runProgram } from './program.js';
import { textOf } from './project.js';
import type { Outcome, Trial } from './trial.js';

interface Help {
  readonly commands: readonly { readonly name: string; readonly options: object }[];
}

/** The part of a JSON Schema that leads to settings. */
interface Schema {
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly additionalProperties?: Schema | boolean;
  readonly anyOf?: readonly Schema[];
  readonly allOf?: readonly Schema[];
}

export async function checkOptions(trial: Trial): Promise<Outcome> {
  const rows = rowsOf(trial, 'command');
  if (rows.length === 0) return { count: 0, faults: [] };
  const { commands }: Help = JSON.parse(await answerOf(trial, 'help', '--json'));
  const faults = rows.flatMap(({ page, cells: [form = '', , options = ''] }) => {
    const name = /isthmus ([\w-]+)/.exec(form)?.[1];
    const command = commands.find((one) => one.name === name);
    if (command === undefined) return `${page}: there is no command ${name}`;
    return (options.match(/(?<=`--)[\w-]+/g) ?? [])
      .filter((option) => !Object.hasOwn(command.options, option))
      .map((option) => `${page}: isthmus ${name} has no option --${option}`);
  });
  return { count: rows.length, faults };
}

export async function checkSettings(trial: Trial): Promise<Outcome> {
  const rows = rowsOf(trial, 'setting');
  if (rows.length === 0) return { count: 0, faults: [] };
  const paths = pathsOf(JSON.parse(await answerOf(trial, 'init', '--schema')), 'program');
  const faults = rows
    .map(({ page, table, cells: [name = ''] }) => ({ page, path: `${table}.${name.replaceAll('`', '')}` }))
    .filter(({ path }) => !paths.some((known) => `.${known}`.endsWith(`.${path}`)))
    .map(({ page, path }) => `${page}: there is no setting ${path}`);
  return { count: rows.length, faults };
}

/** Tests keep today's pages of metrics equal to what the program serves, and to what `observeCluster` reports. */
export function checkMetrics({ chosen, installed }: Trial): Outcome {
  const pageOf = (path: string) => readFileSync(join(installed, path), 'utf8');
  const ofProgram = pageOf('docs/reference/metrics.md');
  const ofCluster = prometheusNamesIn(pageOf('docs/library/replicate-cluster.md'));
  const exists = (place: string, name: string) =>
    place === 'deploy/cluster-alerts.yaml' ? ofCluster.includes(name) : ofProgram.includes(`\n| \`${name}\` |`);
  const queried = deployedMetrics(chosen);
  const faults = queried
    .filter(({ place, name }) => !exists(place, name))
    .map(({ place, name }) => `${place}: there is no metric ${name}`);
  return { count: queried.length, faults };
}

/** The page lists the names of OpenTelemetry. In Prometheus, they have underscores, and a counter ends in `_total`. */
function prometheusNamesIn(page: string): string[] {
  return Array.from(
    page.matchAll(/^\| `(isthmus\.\S+)` \| (\w+)/gm),
    ([, name = '', kind]) => name.replaceAll('.', '_') + (kind === 'counter' ? '_total' : ''),
  );
}

/** The rows of the generated tables whose first column has this head. */
function rowsOf({ chosen }: Trial, head: string) {
  const tables = new RegExp(`<!-- generated: (\\w+) -->\\s+\\| ${head} \\|.*\\n.*\\n((?:\\|.*\\n)+)`, 'g');
  return pagesOf(chosen).flatMap(([page, text]) =>
    [...text.matchAll(tables)].flatMap(([, table = '', rows = '']) =>
      rows
        .trim()
        .split('\n')
        .map((row) => ({ page, table, cells: row.slice('| '.length).split(' | ') })),
    ),
  );
}

async function answerOf(trial: Trial, ...args: readonly string[]): Promise<string> {
  const ending = await runProgram(trial, args);
  if (ending.code !== 0) throw new Error(`isthmus ${args.join(' ')} ${textOf(ending)}`);
  return ending.stdout;
}

/** The path of each setting, without the keys that a user chooses: `program.clusters.token.oauth2.scope`. */
function pathsOf(schema: Schema, above: string): string[] {
  const { properties = {}, additionalProperties: entry, anyOf = [], allOf = [] } = schema;
  const forms = [...anyOf, ...allOf, ...(typeof entry === 'object' ? [entry] : [])];
  return [
    ...Object.entries(properties).flatMap(([name, one]) => [`${above}.${name}`, ...pathsOf(one, `${above}.${name}`)]),
    ...forms.flatMap((form) => pathsOf(form, above)),
  ];
}
