/** The metadata of a topic: its cluster, its id, and the leader of each partition. */

export interface Address {
  readonly host: string;
  readonly port: number;
}

export interface Leader {
  /** It is undefined while the partition has no leader. */
  readonly address: Address | undefined;
  readonly epoch: number;
  /** The responses in a row that have had a lower epoch. */
  readonly doubt?: { readonly responses: number; readonly sinceMs: number };
}

export interface TopicLayout {
  readonly clusterId: string;
  readonly topicId: string;
  /** By the number of the partition. */
  readonly leaders: readonly Leader[];
}

export function nameOf({ host, port }: Address): string {
  return `${host}:${port}`;
}

/** Brokers are asked in turn. If they name only lower epochs so often and for so long, the cluster was restored. */
const LASTING = { responses: 5, ms: 20_000 };

/**
 * A broker that has lost its controller still responds, with old leaders. So no partition goes, and a lower epoch wins
 * only if it lasts.
 */
export function newerOf(known: TopicLayout, found: TopicLayout, nowMs: number): TopicLayout {
  if (known.topicId !== found.topicId || known.clusterId !== found.clusterId) return found;
  const leaders = [...known.leaders];
  for (const [partition, leader] of found.leaders.entries())
    leaders[partition] = newerLeader(leaders[partition], leader, nowMs);
  return { ...found, leaders };
}

function newerLeader(known: Leader | undefined, found: Leader, nowMs: number): Leader {
  if (known === undefined || found.epoch >= known.epoch) return found;
  const doubt = { responses: (known.doubt?.responses ?? 0) + 1, sinceMs: known.doubt?.sinceMs ?? nowMs };
  return doubt.responses >= LASTING.responses && nowMs - doubt.sinceMs >= LASTING.ms ? found : { ...known, doubt };
}
