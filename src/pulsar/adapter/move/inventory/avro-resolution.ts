/** Says whether one Avro schema can read the data of another, by the rules that Pulsar's brokers use to check a new version. */
import { type Values, valuesOf } from '../../admin/index.js';

/** `unknown` if a definition has another form, or if versions of Pulsar may differ. */
export type Verdict = 'yes' | 'no' | 'unknown';

export function allOf(verdicts: readonly Verdict[]): Verdict {
  return verdicts.includes('no') ? 'no' : verdicts.includes('unknown') ? 'unknown' : 'yes';
}

function anyOf(verdicts: readonly Verdict[]): Verdict {
  return verdicts.includes('yes') ? 'yes' : verdicts.includes('unknown') ? 'unknown' : 'no';
}

interface Field {
  readonly type: AvroType;
  readonly hasDefault: boolean;
  readonly aliases: readonly unknown[];
}

export type AvroType =
  | { readonly kind: 'unknown' }
  | { readonly kind: 'primitive'; readonly name: string }
  | { readonly kind: 'union'; readonly branches: readonly AvroType[] }
  | { readonly kind: 'array' | 'map'; readonly items: AvroType }
  | { readonly kind: 'enum' | 'fixed'; readonly name: string; readonly size: unknown; readonly hasAliases: boolean }
  | { readonly kind: 'record'; readonly name: string; readonly fields: ReadonlyMap<unknown, Field> };

const UNKNOWN: AvroType = { kind: 'unknown' };

/** By primitive type: the other types that can read it. */
const PROMOTIONS = new Map<string, readonly string[]>([
  ['null', []],
  ['boolean', []],
  ['int', ['long', 'float', 'double']],
  ['long', ['float', 'double']],
  ['float', ['double']],
  ['double', []],
  ['string', ['bytes']],
  ['bytes', ['string']],
]);

export function parseAvro(data: Uint8Array): AvroType {
  try {
    return typeOf(JSON.parse(new TextDecoder().decode(data)), '', new Map());
  } catch {
    return UNKNOWN;
  }
}

/** `named` collects the types that later parts of the definition can refer to, by their full names. */
function typeOf(definition: unknown, namespace: string, named: Map<string, AvroType>): AvroType {
  if (typeof definition === 'string') {
    if (PROMOTIONS.has(definition)) return { kind: 'primitive', name: definition };
    return named.get(fullName(definition, namespace)) ?? named.get(definition) ?? UNKNOWN;
  }
  if (Array.isArray(definition))
    return { kind: 'union', branches: definition.map((branch) => typeOf(branch, namespace, named)) };
  const values = valuesOf(definition);
  const { type } = values;
  if (type === 'array' || type === 'map')
    return { kind: type, items: typeOf(type === 'array' ? values.items : values.values, namespace, named) };
  const name = fullName(String(values.name), typeof values.namespace === 'string' ? values.namespace : namespace);
  if (type === 'record') return recordOf(name, values, named);
  if (type !== 'enum' && type !== 'fixed') return typeof type === 'string' ? typeOf(type, namespace, named) : UNKNOWN;
  const found = { kind: type, name, size: values.size, hasAliases: 'aliases' in values } as const;
  named.set(name, found);
  return found;
}

function recordOf(name: string, definition: Values, named: Map<string, AvroType>): AvroType {
  if (!Array.isArray(definition.fields)) return UNKNOWN;
  const fields = new Map<unknown, Field>();
  const record = { kind: 'record', name, fields } as const;
  // A field can refer to its own record.
  named.set(name, record);
  const namespace = name.split('.').slice(0, -1).join('.');
  for (const field of definition.fields.map(valuesOf)) {
    const aliases = Array.isArray(field.aliases) ? field.aliases : [];
    fields.set(field.name, { type: typeOf(field.type, namespace, named), hasDefault: 'default' in field, aliases });
  }
  return record;
}

function fullName(name: string, namespace: string): string {
  return name.includes('.') || namespace === '' ? name : `${namespace}.${name}`;
}

function shortName(name: string): string {
  return name.slice(name.lastIndexOf('.') + 1);
}

/** By the record of a reader, and then by that of a writer. */
type Compared = Map<AvroType, Map<AvroType, Verdict>>;

/** A broker ignores the names of records, and the symbols of an enum. */
export function canRead(reader: AvroType, writer: AvroType, compared: Compared = new Map()): Verdict {
  if (reader.kind === 'unknown' || writer.kind === 'unknown') return 'unknown';
  if (writer.kind === 'union') return allOf(writer.branches.map((branch) => canRead(reader, branch, compared)));
  switch (reader.kind) {
    case 'union': {
      const namesake = reader.branches.find((one) => 'name' in one && 'name' in writer && one.name === writer.name);
      if (namesake?.kind === writer.kind) return canRead(namesake, writer, compared);
      const verdict = anyOf(reader.branches.map((branch) => canRead(branch, writer, compared)));
      // Without a branch of the same name, the choice among records depends on their order and structure.
      return verdict === 'yes' && 'name' in writer && writer.kind !== 'primitive' ? 'unknown' : verdict;
    }
    case 'primitive':
      if (writer.kind !== 'primitive') return 'no';
      return reader.name === writer.name || PROMOTIONS.get(writer.name)?.includes(reader.name) ? 'yes' : 'no';
    case 'array':
    case 'map':
      return writer.kind === reader.kind ? canRead(reader.items, writer.items, compared) : 'no';
    case 'enum':
    case 'fixed':
      if (writer.kind !== reader.kind || writer.size !== reader.size) return 'no';
      if (writer.name === reader.name) return 'yes';
      return reader.hasAliases || shortName(writer.name) === shortName(reader.name) ? 'unknown' : 'no';
    case 'record':
      return writer.kind === 'record' ? canReadRecord(reader, writer, compared) : 'no';
  }
}

type AvroRecord = Extract<AvroType, { kind: 'record' }>;

function canReadRecord(reader: AvroRecord, writer: AvroRecord, compared: Compared): Verdict {
  const byWriter = compared.get(reader) ?? new Map<AvroType, Verdict>();
  const known = byWriter.get(writer);
  if (known !== undefined) return known;
  // If a record contains itself, its other fields decide.
  compared.set(reader, byWriter.set(writer, 'yes'));
  const verdicts = Array.from(reader.fields, ([name, { type, hasDefault, aliases }]): Verdict => {
    const [written, ...others] = [name, ...aliases].flatMap((one) => writer.fields.get(one) ?? []);
    // An alias renames a field only in a record of the same name.
    const isRenamed = aliases.some((alias) => writer.fields.has(alias));
    if (others.length > 0 || (isRenamed && reader.name !== writer.name)) return 'unknown';
    if (written === undefined) return hasDefault ? 'yes' : 'no';
    return canRead(type, written.type, compared);
  });
  const verdict = allOf(verdicts);
  byWriter.set(writer, verdict);
  return verdict;
}
