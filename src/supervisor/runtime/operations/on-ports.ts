/** The operations for clusters that have only the ports of their topics. */

import { IsthmusError, show } from '../../../modules/errors.js';
import type { Layout } from '../../../modules/layout/index.js';
import { withSignals } from '../../../platform/index.js';
import { recordAfter, recordOf, resetChanges, TOPIC_ID } from '../../core/replication/index.js';
import type {
  AuditPorts,
  Clock,
  CursorStore,
  RepairPorts,
  SupervisedCluster,
  SupervisedTopic,
} from '../../ports/index.js';
import type { KeptBacklog, NamedDirection, Operations, StoredDirection } from '../../ports/private/index.js';
import { currentLayout } from '../current-layout.js';
import { replicatedUpTo, withoutKept } from '../restores/kept-entries.js';
import { type Source, withCapabilities } from '../source.js';
import { checkOnPorts } from './check-ports.js';
import { withTopic } from './with-topic.js';

export interface PortContext {
  readonly clusters: ReadonlyMap<string, SupervisedCluster>;
  readonly clock: Clock;
  readonly signal: AbortSignal;
  /** Runs `work` while this process leads a cluster. No other process replicates from that cluster then. */
  asLeader<T>(cluster: SupervisedCluster, work: () => Promise<T>): Promise<T>;
}

export function operationsOnPorts(context: PortContext): Operations {
  const { clusters, signal } = context;
  const direction = (named: NamedDirection) => new DirectionOnPorts(context, named);
  const canRead = async (topic: string, from: string) => {
    const cluster = clusters.get(from);
    return cluster !== undefined && withTopic(cluster, topic, signal, async (ports) => ports.source !== undefined);
  };
  const storedTo = async (topic: string, to: string) => {
    const found: NamedDirection[] = [];
    for (const from of clusters.keys()) {
      if (from === to || !(await canRead(topic, from))) continue;
      if ((await direction({ topic, from, to }).backlog()) !== 'none') found.push({ topic, from, to });
    }
    return found;
  };
  return {
    clusters: [...clusters.keys()],
    canRead,
    directionsOf: async (topic) => (await Promise.all(Array.from(clusters.keys(), (to) => storedTo(topic, to)))).flat(),
    directionsToLost: storedTo,
    direction,
    allowAutomaticMerges: async () => false,
    check: (selection) => checkOnPorts(selection, context),
  };
}

interface Ends {
  readonly source: SupervisedTopic;
  /** Undefined if that cluster is lost. */
  readonly destination: SupervisedTopic | undefined;
}

class DirectionOnPorts implements StoredDirection {
  private readonly from: SupervisedCluster;
  private readonly to: SupervisedCluster | undefined;

  constructor(
    private readonly context: PortContext,
    private readonly named: NamedDirection,
  ) {
    const from = context.clusters.get(named.from);
    if (from === undefined || named.as !== undefined) {
      throw new IsthmusError('invalidOperation', `cluster ${show(named.from)} has no ports for this operation`);
    }
    this.from = from;
    this.to = context.clusters.get(named.to);
  }

  backlog(): Promise<KeptBacklog> {
    return this.withEnds(async ({ source: ports }) => {
      const records = await this.cursors(ports).load();
      const hasCursors = records.size > 0;
      // Do not use the source of a direction that does not exist, because that may create its subscription.
      const backlogs = await (ports.backlogs?.(this.named.to) ?? (hasCursors ? this.backlogsOf(ports) : new Map()));
      if (backlogs.size === 0 && !hasCursors) return 'none';
      const waiting = await withoutKept(backlogs, records, () => this.source(ports));
      return [...waiting.values()].reduce((sum, one) => sum + one, 0);
    });
  }

  private async backlogsOf(ports: SupervisedTopic): Promise<ReadonlyMap<number, number>> {
    const source = this.source(ports);
    const ids = [...(await this.layoutOf(source)).segments.keys()];
    return new Map(await Promise.all(ids.map(async (id) => [id, await source.backlog(id)] as const)));
  }

  async isRunning(): Promise<undefined> {
    return undefined;
  }

  compare<T>(compare: (ports: AuditPorts, repair: RepairPorts | undefined) => Promise<T>): Promise<T> {
    return this.withEnds(async ({ source, destination }) => {
      if (source.audit === undefined || destination === undefined) throw this.lacks('audit');
      return compare(await source.audit(destination, this.named.to), destination.repair?.());
    });
  }

  withCursors<T>(work: (cursors: CursorStore) => Promise<T>): Promise<T> {
    return this.withEnds(({ source }) => work(this.cursors(source)));
  }

  whileHalted<T>(work: () => Promise<T>): Promise<T> {
    return this.context.asLeader(this.from, work);
  }

  reset(start?: 'earliest' | 'latest'): Promise<void> {
    return this.withEnds(async ({ source: ports, destination }) => {
      const cursors = this.cursors(ports);
      await destination?.remote?.(this.named.from).pin?.remove();
      if (start === 'earliest') await this.source(ports).release();
      // Reading the layout of a new source also creates its subscription again.
      const source = this.source(ports);
      const layout = await this.layoutOf(source);
      const records = await cursors.load();
      const changes = new Map(resetChanges(records));
      const session = changes.get(TOPIC_ID)?.session ?? 1;
      // Store the start, because a replicator without cursors takes acknowledged entries for lost ones, or obeys `startAt`.
      for (const segment of layout.segments.values()) {
        const { segmentId } = segment;
        const record = start === 'earliest' ? undefined : recordOf(segment, records);
        const replicated = async () =>
          replicatedUpTo(source, segmentId, record, await source.acknowledged(segmentId, { isStart: true }));
        const settled =
          start === 'latest'
            ? await source.lastPosition(segmentId)
            : ((await replicated()) ?? (await source.retention.deletedUpTo(segmentId)));
        const drained = start === 'latest' && segment.state === 'sealed';
        changes.set(segmentId, { ...recordAfter(segment, settled), drained, session });
      }
      if ((await cursors.write(changes)).type === 'fenced') {
        throw new IsthmusError('invalidState', 'another process has started to replicate during the reset. Repeat it');
      }
    });
  }

  async untilLeft(): Promise<void> {}

  remove(): Promise<void> {
    const { topic, from, to } = this.named;
    return this.whileHalted(() =>
      this.withEnds(async ({ source, destination }) => {
        await destination?.remote?.(from).pin?.remove();
        if (destination?.audited) await (await source.audit?.(destination, to))?.store.save(undefined);
        const failovers = this.to?.subscriptions?.(topic).failoversFrom(from);
        for (const name of (await failovers?.load())?.keys() ?? []) await failovers?.write(name, undefined);
        await this.source(source).release();
        // The cursors go last: after a failure, the next call needs them to find this direction.
        const cursors = this.cursors(source);
        await cursors.write(new Map(Array.from((await cursors.load()).keys(), (id) => [id, undefined])));
      }),
    );
  }

  private withEnds<T>(work: (ends: Ends) => Promise<T>): Promise<T> {
    const { from, to } = this;
    const { topic } = this.named;
    return withSignals([this.context.signal], (signal) =>
      withTopic(from, topic, signal, (source) =>
        to === undefined
          ? work({ source, destination: undefined })
          : withTopic(to, topic, signal, (destination) => work({ source, destination })),
      ),
    );
  }

  private source(ports: SupervisedTopic): Source {
    if (ports.source === undefined) throw this.lacks('source');
    return withCapabilities(ports.source(this.named.to));
  }

  private cursors(ports: SupervisedTopic): CursorStore {
    if (ports.cursors === undefined) throw this.lacks('cursors');
    return ports.cursors(this.named.to);
  }

  private layoutOf(source: Source): Promise<Layout> {
    return currentLayout((signal) => source.layouts(signal), this.context.signal);
  }

  private lacks(port: keyof SupervisedTopic): IsthmusError {
    return new IsthmusError('invalidOperation', `the topic on ${this.named.from} has no \`${port}\``);
  }
}
