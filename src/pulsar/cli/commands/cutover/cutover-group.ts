/** Finds the topics that one call of `cutover` takes, and opens their moves. */

import { messageOf } from '../../../../modules/errors.js';
import {
  configuredMove,
  isPattern,
  matches,
  movedNamespaces,
  moveOf,
  namespaceOf,
} from '../../../../supervisor/core/selection/index.js';
import type { GroupMember } from '../../../../supervisor/ports/private/index.js';
import { isUnfinished, listed, onAll } from '../../../../supervisor/runtime/index.js';
import {
  groupMember,
  isConfiguredMove,
  listTopics,
  type MoveEnds,
  MoveRecords,
  movedRetryTopics,
} from '../../../adapter/cluster/index.js';
import { HOW_MOVES_BEGIN } from '../../operate/not-begun.js';
import { retryTopicsAmong } from '../../operate/retry-topics.js';
import type { Direction, Session } from '../../operate/session.js';
import { clusterNamed, namedAmong, namesPattern } from '../../targets.js';

export type Moved = Direction & { readonly as: string };

export function begunMove({ config, topics }: Session, topic: string): Moved | undefined {
  return topics.get(topic)?.find((one): one is Moved => isConfiguredMove(config, { ...one, topic }));
}

/**
 * Returns the named topics with their retry and dead-letter topics, sorted. `moved` are those that the configuration moves; only an
 * undo leaves out the moves that have not begun. Rejects if a source cannot be listed.
 */
export async function findGroup(session: Session): Promise<{ all: readonly string[]; moved: readonly string[] }> {
  const { call, config, topics: known } = session;
  const { moves = new Map() } = config;
  const candidates = [...known.keys(), ...(call.undo ? [] : await configuredTopics(session))];
  const named = call.topics.flatMap((topic) => namedAmong({ ...call, topic }, candidates));
  const all = new Set([...named, ...retryTopicsAmong(known, named)]);
  const begun = [...all].flatMap((topic) => begunMove(session, topic) ?? []);
  for (const cluster of session.clusters.values()) {
    const own = begun.filter(
      (move) => move.from === cluster.name && !configuredMove(moves, move)?.accept?.includes('retryTopics'),
    );
    for (const topic of await movedRetryTopics(cluster.admin, own, moves, all)) all.add(topic);
  }
  const isMoved = (topic: string) =>
    begunMove(session, topic) !== undefined ||
    (!call.undo && moveOf(moves, topic, (name) => all.has(name)) !== undefined);
  return { all: [...all].sort(), moved: [...all].filter(isMoved).sort() };
}

async function configuredTopics({ call, config: { moves }, clusters, topics }: Session): Promise<readonly string[]> {
  if (moves === undefined) return [];
  const sought = call.topics.filter((topic) => namesPattern({ ...call, topic }, topics.keys()) || !topics.has(topic));
  const lists = [...clusters.values()].flatMap(({ name, admin }) =>
    movedNamespaces(moves, name)
      .filter((namespace) => sought.some((topic) => matches(namespaceOf(topic), namespace)))
      .map(async (namespace) =>
        (await listTopics(admin, namespace)).filter((topic) => moveOf(moves, topic)?.from === name),
      ),
  );
  return [...[...moves.keys()].filter((entry) => !isPattern(entry)), ...(await Promise.all(lists)).flat()];
}

/** Returns why the command must fail although its group may succeed: the call names moves that the group lacks, or no move at all. */
export async function whyIncomplete(
  { call, topics }: Session,
  { all, moved }: Awaited<ReturnType<typeof findGroup>>,
): Promise<readonly string[]> {
  const members = new Set(moved);
  const others = all
    .filter((topic) => !members.has(topic))
    .flatMap((topic) => topics.get(topic) ?? [])
    .filter(({ as }) => as !== undefined);
  if (moved.length + others.length === 0)
    return namesPattern(call, topics.keys()) ? [`${call.topic}: none of its topics is moved`] : [];
  const reasons = await onAll(others, async ({ topic, to, state, store }) => {
    const { stage } = (await new MoveRecords(state, store).cutover()) ?? {};
    const isSettled = call.undo ? stage === undefined : stage === 'terminated' || (stage === 'done' && !call.terminate);
    return isSettled ? [] : `${topic} is left out: its move to ${to} has begun, but this configuration lacks it`;
  });
  return reasons.flat();
}

export async function checkComplete(session: Session, topics: readonly string[]): Promise<void> {
  const late = (await findGroup(session)).moved.filter((topic) => !topics.includes(topic));
  if (late.length > 0) throw new Error(`the group has got ${listed(late)} during the cut-over, so repeat it`);
}

/** Rejects if the topics are only a part of a group that an earlier command has left unfinished. */
export async function checkWhole(session: Session, topics: readonly string[]): Promise<void> {
  const unfinishedAmong = async (names: readonly string[]) => {
    const groups = await onAll(
      names.flatMap((topic) => begunMove(session, topic) ?? []),
      async ({ topic, state, store }) => ({ topic, group: await new MoveRecords(state, store).group() }),
    );
    return groups.filter(({ group }) => isUnfinished(group));
  };
  const names = new Set((await unfinishedAmong(topics)).map(({ group }) => group?.name));
  if (names.size === 0) return;
  const others = await unfinishedAmong([...session.topics.keys()].filter((topic) => !topics.includes(topic)));
  const missing = others.filter(({ group }) => names.has(group?.name));
  if (missing.length === 0) return;
  const what = `the cut-over of ${missing[0]?.group?.name} has not ended, and also has ${listed(missing.map(({ topic }) => topic))}`;
  throw new Error(`${what}. Name all its topics. To divide the group, add --force`);
}

export function endsOf({ config, clusters }: Session, move: Moved): MoveEnds {
  const { moves = new Map(), subscriptionPrefix } = config;
  return {
    move: configuredMove(moves, move) ?? move,
    moves: () => moves,
    selection: () => config,
    from: clusterNamed(move.from, clusters),
    to: clusterNamed(move.to, clusters),
    clusters,
    subscriptionPrefix,
  };
}

export async function openMember(session: Session, topic: string): Promise<GroupMember> {
  const { call } = session;
  const move = begunMove(session, topic);
  if (move === undefined)
    throw new Error(`no move of it has begun${(await refusalOf(session, topic)) ?? `. ${HOW_MOVES_BEGIN}`}`);
  if (call.undo) return groupMember(endsOf(session, move), { isUndo: true });
  const group = await new MoveRecords(move.state, move.store).group();
  const mayBeClosed = isUnfinished(group) && group?.keepsClients === true;
  const member = await groupMember(endsOf(session, move)).catch((error: unknown) => {
    if (!mayBeClosed) throw error;
    throw new Error(`${messageOf(error)}. The address of the clients may be closed. To open it, add --undo`);
  });
  // The cut-over opens the address even if it fails.
  if (mayBeClosed) return member;
  if ((await move.state.membersOf(move.store)).length === 0)
    throw new Error(`no process runs the move${(await refusalOf(session, topic)) ?? '. Start isthmus run first'}`);
  if ((await move.state.paused(move.store)).size > 0)
    throw new Error(`the move is paused. To continue: ${call.suggest(['resume', topic])}`);
  return member;
}

/** The end of a sentence that says why the running processes refuse a move; undefined if none does. */
async function refusalOf(session: Session, topic: string): Promise<string | undefined> {
  const problems = (await session.statuses()).flatMap((status) => status.problems);
  const refusal = problems.find(({ code, place }) => code === 'moveRefused' && place.topic === topic);
  return refusal && `: ${refusal.cause}. Remedy: ${refusal.remedy}`;
}
