/** Derives the JSON Schema for editors, and the tables of the manual, from the schema of the configuration. */
import { parse } from 'yaml';
import { z } from 'zod';
import { configSchema } from './schema.js';
import type { Help } from './values.js';

/** The part of a JSON Schema that describes settings. */
interface Described {
  readonly help?: Help;
  readonly default?: unknown;
  readonly properties?: Readonly<Record<string, Described>>;
  readonly additionalProperties?: Described | boolean;
  readonly anyOf?: readonly Described[];
  readonly allOf?: readonly Described[];
}

/** The JSON Schema, in which each setting has its `help`. */
function described(): Described {
  const schema = configSchema({ folder: '.', clusters: [], warn: () => undefined });
  return z.toJSONSchema(schema, { io: 'input', target: 'draft-7' }) as Described;
}

interface Setting extends Help {
  readonly name: string;
  /** The default as YAML. Undefined if there is none, or if the setting is a group. */
  readonly usual: string | undefined;
  readonly schema: Described;
}

/** The settings of a group. For a group of named entries, such as `clusters`, those of each entry. */
function settingsOf(schema: Described): readonly Setting[] {
  const { properties = {}, additionalProperties: entry, anyOf = [], allOf = [] } = schema;
  const own = Object.entries(properties).flatMap(([name, one]) => {
    const usual = typeof one.default === 'object' || one.default === undefined ? undefined : String(one.default);
    return one.help === undefined ? [] : [{ ...one.help, name, usual, schema: one }];
  });
  return [...own, ...[...anyOf, ...allOf, ...(typeof entry === 'object' ? [entry] : [])].flatMap(settingsOf)];
}

export function jsonSchema(): object {
  const text = JSON.stringify(
    { title: 'The configuration of isthmus', ...described(), required: ['clusters'] },
    (key, value: unknown) => {
      if (key === 'default' && value === null) return undefined;
      if (typeof value !== 'object' || value === null || !('help' in value)) return value;
      const { help, ...rest } = value as { readonly help: Help };
      return {
        description: `${help.about}.${help.absent === undefined ? '' : ` Default: ${help.absent}.`}`,
        ...(help.example !== undefined && { examples: [parse(help.example)] }),
        ...rest,
      };
    },
  );
  return JSON.parse(text) as object;
}

type Row = readonly [setting: string, meaning: string, absent: string];

/** The rows of each table in the manual: `program`, and each one that a setting names in its help. */
export function referenceTables(): ReadonlyMap<string, readonly Row[]> {
  const tables = new Map<string, readonly Row[]>();
  const rowsOf = (schema: Described, prefix: string): readonly Row[] =>
    settingsOf(schema).flatMap(({ name, about, absent, usual, table, isSpread, schema: inner }) => {
      const row: Row = [`\`${prefix}${name}\``, about, absent ?? (usual === undefined ? 'required' : `\`${usual}\``)];
      if (table !== undefined) tables.set(table, rowsOf(inner, ''));
      const below = rowsOf(inner, `${name}.`);
      return isSpread ? [row, ...below] : [row];
    });
  tables.set('program', rowsOf(described(), ''));
  return tables;
}
