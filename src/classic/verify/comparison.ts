/**
 * Connects the comparison to a classic topic that the brokers copy themselves. The cursor of their replicator takes the place of
 * ours. No record says whether a cluster has gone back in time, so the comparison looks at the entries that it has read.
 */
import {
  type AuditEvidence,
  type AuditProgress,
  BrokerCopies,
  lacksPosition,
  lacksPositionText,
} from '../../core/comparison/index.js';
import { earliest, hasReached, later, type SegmentPlace, type SourcePosition } from '../../core/entry/index.js';
import { RETRY, retry } from '../../platform/index.js';
import type { CursorRecord } from '../../ports/index.js';
import type { AuditorOptions, ComparedPorts, KeepingPorts, Spool } from '../../runtime/audit/index.js';
import {
  createdAtMsOf,
  type ReaderOptions,
  TopicReader,
  type VerifyOptions,
  type VerifyResult,
  verifyAfter,
  whyBroken,
} from '../../runtime/audit/index.js';
import type { ReplicatedTopics } from '../ports/index.js';
import { keepersOf } from '../topics/index.js';

export interface ClassicDirection {
  readonly topic: string;
  readonly from: string;
  readonly to: string;
  readonly source: ReplicatedTopics;
  readonly destination: ReplicatedTopics;
}

export interface ClassicResult extends VerifyResult {
  /** Set if the only doubt is that the source stores no message. */
  readonly doubtCode?: 'emptySource' | undefined;
}

/** Rejects if the copies cannot have the name `from`, or if the destination lacks the topic. */
export async function classicPorts(
  { topic, from, to, source, destination }: ClassicDirection,
  {
    clock,
    signal,
    sinceMs,
    audited,
  }: ReaderOptions & { readonly sinceMs?: number | undefined; readonly audited?: AuditEvidence | undefined },
): Promise<ComparedPorts & { readonly oldVersion: string | undefined }> {
  const factsOn = (cluster: ReplicatedTopics) =>
    retry(() => cluster.replication(topic), RETRY.command, { clock, signal });
  const [{ version = '', clusters = [from] }, copy] = await Promise.all([source.brokers(), factsOn(destination)]);
  if (!clusters.includes(from))
    throw new Error(`the brokers of ${from} know only the clusters ${clusters.join(', ')}: give it its name in Pulsar`);
  if (copy === undefined) throw new Error(`${to} lacks the topic`);
  const isOld = lacksPosition(version);
  const load = async () => {
    const cursors = (await factsOn(source))?.cursors.get(to) ?? [];
    const empty: CursorRecord = { session: 0, drained: false, skipped: [], checkpoints: new Map() };
    return new Map(
      Array.from(cursors, ([partition, settled]) => [partition, { ...empty, ...(settled && { settled }) }]),
    );
  };
  return {
    ...{ source: source.audited(topic), destination: destination.audited(topic), cursors: { load } },
    brokerCopies: new BrokerCopies(from, { isOld, sinceMs, audited }),
    floors: copy.floors,
    oldVersion: isOld ? version : undefined,
  };
}

/** Rejects if a topic is created again or restored meanwhile, because the differences then mean nothing. */
export async function verifyClassic(
  ports: ComparedPorts,
  options: VerifyOptions,
  spool?: Spool,
): Promise<ClassicResult> {
  let isEmpty = false;
  const created = async (side: 'source' | 'destination') =>
    createdAtMsOf(await new TopicReader(ports[side], options).layout());
  const [source, destination] = await Promise.all([created('source'), created('destination')]);
  const { result, bookmark } = await verifyAfter((await spool?.around(ports, options)) ?? ports, options, undefined, {
    async findDoubt(_, { compared, notCompared }) {
      isEmpty = compared === 0 && notCompared.every(({ reason }) => reason === 'gone');
      return isEmpty ? noMessageText(ports.source.cluster) : undefined;
    },
  });
  const reasons = await Promise.all([
    whyBroken(ports.source, { createdAtMs: source, witnesses: bookmark.source }, options),
    whyBroken(ports.destination, { createdAtMs: destination, witnesses: bookmark.destination }, options),
  ]);
  for (const reason of reasons) if (reason !== undefined) throw new Error(`${reason}. Repeat the command`);
  return isEmpty ? { ...result, doubtCode: 'emptySource' } : result;
}

export function noMessageText(cluster: string): string {
  return `${cluster} stores no message of the topic`;
}

/** Brokers delete by default what is replicated and consumed. So this audit keeps what it has not compared, and what a repair needs. */
export async function classicAuditPorts(direction: ClassicDirection, options: ReaderOptions): Promise<KeepingPorts> {
  const { topic, from } = direction;
  const { oldVersion, ...ports } = await classicPorts(direction, options);
  if (oldVersion !== undefined) throw new Error(lacksPositionText(from, oldVersion));
  const keep = async ({ source, destination, gaps = [] }: AuditProgress, isCut: boolean) => {
    for (const side of ['source', 'destination'] as const) {
      const keeps = Array.from((await ports[side].layout()).segments, ([id, segment]) => {
        const { copiesAfter, resume } = destination.get(id) ?? {};
        // While the replicator stands still, `copiesAfter` can stand still too.
        const after = side === 'source' ? source.get(id)?.after : isCut ? later(copiesAfter, resume) : copiesAfter;
        options.signal.throwIfAborted();
        const holds = gaps
          .filter(({ partition }) => partition === id)
          .flatMap((gap): Hold | [] => (side === 'source' ? gap : (gap.copies ?? [])));
        const keepAfter = (place: SourcePosition | undefined) =>
          direction[side].keep(topic, keepersOf(direction)[side], segment, place);
        return after === 'end' || release(keepAfter, after, holds);
      });
      await Promise.all(keeps);
    }
  };
  return { ...ports, store: direction.destination.auditStore(topic, from), keep };
}

/** The entries after a place are needed. Without `last`, they are useless once the first of them is given up. */
interface Hold {
  readonly after: SegmentPlace;
  readonly last?: SourcePosition;
}

/** Moves a subscription to `upTo`, or to the first hold that a quota or an expiry has not moved it past. */
async function release(
  keepAfter: (place: SourcePosition | undefined) => Promise<SourcePosition | undefined>,
  upTo: SourcePosition | undefined,
  holds: readonly Hold[],
): Promise<void> {
  const stood = holds.length === 0 ? undefined : await keepAfter(undefined);
  const kept = holds.filter(({ after, last }) => (last ? !hasReached(stood, last) : hasReached(after, stood)));
  await keepAfter(kept.reduce((place, { after }) => (after === 'end' ? place : earliest(place, after)), upTo));
}

export function classicIdleCheck(direction: ClassicDirection): NonNullable<AuditorOptions['idle']> {
  const { topic, from } = direction;
  const stateOf = async (side: 'source' | 'destination') => {
    const facts = await direction[side].replication(topic);
    if (facts === undefined) return undefined;
    const { layout, floors, ends, keepers } = facts;
    const partitions = Array.from(layout.segments.keys(), (id) => [floors.get(id), ends.get(id)]);
    return [createdAtMsOf(layout), partitions, keepers.get(keepersOf(direction)[side])];
  };
  return {
    store: direction.destination.auditStore(topic, from),
    async fingerprint() {
      const states = await Promise.all([stateOf('source'), stateOf('destination')]);
      return JSON.stringify(states, (_, value) => (typeof value === 'bigint' ? String(value) : value));
    },
  };
}
