/**
 * Parses a writer's schema. `avsc` refuses defaults, aliases and namespaces that a registry accepts. The bytes depend on none of
 * them, so `avsc` gets a plain copy of the schema.
 */
import avro, { type Schema, type Type } from 'avsc';
import { exactTypes } from './payload.js';

/** Avro's JSON: the name of a type, a union, or a definition. */
type Json = string | Json[] | Definition;

/** Each kind of type has only some of these fields. */
interface Definition {
  readonly type: Json;
  readonly name: string;
  readonly namespace?: string | null;
  readonly fields: readonly { readonly name: string; readonly type: Json }[];
  readonly items: Json;
  readonly values: Json;
  readonly symbols: readonly string[];
  readonly size: number;
}

/** Returns the type of the last text. Each text can use the types of the texts before it. */
export function parseSchemas(texts: readonly string[]): Type {
  const defined = new Set<string>();
  const registry: Record<string, Type> = {};
  const types = texts.map((text) => {
    const plain = plainOf(JSON.parse(text), '', defined) as Schema;
    return avro.Type.forSchema(plain, { registry, typeHook: exactTypes });
  });
  const last = types.at(-1);
  if (last === undefined) throw new Error('there is no schema');
  return last;
}

/** Keeps what decoding needs, and writes each name in full. `defined` collects these names. */
function plainOf(schema: Json, namespace: string, defined: Set<string>): unknown {
  // 1. A name means a type of the present namespace, or else a primitive or a type without a namespace.
  if (typeof schema === 'string') {
    const name = fullNameOf(schema, namespace);
    return defined.has(name) ? name : schema;
  }

  // 2. Unions, arrays and maps have no name.
  if (Array.isArray(schema)) return schema.map((branch) => plainOf(branch, namespace, defined));
  const { type } = schema;
  if (type === 'array') return { type, items: plainOf(schema.items, namespace, defined) };
  if (type === 'map') return { type, values: plainOf(schema.values, namespace, defined) };

  // 3. Some definitions only annotate another type, as a logical type does.
  const isNamed = type === 'record' || type === 'error' || type === 'enum' || type === 'fixed';
  if (!isNamed) return plainOf(type, namespace, defined);

  // 4. A named type. The empty namespace keeps `avsc` from adding one to a full name.
  const name = fullNameOf(schema.name, schema.namespace ?? namespace);
  defined.add(name);
  if (type === 'enum') return { type, name, namespace: '', symbols: schema.symbols };
  if (type === 'fixed') return { type, name, namespace: '', size: schema.size };
  const ownNamespace = name.split('.').slice(0, -1).join('.');
  const fields = schema.fields.map((field) => ({ name: field.name, type: plainOf(field.type, ownNamespace, defined) }));
  return { type: 'record', name, namespace: '', fields };
}

/** `avsc` takes only ASCII letters, digits and underscores, and no leading digit. So `my-shop.2.Order` becomes `my_shop._2.Order`. */
function fullNameOf(name: string, namespace: string): string {
  const parts = (name.includes('.') ? name : `${namespace}.${name}`).split('.').filter((part) => part !== '');
  return parts.map((part) => part.replace(/\W/g, '_').replace(/^\d/, '_$&')).join('.');
}
