/**
 * Distinguishes a recreated topic from a mirror in another cluster. Both have a new id, but the destination
 * already has the records of a mirror.
 *
 * A destination remembers clusters in marks. A mark is a window without records, so each destination can store it,
 * each backup has it, and earlier releases ignore it. The names and the positions of marks may never change.
 */
import { hashKey } from '../../core/index.js';
import type { TopicLayout } from './layout.js';
import type { Settings } from './options.js';
import type { StoredSource } from './orphans.js';
import { sourceOf } from './positions.js';
import { restartText } from './reports.js';

/** The positions of windows, by their source. */
export type Positions = ReadonlyMap<string, bigint>;
export type TopicIdentity = Pick<TopicLayout, 'clusterId' | 'topicId'>;

const HASH_BITS = 32;
const MOST_SHOWN = 3;

/** Its position ends in the hash of the topic's latest cluster. A position can only rise, so a counter comes first. */
function nameMarkOf(topic: string): string {
  return `kafka:${topic}`;
}

/** It says that this cluster had this id. Its position is the number of partitions that need `restartAt`. */
export function idMarkOf({ topicId, clusterId }: TopicIdentity): string {
  return `kafka:${topicId}/${hashKey(clusterId)}`;
}

/**
 * Like the mark of a name, it points at a cluster: that of the latest migration. After a move to a mirror with another
 * name, the mark of the former name still points at the former cluster.
 */
const MOVE_MARK = 'kafka:/moved';

/** It points at the cluster of the latest start of any topic. Its counter is 0 while all topics had one cluster. */
const CLUSTER_MARK = 'kafka:/cluster';

/**
 * The marks that point at a cluster, as far as their names can be known. Release 0.10.0 stored no `CLUSTER_MARK`, so the
 * marks of other names count too: those that the destination lists, and those of this name without MirrorMaker's prefixes.
 */
export function pointerNames(topic: string, stored: readonly StoredSource[]): string[] {
  const parts = topic.split('.');
  const originals = parts.map((_, index) => nameMarkOf(parts.slice(index).join('.')));
  const listed = stored.map(({ source }) => source).filter((source) => /^kafka:[\w.-]+$/.test(source));
  return [...new Set([...originals, ...listed, MOVE_MARK, CLUSTER_MARK])];
}

export interface IdentityFacts {
  readonly layout: TopicLayout;
  /** The marks of `pointerNames`. */
  readonly pointers: Positions;
  /** The marks of the present id, and of `absentIds` in the present cluster. */
  readonly idMarks: Positions;
  /** False in the user's own loop, where no mark outlasts the process. */
  readonly keepsMarks: boolean;
  /** True if the destination has the window of a partition with the present id. */
  readonly hasWindows: boolean;
  /** The keys of `restartAt` with which partitions have begun. In the user's own loop, no mark shows a migration. */
  readonly begunAtOffset: readonly string[];
  /** The ids of which the destination has records, and which the present cluster does not have. */
  readonly absentIds: readonly string[];
  /** The topic that this process has copied before. A restore of the destination can have removed its marks. */
  readonly previous: TopicIdentity | undefined;
}

/**
 * The relation of a topic id to the stored records. A topic from `elsewhere` may be a mirror. A topic is `takenAsNew` if
 * the destination has records of an absent topic, and neither a mark nor the user says that the two are related.
 */
export type Origin = 'known' | 'new' | 'recreated' | 'takenAsNew' | 'elsewhere';

export type Verdict =
  /** The marks are stored in their order, before the first record. The name's mark alone would mean `recreated`. */
  | { readonly type: 'copy'; readonly marks: Positions; readonly origin: Origin }
  | { readonly type: 'stop'; readonly code: 'otherCluster' | 'recreated'; readonly problem: string };

type IdentitySettings = Pick<Settings, 'topic' | 'fromOffsets' | 'restartAt' | 'newIdIsNewTopic'>;

export function judgeIdentity(settings: IdentitySettings, facts: IdentityFacts): Verdict {
  const { topic, restartAt } = settings;
  const { layout, pointers, idMarks } = facts;
  const nameMark = pointers.get(nameMarkOf(topic));
  const found = originOf(nameMark, facts);
  const origin = found === 'elsewhere' && isDeclaredNew(settings, layout) ? 'takenAsNew' : found;
  // Without the stored number, a process that lacks `restartAt` would copy the mirror after another had begun with it.
  const needed = idMarks.get(idMarkOf(layout)) ?? BigInt(origin === 'elsewhere' ? layout.leaders.length : 0);
  const keys = keysOf(layout, Number(needed));
  const missing = [...new Set([...keys, ...facts.begunAtOffset])].filter((key) => !restartAt.has(key));
  if (missing.length > 0)
    return { type: 'stop', code: 'otherCluster', problem: stopText(settings, layout, origin, missing) };
  const skipping = origin === 'recreated' ? keysThatSkip(settings, layout) : [];
  if (skipping.length > 0) return { type: 'stop', code: 'recreated', problem: skippingText(layout, skipping) };
  // The name's mark comes last, so a migration without it was interrupted.
  const isMoving = origin === 'elsewhere' || (needed > 0n && nameMark === undefined);
  const pointed = [...(isMoving ? [MOVE_MARK] : []), CLUSTER_MARK, nameMarkOf(topic)];
  const marks = new Map([
    [idMarkOf(layout), needed],
    ...pointed.map((name) => [name, pointedAt(layout.clusterId, pointers.get(name))] as const),
  ]);
  return { type: 'copy', marks, origin };
}

/** An entry of `restartAt` for this id declares a migration, which wins over the general option. */
function isDeclaredNew({ newIdIsNewTopic, restartAt }: IdentitySettings, layout: TopicLayout): boolean {
  return newIdIsNewTopic && !keysOf(layout, layout.leaders.length).some((key) => restartAt.has(key));
}

/** The partitions that would begin at an offset of `from`, and not at their first record. */
function keysThatSkip({ fromOffsets, restartAt }: IdentitySettings, layout: TopicLayout): string[] {
  return keysOf(layout, layout.leaders.length).filter(
    (key, partition) => (fromOffsets.get(partition) ?? 0n) > 0n && !restartAt.has(key),
  );
}

function keysOf({ topicId }: TopicIdentity, partitions: number): string[] {
  return Array.from({ length: partitions }, (_, partition) => sourceOf({ topicId, partition }));
}

function originOf(nameMark: bigint | undefined, facts: IdentityFacts): Origin {
  const { layout, pointers, idMarks, previous } = facts;
  const { clusterId } = layout;
  if (facts.hasWindows || idMarks.has(idMarkOf(layout)) || previous?.topicId === layout.topicId) return 'known';
  if (previous !== undefined && previous.clusterId !== clusterId) return 'elsewhere';
  const moveMark = pointers.get(MOVE_MARK);
  const hasLeft = previous === undefined && moveMark !== undefined && !pointsAt(clusterId, moveMark);
  if (nameMark !== undefined) return pointsAt(clusterId, nameMark) && !hasLeft ? 'recreated' : 'elsewhere';
  if (previous !== undefined) return 'recreated';
  if (facts.absentIds.every((topicId) => idMarks.has(idMarkOf({ topicId, clusterId })))) return 'new';
  // A mirror can have another name, so an absent id of another cluster can be its original. But releases before 0.10.0
  // stored no marks, so an id without a mark does not show that there is another cluster.
  return facts.keepsMarks && !showsOtherCluster(pointers, clusterId) ? 'takenAsNew' : 'elsewhere';
}

/** A counter above 0 shows an earlier cluster, so the whole position is compared. */
function showsOtherCluster(pointers: Positions, clusterId: string): boolean {
  return pointers.has(MOVE_MARK) || [...pointers.values()].some((position) => position !== BigInt(hashKey(clusterId)));
}

function pointsAt(clusterId: string, nameMark: bigint): boolean {
  return Number(BigInt.asUintN(HASH_BITS, nameMark)) === hashKey(clusterId);
}

function pointedAt(clusterId: string, nameMark: bigint | undefined): bigint {
  if (nameMark !== undefined && pointsAt(clusterId, nameMark)) return nameMark;
  const moves = nameMark === undefined ? 0n : (nameMark >> BigInt(HASH_BITS)) + 1n;
  return (moves << BigInt(HASH_BITS)) + BigInt(hashKey(clusterId));
}

function entriesText(keys: readonly string[]): string {
  const entries = keys.slice(0, MOST_SHOWN).map((key) => `"${key}": FIRST_NEW_OFFSET`);
  const rest = keys.length > MOST_SHOWN ? `, and an entry for each partition up to "${keys.at(-1)}"` : '';
  return restartText(`{ ${entries.join(', ')} }${rest}`);
}

function skippingText({ topicId }: TopicLayout, keys: readonly string[]): string {
  return (
    `stopped, because it was recreated with the id ${topicId}, and the offsets in \`from\` would skip its first records. ` +
    `To copy the whole topic, remove these offsets and restart. If the destination has those records already, ${entriesText(keys)}`
  );
}

function stopText(
  settings: IdentitySettings,
  { clusterId }: TopicLayout,
  origin: Origin,
  missing: readonly string[],
): string {
  const restart = entriesText(missing);
  if (origin !== 'elsewhere')
    return (
      'stopped, because the copy of this topic id has begun with entries of restartAt that this process lacks. ' +
      `Without them, records would be stored again. Give the same offsets as before, and ${restart}`
    );
  if (settings.newIdIsNewTopic)
    return `stopped, because restartAt has only some partitions of this new topic id. Find the offsets of the others, and ${restart}`;
  // `newIdIsNewTopic` is refused beside offsets in `from`.
  const ifNoMirror =
    settings.fromOffsets.size === 0
      ? 'set newIdIsNewTopic: true'
      : 'check the offsets in `from`. If they belong to this topic, give them in the entries below. ' +
        'If they belong to a former topic, remove them and set newIdIsNewTopic: true';
  return (
    `stopped, because the destination has records that are not known to come from cluster ${clusterId}, ` +
    'and a mirror of them would be stored again. Correct client.bootstrapBrokers if it is wrong. ' +
    `If this topic is no mirror, as in a wiped cluster or a second region, ${ifNoMirror}. ` +
    `If it is a mirror, find the first offset that the destination lacks in each partition, and ${restart}`
  );
}
