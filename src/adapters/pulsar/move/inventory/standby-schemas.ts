/** Finds the proof that a standby rejects the copies of Pulsar's replicator, which first registers their schema there. */
import { policyNamed, valuesOf } from '../../admin/index.js';
import type { TopicSchema } from '../../protocol/index.js';
import { placesOf } from '../../topic/index.js';
import type { StandbyGap } from './facts.js';
import { levelsOf } from './policies.js';
import type { Side } from './standby-clients.js';

/** Nothing shows which versions the producers use, so the standby has to reject all of them. */
export function schemaRejection(active: Side, standby: Side): Pick<StandbyGap, 'what' | 'remedy'> | undefined {
  const { schemas } = active;
  const latest = standby.schemas.at(-1);
  const strategy = knownStrategy(standby);
  if (latest === undefined || strategy === undefined || strategy === 'ALWAYS_COMPATIBLE') return undefined;
  if (schemas.length === 0 || placesOf(schemas, standby.schemas).some((place) => place >= 0)) return undefined;
  if (strategy !== 'ALWAYS_INCOMPATIBLE' && !schemas.every((one) => areIncompatible(one, latest))) return undefined;
  return {
    what: `${standby.cluster} rejects the copies, because no schema of ${active.cluster} fits its own under the strategy ${strategy}`,
    remedy: `delete the schema of the topic on ${standby.cluster}, or set its schemaCompatibilityStrategy there to ALWAYS_COMPATIBLE`,
  };
}

/** Without the policy, an older policy of the namespace applies, and then the setting of the brokers. */
function knownStrategy(side: Side): string | undefined {
  const { topic, ofNamespace, applied } = levelsOf(policyNamed('schemaCompatibilityStrategy'), side);
  const older = valuesOf(side.namespace).schema_auto_update_compatibility_strategy ?? undefined;
  const isKnown = (topic ?? ofNamespace) !== undefined || (side.broker !== undefined && older === undefined);
  return isKnown ? String(applied) : undefined;
}

/** Pulsar's numbers for JSON and Avro. Both have an Avro definition. */
const RECORD_TYPES = [2, 4];
/** Avro converts a value only within one of these groups. */
const CONVERTIBLE: readonly (readonly unknown[])[] = [
  ['int', 'long', 'float', 'double'],
  ['string', 'bytes'],
  ['boolean'],
];

/** True only if neither schema can read the other: they have different types, or a field has primitive types that do not convert. */
function areIncompatible(a: TopicSchema, b: TopicSchema): boolean {
  if (a.type !== b.type) return true;
  if (!RECORD_TYPES.includes(a.type)) return false;
  const others = groupsOfFields(b);
  return [...groupsOfFields(a)].some(([name, group]) => (others.get(name) ?? group) !== group);
}

/** By primitive field: its index in `CONVERTIBLE`. Empty for a definition that is no record. */
function groupsOfFields({ data }: TopicSchema): ReadonlyMap<unknown, number> {
  try {
    const { fields } = valuesOf(JSON.parse(new TextDecoder().decode(data)));
    const groups = (Array.isArray(fields) ? fields : [])
      .map(valuesOf)
      .map(({ name, type }) => [name, CONVERTIBLE.findIndex((group) => group.includes(type))] as const);
    return new Map(groups.filter(([, group]) => group >= 0));
  } catch {
    return new Map();
  }
}
