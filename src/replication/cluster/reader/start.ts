/** Decides where a token goes on in this store. A cursor counts only in the history in which it was made. */
import { isAfter, type SourcePosition } from '../../../modules/entry/index.js';
import { IsthmusError, show } from '../../../modules/errors.js';
import type { Layout, Segment } from '../../../modules/layout/index.js';
import { shortHash } from '../origins/index.js';
import { layoutOf, ONE_BATCH, readBatchAt, readSegment } from '../records.js';
import type { TopicFacts, TopicReads } from '../store.js';
import { tagOf } from './places.js';
import type { Finished, Token } from './token.js';

export interface Source<Data> {
  readonly name: string;
  readonly cluster: string;
  readonly reads: TopicReads<Data>;
  /** Rejects if the store belongs to a cluster of another name. */
  checkCluster(): Promise<void>;
}

export function checkOwner({ name }: Source<unknown>, token: Token, { generation }: TopicFacts): void {
  if (token.topic !== shortHash(name)) {
    throw new IsthmusError(
      'invalidArgument',
      `the token is of another topic than ${show(name)}: keep one token for each topic`,
    );
  }
  if (token.generation === undefined || token.generation === generation) return;
  const found = `the token is of generation ${token.generation} of the topic ${show(name)}, and this cluster is at generation ${generation}`;
  const remedy =
    token.generation < generation
      ? 'That topic was deleted. Read the new topic without a token'
      : 'Delete the old topic here too, or wait until this cluster has learnt the generation';
  throw new IsthmusError('invalidArgument', `${found}. ${remedy}`);
}

/** Returns the token with the cursors that are valid for these facts. The topic exists. */
export async function tokenHere<Data>(source: Source<Data>, token: Token, facts: TopicFacts): Promise<Token> {
  if (facts.life === undefined) {
    throw new IsthmusError(
      'invalidArgument',
      '`life` in the result of facts is undefined: a store with keepsTags must name its life',
    );
  }
  const here = {
    ...token,
    generation: facts.generation,
    cluster: shortHash(source.cluster),
    life: shortHash(facts.life),
  };
  if (token.cluster === here.cluster && token.life === here.life) return here;
  // Under a wrong name, the own batches of this store would count for another origin.
  await source.checkCluster();
  if (token.cluster !== here.cluster) return { ...here, cursors: new Map(), finished: undefined, hasMoved: true };

  const layout = layoutOf(facts);
  const isStillFinished = layout.segments.values().some((segment) => isWitness(segment, token.finished));
  let hasMoved = token.hasMoved || (!isStillFinished && finishedIn(layout, token.finished).length > 0);
  const cursors = new Map<number, SourcePosition>();
  for (const [segmentId, cursor] of token.cursors) {
    const segment = layout.segments.get(segmentId);
    if (segment !== undefined && (await hasCursor(source, token, segment, cursor))) cursors.set(segmentId, cursor);
    else hasMoved ||= segment !== undefined && (await hasBatchUpTo(source, segmentId, cursor));
  }
  const finished = isStillFinished ? token.finished : undefined;
  // A failover can bring back a segment that the consumer has finished, and for which the token has no cursor any more.
  const passed = new Set([...token.cursors.keys(), ...finishedIn(layout, finished)]);
  for (const segment of layout.segments.values()) {
    if (!passed.has(segment.segmentId)) hasMoved ||= await beginsWithKnown(source, token, segment);
  }
  return { ...here, cursors, finished, hasMoved };
}

export function finishedIn(layout: Layout, finished: Finished | undefined): number[] {
  if (finished === undefined) return [];
  const sealed = [...layout.segments.values()].filter(({ state }) => state === 'sealed');
  return sealed.filter(({ sealedAtEpoch }) => sealedAtEpoch <= finished.epoch).map(({ segmentId }) => segmentId);
}

/** The last change of the layout up to which all sealed segments have ended. */
export function finishedOf(layout: Layout, ended: ReadonlySet<number>): Finished | undefined {
  const sealed = [...layout.segments.values()].filter(({ state }) => state === 'sealed');
  sealed.sort((a, b) => a.sealedAtEpoch - b.sealedAtEpoch);
  const open = sealed.find(({ segmentId }) => !ended.has(segmentId));
  const last = sealed.findLast(({ sealedAtEpoch }) => open === undefined || sealedAtEpoch < open.sealedAtEpoch);
  return last && { epoch: last.sealedAtEpoch, atMs: last.sealedAtMs };
}

function isWitness({ sealedAtEpoch, sealedAtMs }: Segment, finished: Finished | undefined): boolean {
  return sealedAtEpoch === finished?.epoch && sealedAtMs === finished.atMs;
}

/** After a failover, another batch can have the position. The frontier does not include that batch. */
async function hasCursor<Data>(
  source: Source<Data>,
  { frontier }: Token,
  segment: Segment,
  cursor: SourcePosition,
): Promise<boolean> {
  const batch = await readBatchAt(source.reads, segment.segmentId, cursor);
  if (batch === undefined) return false;
  const tag = tagOf(batch, segment, source.cluster);
  return tag === undefined || frontier.includes(tag);
}

async function beginsWithKnown<Data>(source: Source<Data>, token: Token, segment: Segment): Promise<boolean> {
  const [first] = (await readSegment(source.reads, segment.segmentId, undefined, ONE_BATCH)).batches;
  if (first === undefined) return false;
  const tag = tagOf(first, segment, source.cluster);
  return tag === undefined ? token.hasUntagged && token.finished !== undefined : !token.frontier.precedes(tag);
}

/** If the retention has deleted the batch of a cursor, it has deleted the earlier batches too. */
async function hasBatchUpTo<Data>(
  { reads }: Source<Data>,
  segmentId: number,
  cursor: SourcePosition,
): Promise<boolean> {
  const [first] = (await readSegment(reads, segmentId, undefined, ONE_BATCH)).batches;
  return first !== undefined && !isAfter(first.position, cursor);
}
