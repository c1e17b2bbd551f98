/** Carries the compacted view of a classic source: the last message of each key, also where the log has deleted it. */
import { formatSourcePosition, parseSourcePosition, type SourcePosition } from '../../../modules/entry/index.js';
import { IsthmusError, isRecord } from '../../../modules/errors.js';
import type { DirectionConnection } from '../../../supervisor/ports/index.js';
import { COMPACTION, isClassic } from '../admin/index.js';
import type { AuditedCluster } from '../connection/index.js';
import { deletedUpTo } from '../reading/index.js';
import { segmentTopicsOf } from '../subscriptions/index.js';
import type { DirectionNames } from '../topic/index.js';
import { required, topicRequests } from '../topic/index.js';
import { type CompactedPartition, hasPassedView, withCompactedView } from './compacted-source.js';
import { type FoundTopic, firstPages } from './topics.js';

/** The kind of the record of a move that says where the compacted view of each partition ends. */
const RECORD = 'compacted';

interface End {
  readonly cluster: AuditedCluster;
  /** The name with `topic://` or `persistent://`. */
  readonly topic: string;
}

export class CompactedView {
  private readonly readerName: string;

  constructor(
    private readonly from: End,
    private readonly to: End,
    private readonly names: Pick<DirectionNames, 'store' | 'subscription'>,
  ) {
    this.readerName = `${names.subscription}.compacted`;
  }

  /**
   * Records where the log of each partition begins. Call this for a new move, once the source keeps its entries. A destination with
   * copies gets no view, because old values would overwrite them.
   */
  async begin(destination: FoundTopic): Promise<void> {
    const { from, to, readerName } = this;
    if (!(await this.isCompacted())) return;
    for await (const _ of firstPages(to.cluster, destination, readerName)) return;
    const ends: Record<number, string> = {};
    for (const [segmentId, partition] of await segmentTopicsOf(clientsOf(from))) {
      const end = await deletedUpTo({ client: from.cluster.client, topic: partition, readerName });
      if (end !== undefined) ends[segmentId] = formatSourcePosition(end);
    }
    await to.cluster.state.writeMove(this.names.store, RECORD, { ends });
  }

  /** Makes the source of a connection read the view before the log. */
  async connect(connect: () => Promise<DirectionConnection>): Promise<DirectionConnection> {
    const { from, readerName } = this;
    const ends = await this.ends();
    if (ends.size === 0) return connect();
    const partitions = new Map<number, CompactedPartition>();
    for (const [segmentId, topic] of await segmentTopicsOf(clientsOf(from))) {
      const end = ends.get(segmentId);
      if (end !== undefined) partitions.set(segmentId, { topic, end });
    }
    const connection = await connect();
    const { source, cursors, close } = connection;
    const view = withCompactedView(source, { client: from.cluster.client, cursors, readerName, partitions });
    return Object.assign(connection, { source: view.source, close: () => Promise.all([view.close(), close?.()]) });
  }

  /** Undefined if the view is copied. */
  async whyUncopied(): Promise<string | undefined> {
    const [ends, cursors] = await Promise.all([this.ends(), this.to.cluster.state.cursors(this.names.store).load()]);
    const [segmentId] = [...ends].find(([id, end]) => !hasPassedView(cursors.get(id), end)) ?? [];
    if (segmentId === undefined) return undefined;
    return `the move has not copied the compacted view of partition ${segmentId} yet. Repeat the cut-over when its backlog is 0`;
  }

  /** Throws unless the view is copied. Then lets the destination compact its copies, and keep them until it has. */
  async finish(): Promise<void> {
    const { cluster, topic } = this.to;
    const [reason, isCompacted] = await Promise.all([this.whyUncopied(), isClassic(topic) && this.isCompacted()]);
    if (reason !== undefined) throw new IsthmusError('invalidOperation', reason);
    if (!isCompacted) return;
    await topicRequests(cluster.admin, topic).ensureSubscription(COMPACTION);
    // Without this compaction, the destination still has every key. So a refusal is no reason to stop.
    await cluster.admin.classic.compact(topic);
  }

  private async isCompacted(): Promise<boolean> {
    const { cluster, topic } = this.from;
    return isClassic(topic) && required(await cluster.admin.subscriptions(topic), topic).has(COMPACTION);
  }

  private async ends(): Promise<ReadonlyMap<number, SourcePosition>> {
    const record = await this.to.cluster.state.loadMove(this.names.store, RECORD);
    const ends = isRecord(record) && isRecord(record.ends) ? Object.entries(record.ends) : [];
    return new Map(ends.map(([segmentId, text]) => [Number(segmentId), parseSourcePosition(String(text))]));
  }
}

function clientsOf({ cluster: { client, admin }, topic }: End) {
  return { client, admin, topic };
}
