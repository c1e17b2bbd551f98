/**
 * Says whether a broker accepts one version of a schema after another. A broker tests a schema only against the versions that it has
 * stored, so no request can answer that for a standby that has yet to get them.
 */
import { type Values, valuesOf } from '../../admin/index.js';
import type { TopicSchema } from '../../protocol/index.js';
import { type AvroType, allOf, canRead, parseAvro, type Verdict } from './avro-resolution.js';

/** Pulsar's numbers for JSON and Avro. Both have an Avro definition. */
const AVRO_TYPES = [2, 4];
const PROTOBUF = 3;
const KEY_VALUE = 15;
const PROTOBUF_NATIVE = 20;
/** The properties of a key-value schema name the types of its parts. */
const TYPE_NUMBERS = new Map([
  ['JSON', 2],
  ['PROTOBUF', PROTOBUF],
  ['AVRO', 4],
  ['PROTOBUF_NATIVE', PROTOBUF_NATIVE],
]);

/** What a broker compares of a schema, or of its key or its value. `type` is Pulsar's number or name. */
type Part = { readonly type: number | string } & (
  | { readonly form: 'avro'; readonly avro: AvroType }
  | { readonly form: 'message'; readonly name: string }
  | { readonly form: 'opaque'; readonly text: string }
  | { readonly form: 'unchecked' }
);

export interface ParsedSchema {
  readonly type: number;
  readonly parts: readonly Part[];
}

/** `broker` has the settings of the broker that judges the schema, if they are readable. */
export function parseSchema(schema: TopicSchema, broker: Values | undefined): ParsedSchema {
  const { type, data } = schema;
  const parts = type === KEY_VALUE ? keyAndValue(schema, broker) : undefined;
  return { type, parts: parts ?? [partOf(type, data, broker)] };
}

/** Pulsar has a checker that applies Avro's rules to Protobuf, but does not load it by default. It then accepts each change. */
function checksProtobuf(broker: Values): boolean {
  return String(broker.schemaRegistryCompatibilityCheckers).includes('.ProtobufSchemaCompatibilityCheck');
}

function partOf(type: number | string, data: Uint8Array, broker: Values | undefined): Part {
  if (type === PROTOBUF && broker !== undefined)
    return checksProtobuf(broker) ? { type, form: 'avro', avro: parseAvro(data) } : { type, form: 'unchecked' };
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
function keyAndValue({ data, properties }: TopicSchema, broker: Values | undefined): readonly Part[] | undefined {
  let rest = Buffer.from(data);
  const parts: Part[] = [];
  for (const side of ['key', 'value']) {
    const name = properties.find(({ key }) => key === `${side}.schema.type`)?.value;
    if (name === undefined || rest.length < 4) return undefined;
    const end = 4 + Math.max(0, rest.readInt32BE());
    if (end > rest.length) return undefined;
    parts.push(partOf(TYPE_NUMBERS.get(name) ?? name, rest.subarray(4, end), broker));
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
  if (stored.form === 'unchecked') return 'yes';
  if (stored.form === 'message' && added.form === 'message') return stored.name === added.name ? 'yes' : 'no';
  if (stored.form === 'opaque' && added.form === 'opaque' && stored.text === added.text) return 'yes';
  if (stored.form !== 'avro' || added.form !== 'avro') return 'unknown';
  return allOf([
    direction === 'FORWARD' ? 'yes' : canRead(added.avro, stored.avro),
    direction === 'BACKWARD' ? 'yes' : canRead(stored.avro, added.avro),
  ]);
}
