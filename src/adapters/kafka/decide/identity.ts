/**
 * Distinguishes a recreated topic from a mirror in another cluster. Both have a new id, but the destination
 * already has the records of a mirror.
 *
 * A destination remembers clusters in marks. A mark is a window without records, so each destination can store it,
 * each backup has it, and earlier releases ignore it. The names and the positions of marks may never change.
 */
import { hashKey } from '../../../modules/forwarding/index.js';
import type { TopicLayout } from './layout.js';
import type { Settings } from './options.js';
import { sourceOf } from './positions.js';

/** The positions of windows, by their source. */
export type Positions = ReadonlyMap<string, bigint>;
export type TopicIdentity = Pick<TopicLayout, 'clusterId' | 'topicId'>;

const HASH_BITS = 32;
const MOST_SHOWN = 3;

/** Its position ends in the hash of the topic's latest cluster. A position can only rise, so a counter comes first. */
export function nameMarkOf(topic: string): string {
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
export const MOVE_MARK = 'kafka:/moved';

export interface IdentityFacts {
  readonly layout: TopicLayout;
  /** The marks of the latest move, of the name, of the present id, and of `absentIds` in the present cluster. */
  readonly marks: Positions;
  /** True if the destination has the window of a partition with the present id. */
  readonly hasWindows: boolean;
  /** The keys of `restartAt` with which partitions have begun. In the user's own loop, no mark shows a migration. */
  readonly begunAtOffset: readonly string[];
  /** The ids of which the destination has records, and which the present cluster does not have. */
  readonly absentIds: readonly string[];
  /** The topic that this process has copied before. A restore of the destination can have removed its marks. */
  readonly previous: TopicIdentity | undefined;
}

export type Verdict =
  /** The marks are stored in their order, before the first record. The name's mark alone would mean `recreated`. */
  | { readonly type: 'copy'; readonly marks: Positions; readonly isRecreated: boolean }
  | { readonly type: 'stop'; readonly problem: string };

type IdentitySettings = Pick<Settings, 'topic' | 'restartAt'>;

export function judgeIdentity({ topic, restartAt }: IdentitySettings, facts: IdentityFacts): Verdict {
  const { layout, marks } = facts;
  const nameMark = marks.get(nameMarkOf(topic));
  const origin = originOf(nameMark, facts);
  // Without the stored number, a process that lacks `restartAt` would copy the mirror after another had begun with it.
  const needed = marks.get(idMarkOf(layout)) ?? BigInt(origin === 'elsewhere' ? layout.leaders.length : 0);
  const keys = Array.from({ length: Number(needed) }, (_, partition) => sourceOf({ ...layout, partition }));
  const missing = [...new Set([...keys, ...facts.begunAtOffset])].filter((key) => !restartAt.has(key));
  if (missing.length > 0) return { type: 'stop', problem: stopText(layout, missing) };
  // The name's mark comes last, so a migration without it was interrupted.
  const isMoving = origin === 'elsewhere' || (needed > 0n && nameMark === undefined);
  const move = [MOVE_MARK, pointedAt(layout.clusterId, marks.get(MOVE_MARK))] as const;
  const next = new Map([
    [idMarkOf(layout), needed],
    ...(isMoving ? [move] : []),
    [nameMarkOf(topic), pointedAt(layout.clusterId, nameMark)],
  ]);
  return { type: 'copy', marks: next, isRecreated: origin === 'recreated' };
}

function originOf(nameMark: bigint | undefined, facts: IdentityFacts): 'known' | 'new' | 'recreated' | 'elsewhere' {
  const { layout, marks, previous } = facts;
  const { clusterId } = layout;
  if (facts.hasWindows || marks.has(idMarkOf(layout)) || previous?.topicId === layout.topicId) return 'known';
  if (previous !== undefined && previous.clusterId !== clusterId) return 'elsewhere';
  const moveMark = marks.get(MOVE_MARK);
  const hasLeft = previous === undefined && moveMark !== undefined && !pointsAt(clusterId, moveMark);
  if (nameMark !== undefined) return pointsAt(clusterId, nameMark) && !hasLeft ? 'recreated' : 'elsewhere';
  if (previous !== undefined) return 'recreated';
  // A mirror can have another name, and earlier releases stored no marks. So each absent id can be the original.
  return facts.absentIds.every((topicId) => marks.has(idMarkOf({ topicId, clusterId }))) ? 'new' : 'elsewhere';
}

function pointsAt(clusterId: string, nameMark: bigint): boolean {
  return Number(BigInt.asUintN(HASH_BITS, nameMark)) === hashKey(clusterId);
}

function pointedAt(clusterId: string, nameMark: bigint | undefined): bigint {
  if (nameMark !== undefined && pointsAt(clusterId, nameMark)) return nameMark;
  const moves = nameMark === undefined ? 0n : (nameMark >> BigInt(HASH_BITS)) + 1n;
  return (moves << BigInt(HASH_BITS)) + BigInt(hashKey(clusterId));
}

function stopText({ clusterId }: TopicLayout, missing: readonly string[]): string {
  const entries = missing.slice(0, MOST_SHOWN).map((key) => `"${key}": FIRST_NEW_OFFSET`);
  const rest = missing.length > MOST_SHOWN ? `, and an entry for each partition up to "${missing.at(-1)}"` : '';
  return (
    `stopped, because the destination has records that are not known to come from cluster ${clusterId}, ` +
    'and a mirror of them would be stored again. Correct client.bootstrapBrokers, or find the first offset that the ' +
    `destination lacks in each partition, and restart all processes with restartAt: { ${entries.join(', ')} }${rest}`
  );
}
