/** The metadata of a topic: its id, and the leader of each partition. */

export interface Address {
  readonly host: string;
  readonly port: number;
}

export interface Leader {
  /** It is undefined while the partition has no leader. */
  readonly address: Address | undefined;
  readonly epoch: number;
}

export interface TopicLayout {
  readonly topicId: string;
  /** By the number of the partition. */
  readonly leaders: readonly Leader[];
}

export function nameOf({ host, port }: Address): string {
  return `${host}:${port}`;
}

/** A broker that has lost its controller still responds, with old leaders. So the higher epoch wins, and no partition goes. */
export function newerOf(known: TopicLayout, found: TopicLayout): TopicLayout {
  if (known.topicId !== found.topicId) return found;
  const leaders = [...known.leaders];
  for (const [partition, leader] of found.leaders.entries()) {
    if (leader.epoch >= (leaders[partition]?.epoch ?? -1)) leaders[partition] = leader;
  }
  return { topicId: known.topicId, leaders };
}
