/**
 * Says which messages of the source a comparison leaves out. These rules are written apart from those of the replicator, and every
 * message is counted, so that a wrong rule or a wrong cluster name shows.
 */
import type { Entry } from '../../../modules/entry/index.js';

/** Why messages of the source were not compared. */
export type NotComparedReason =
  /** They are copies from the destination. */
  | 'fromDestination'
  /** They are copies from a third cluster, which has to send them to the destination itself. */
  | 'fromOtherCluster'
  /** Their producer has listed the clusters to which they may go, and the destination is not among them. */
  | 'restricted'
  /** They were published before the time `sinceMs`. */
  | 'older'
  /** They are chunks of a message whose other chunks are not among the compared entries. */
  | 'incomplete'
  /** Their entry cannot be read, or with `clusters`, their copies may be among those that lack the source position. */
  | 'unreadable'
  /** The cursor has not reached them. */
  | 'pending'
  /** They have no copy, and are older than the message TTL. */
  | 'expired'
  /** They have no copy, and an operator has skipped them. */
  | 'skipped'
  /** They have no copy, and the destination may have deleted it. */
  | 'deleted'
  /** They have a copy, and the source has deleted them. */
  | 'gone';

/** Messages of the source that a comparison has left out, with the reason. */
export interface NotCompared {
  readonly reason: NotComparedReason;
  readonly messages: number;
  /** The origin for `fromOtherCluster` and `unreadable`, and the producer's list for `restricted`. */
  readonly clusters?: readonly string[];
}

export interface LeftOutOptions {
  readonly to: string;
  /** The names under which a producer may list the destination. Default: only the name of its cluster. */
  readonly toNames?: readonly string[] | undefined;
  /** Messages that were published before this time are left out. */
  readonly sinceMs?: number | undefined;
  /** True for a move, which leaves out no message because of its origin or its list of clusters. */
  readonly isMove?: boolean | undefined;
}

type Cause = Omit<NotCompared, 'messages'>;

export function whyLeftOut(
  entry: Entry,
  { to, toNames = [to], sinceMs = 0, isMove }: LeftOutOptions,
): Cause | undefined {
  const { replicatedFrom, replicateTo } = entry.metadata;
  if (entry.publishedAtMs < sinceMs) return { reason: 'older' };
  if (isMove) return undefined;
  if (replicatedFrom === to) return { reason: 'fromDestination' };
  if (replicatedFrom !== undefined) return { reason: 'fromOtherCluster', clusters: [replicatedFrom] };
  const isListed = replicateTo.length === 0 || replicateTo.some((name) => toNames.includes(name));
  return isListed ? undefined : { reason: 'restricted', clusters: replicateTo };
}

/** Producers choose the lists of clusters. Beyond this number of causes, messages are counted only by their reason. */
const MAX_CAUSES = 20;

export class LeftOut {
  private readonly byCause = new Map<string, NotCompared>();

  get list(): readonly NotCompared[] {
    return [...this.byCause.values()];
  }

  add(cause: Cause, messages: number): void {
    const { reason, clusters } = cause;
    const key = clusters === undefined ? reason : JSON.stringify([reason, clusters]);
    const known = this.byCause.get(key);
    if (known === undefined && clusters !== undefined && this.byCause.size >= MAX_CAUSES)
      this.add({ reason }, messages);
    else this.byCause.set(key, { ...cause, messages: (known?.messages ?? 0) + messages });
  }
}
