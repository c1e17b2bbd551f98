/** The watches on one connection: of the layout of a topic, and of the topics in a namespace. */
import type { Body, Connection } from './connection.js';
import { partsOf, type Segment } from './disk.js';
import { CODE } from './refusal.js';

export class WatchCommands {
  /** For each watch, the function that ends it. */
  private readonly watches = new Map<bigint, () => void>();

  constructor(private readonly connection: Connection) {}

  /** A watch gets no notification that its topic is deleted. It gets the layout of the next topic with that name. */
  watchLayout({ sessionId, topic: name }: Body<'layoutLookup'>): void {
    const { connection } = this;
    const { topic } = partsOf(name);
    const push = () => {
      const layout = connection.broker.disk.scalables.get(topic);
      if (layout === undefined) return;
      const dag = { epoch: BigInt(layout.epoch), segments: [...layout.segments.values()].map(onWire) };
      connection.write({ layoutUpdate: { sessionId, dag } });
    };
    if (!connection.may(name)) {
      return connection.write({
        layoutUpdate: { sessionId, error: CODE.authorization, message: 'Client is not authorized' },
      });
    }
    if (!connection.broker.disk.scalables.has(topic)) {
      const message = `Scalable topic not found: ${name}`;
      return connection.write({ layoutUpdate: { sessionId, error: CODE.topicNotFound, message } });
    }
    this.add(sessionId, (changed) => changed === topic && push());
    push();
  }

  watchTopics({ watchId, namespace }: Body<'watchTopics'>): void {
    const { connection } = this;
    const list = () =>
      [...connection.broker.disk.scalables.keys()].flatMap((one) =>
        partsOf(one).namespace === namespace ? `topic://${one}` : [],
      );
    let known = list();
    connection.write({ watchTopicsUpdate: { watchId, snapshot: { topics: known } } });
    this.add(watchId, () => {
      const [before, now] = [known, list()];
      const [added, removed] = [now.filter((one) => !before.includes(one)), before.filter((one) => !now.includes(one))];
      known = now;
      if (added.length + removed.length > 0)
        connection.write({ watchTopicsUpdate: { watchId, diff: { added, removed } } });
    });
  }

  close(id: bigint): void {
    this.watches.get(id)?.();
    this.watches.delete(id);
  }

  closeAll(): void {
    for (const id of [...this.watches.keys()]) this.close(id);
  }

  private add(id: bigint, watcher: (topic: string) => void): void {
    const { watchers } = this.connection.broker.controller;
    watchers.add(watcher);
    this.watches.set(id, () => watchers.delete(watcher));
  }
}

function onWire(segment: Segment) {
  const isSealed = segment.state === 'SEALED';
  return {
    segmentId: BigInt(segment.segmentId),
    hashStart: segment.hashRange.start,
    hashEnd: segment.hashRange.end,
    state: Number(isSealed),
    parentIds: segment.parentIds.map(BigInt),
    childIds: segment.childIds.map(BigInt),
    createdAtEpoch: BigInt(segment.createdAtEpoch),
    createdAtMs: BigInt(segment.createdAtMs),
    ...(isSealed && { sealedAtEpoch: BigInt(segment.sealedAtEpoch), sealedAtMs: BigInt(segment.sealedAtMs) }),
    entryBucketSplits: segment.entryBucketSplits,
    ...(segment.legacyTopicName !== undefined && { legacyTopicName: segment.legacyTopicName }),
  };
}
