/** Finds the schemas that a standby rejects. A replicator first registers the schema of a copy there, and stops if that fails. */
import { policyNamed, strategyOf, valuesOf } from '../../admin/index.js';
import { placesOf } from '../../topic/index.js';
import type { StandbyGap } from './facts.js';
import { levelsOf } from './policies.js';
import { acceptsAfter, parseSchema } from './schema-rules.js';
import { isReadable, type Side } from './standby-clients.js';

type Gap = Omit<StandbyGap, 'standby'>;

/** Nothing shows which versions the producers use, so the standby has to reject all of them. */
export function schemaRejection(active: Side, standby: Side): Gap | undefined {
  const { schemas } = active;
  const latest = standby.schemas.at(-1);
  const strategy = knownStrategy(standby);
  if (latest === undefined || strategy === undefined) return undefined;
  if (schemas.length === 0 || placesOf(schemas, standby.schemas).some((place) => place >= 0)) return undefined;
  const stored = parseSchema(latest, standby.broker);
  if (!schemas.every((one) => acceptsAfter(strategy, stored, parseSchema(one, standby.broker)) === 'no'))
    return undefined;
  return {
    kind: 'replicator',
    rejectsSchema: true,
    what: `${standby.cluster} rejects the copies, because no schema of ${active.cluster} fits its own under the strategy ${strategy}`,
    remedy: `delete the schema of the topic on ${standby.cluster}, or set its schemaCompatibilityStrategy there to ALWAYS_COMPATIBLE`,
  };
}

/**
 * Compares the versions of the active cluster with each other, under the strategy of the standby. It is a conflict if the standby
 * refuses them in the order of their history. But the standby gets them in the order in which producers use them, so any other pair
 * that is not known to fit is a warning. `standby` is only a name if it was not read.
 */
export function schemaConflict(active: Side, standby: Side | string): Gap | undefined {
  const [cluster, strategy] =
    typeof standby === 'string' ? [standby, undefined] : [standby.cluster, knownStrategy(standby)];
  const pairs = pairsOf(active, typeof standby === 'string' ? undefined : standby);
  const remedy = `set the schemaCompatibilityStrategy of the topic or its namespace on ${cluster} to ALWAYS_COMPATIBLE`;
  const textOf = ({ earlier, later }: Pair) => `the ${ordinal(earlier)} and ${ordinal(later)} schema of the topic`;
  const isTransitive = strategy?.endsWith('_TRANSITIVE') === true;
  const conflict = pairs.find(
    ({ earlier, later }) =>
      strategy !== undefined &&
      (isTransitive || later.index === earlier.index + 1) &&
      acceptsAfter(strategy, earlier.schema, later.schema) === 'no',
  );
  if (conflict !== undefined) {
    const what = `${textOf(conflict)} conflict under the strategy ${strategy} of ${cluster}. If producers use both, the replication stops, and its backlog can block them`;
    return { kind: 'schemas', rejectsSchema: true, what, remedy };
  }
  const fits = ({ earlier, later }: Pair) =>
    acceptsAfter(strategy ?? 'FULL', earlier.schema, later.schema) === 'yes' &&
    acceptsAfter(strategy ?? 'FULL', later.schema, earlier.schema) === 'yes';
  const doubt = pairs.find((pair) => !fits(pair));
  if (doubt === undefined) return undefined;
  const what =
    strategy === undefined
      ? `${textOf(doubt)} may conflict under the strategy of ${cluster}, which isthmus cannot read`
      : `${textOf(doubt)} may conflict under the strategy ${strategy} of ${cluster}, which gets them in the order of their use`;
  return { kind: 'refusal', mayRejectCopies: true, what, remedy };
}

type Pair = ReturnType<typeof pairsOf>[number];

/** Leaves out two versions that the standby has both, because it checks no version again. */
function pairsOf({ schemas }: Side, standby: Side | undefined) {
  const places = placesOf(schemas, standby?.schemas ?? []);
  const firsts = placesOf(schemas, schemas);
  const versions = schemas.map((schema, index) => ({
    index,
    identity: firsts[index],
    schema: parseSchema(schema, standby?.broker),
    isLacking: places[index] === -1,
  }));
  return versions.flatMap((later) =>
    versions
      .slice(0, later.index)
      .filter((earlier) => earlier.identity !== later.identity && (earlier.isLacking || later.isLacking))
      .map((earlier) => ({ earlier, later })),
  );
}

/** The clusters number the versions differently, so a text counts them from the oldest. */
function ordinal({ index }: { readonly index: number }): string {
  const number = index + 1;
  const suffix = Math.floor(number / 10) % 10 === 1 ? undefined : ['th', 'st', 'nd', 'rd'][number % 10];
  return `${number}${suffix ?? 'th'}`;
}

/** Without the policy, an older policy of the namespace applies, and then the setting of the brokers. */
function knownStrategy(side: Side): string | undefined {
  if (!isReadable(side)) return undefined;
  const { topic, ofNamespace, applied } = levelsOf(policyNamed('schemaCompatibilityStrategy'), side);
  if ((topic ?? ofNamespace) !== undefined) return String(applied);
  const namespace = valuesOf(side.namespace);
  const isKnown = side.broker !== undefined || Boolean(namespace.schema_auto_update_compatibility_strategy);
  return isKnown ? strategyOf(namespace, side.broker ?? {}) : undefined;
}
