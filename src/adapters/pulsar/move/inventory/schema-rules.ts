/**
 * Says whether a broker accepts one version of a schema after another. A broker tests a schema only against the versions that it has
 * stored, so no request can answer that for a standby that has yet to get them.
 */
import { valuesOf } from '../../admin/index.js';
import type { TopicSchema } from '../../protocol/index.js';
import { type AvroType, allOf, canRead, parseAvro, type Verdict } from './avro-resolution.js';

/** Pulsar's numbers for JSON, Protobuf and Avro. All three have an Avro definition. */
const AVRO_TYPES = [2, 3, 4];
const KEY_VALUE = 15;
const PROTOBUF_NATIVE = 20;
/** The properties of a key-value schema name the types of its parts. */
const TYPE_NUMBERS = new Map([
  ['JSON', 2],
  ['PROTOBUF', 3],
  ['AVRO', 4],
  ['PROTOBUF_NATIVE', PROTOBUF_NATIVE],
]);

/** What a broker compares of a schema, or of its key or its value. `type` is Pulsar's number or name. */
type Part = { readonly type: number | string } & (
  | { readonly form: 'avro'; readonly avro: AvroType }
  | { readonly form: 'message'; readonly name: string }
  | { readonly form: 'opaque'; readonly text: string }
);

export interface ParsedSchema {
  readonly type: number;
  readonly parts: readonly Part[];
}

export function parseSchema(schema: TopicSchema): ParsedSchema {
  const { type, data } = schema;
  return { type, parts: (type === KEY_VALUE ? keyAndValue(schema) : undefined) ?? [partOf(type, data)] };
}

function partOf(type: number | string, data: Uint8Array): Part {
  if (typeof type === 'number' && AVRO_TYPES.includes(type)) return { type, form: 'avro', avro: parseAvro(data) };
  const text = Buffer.from(data).toString('latin1');
  const name = type === PROTOBUF_NATIVE ? rootMessageIn(text) : undefined;
  return typeof name === 'string' ? { type, form: 'message', name } : { type, form: 'opaque', text };
}

function rootMessageIn(text: string): unknown {
  try {
    return valuesOf(JSON.parse(text)).rootMessageTypeName;
  } catch {
    return undefined;
  }
}

/** Each of the two definitions follows its length in 4 bytes, which is -1 for none. Undefined for data of another form. */
function keyAndValue({ data, properties }: TopicSchema): readonly Part[] | undefined {
  let rest = Buffer.from(data);
  const parts: Part[] = [];
  for (const side of ['key', 'value']) {
    const name = properties.find(({ key }) => key === `${side}.schema.type`)?.value;
    if (name === undefined || rest.length < 4) return undefined;
    const end = 4 + Math.max(0, rest.readInt32BE());
    if (end > rest.length) return undefined;
    parts.push(partOf(TYPE_NUMBERS.get(name) ?? name, rest.subarray(4, end)));
    rest = rest.subarray(end);
  }
  return parts;
}

/** For two different versions. A transitive strategy asks this for each stored version, and another one only for the latest. */
export function acceptsAfter(strategy: string, stored: ParsedSchema, added: ParsedSchema): Verdict {
  if (strategy === 'ALWAYS_COMPATIBLE') return 'yes';
  if (strategy === 'ALWAYS_INCOMPATIBLE' || stored.type !== added.type) return 'no';
  const direction = /^(BACKWARD|FORWARD|FULL)(_TRANSITIVE)?$/.exec(strategy)?.[1];
  if (direction === undefined || stored.parts.length !== added.parts.length) return 'unknown';
  return allOf(stored.parts.map((part, i) => acceptsPart(direction, part, added.parts[i] ?? part)));
}

function acceptsPart(direction: string, stored: Part, added: Part): Verdict {
  if (stored.type !== added.type) return 'no';
  if (stored.form === 'message' && added.form === 'message') return stored.name === added.name ? 'yes' : 'no';
  if (stored.form === 'opaque' && added.form === 'opaque' && stored.text === added.text) return 'yes';
  if (stored.form !== 'avro' || added.form !== 'avro') return 'unknown';
  return allOf([
    direction === 'FORWARD' ? 'yes' : canRead(added.avro, stored.avro),
    direction === 'BACKWARD' ? 'yes' : canRead(stored.avro, added.avro),
  ]);
}
