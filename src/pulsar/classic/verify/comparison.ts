/**
 * Connects the comparison to a classic topic that the brokers copy themselves. The cursor of their replicator takes the place of
 * ours. No record says whether a cluster has gone back in time, so the comparison looks at the entries that it has read.
 */

import type { Layout } from '../../../modules/layout/index.js';
import { RETRY, retry } from '../../../platform/index.js';
import { type AuditEvidence, BrokerCopies, lacksPosition } from '../../../supervisor/core/comparison/index.js';
import type { AuditedTopic, CursorRecord } from '../../../supervisor/ports/index.js';
import {
  type ComparedPorts,
  createdAtMsOf,
  type ReaderOptions,
  type Spool,
  TopicReader,
  type VerifyOptions,
  type VerifyResult,
  verifyAfter,
  whyBroken,
} from '../../../supervisor/runtime/audit/index.js';
import type { Doubts } from '../decide/index.js';
import type { ReplicatedTopics, Replication } from '../ports/index.js';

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
  /** Set if messages are pending, and Pulsar's replicator has sent nothing of a partition for this time, in milliseconds. */
  readonly replicatorStillMs?: number;
}

export interface ClassicOptions {
  readonly sinceMs?: number | undefined;
  readonly audited?: AuditEvidence | undefined;
  /** Present in a repair. */
  readonly doubts?: Doubts | undefined;
  /** Called with each reading of the source's cursors. */
  readonly onCursors?: ((facts: Replication | undefined) => void) | undefined;
}

/** Rejects if the copies cannot have the name `from`, or if the destination lacks the topic. */
export async function classicPorts(
  { topic, from, to, source, destination }: ClassicDirection,
  { clock, signal, sinceMs, audited, doubts, onCursors }: ReaderOptions & ClassicOptions,
): Promise<ComparedPorts & { readonly oldVersion: string | undefined }> {
  const factsOn = (cluster: ReplicatedTopics) => factsOf(cluster, topic, { clock, signal });
  const [version, copy] = await Promise.all([versionOf(source, from, { clock, signal }), factsOn(destination)]);
  if (copy === undefined) throw new Error(`${to} lacks the topic`);
  const isOld = lacksPosition(version);
  const load = async () => {
    const facts = await factsOn(source);
    onCursors?.(facts);
    return cursorsIn(facts, to);
  };
  const copies = destination.audited(topic);
  return {
    ...{ source: source.audited(topic), destination: doubts?.period ? readInFull(copies) : copies, cursors: { load } },
    brokerCopies: new BrokerCopies(from, { isOld, sinceMs, audited, doubts }),
    floors: copy.floors,
    oldVersion: isOld ? version : undefined,
  };
}

/** A comparison of recent messages takes the entries that it has not read for deleted. Their originals must not be sent again. */
function readInFull(topic: AuditedTopic): AuditedTopic {
  return { ...topic, placeBefore: async () => undefined };
}

export function factsOf(cluster: ReplicatedTopics, topic: string, { clock, signal }: ReaderOptions, known?: Layout) {
  return retry(() => cluster.replication(topic, known), RETRY.command, { clock, signal });
}

/** Empty if it is hidden from isthmus. Rejects if the copies cannot have the name `from`. */
export async function versionOf(
  source: ReplicatedTopics,
  from: string,
  timing: Pick<ReaderOptions, 'clock' | 'signal'>,
): Promise<string> {
  const { version = '', clusters = [from] } = await retry(() => source.brokers(), RETRY.command, timing);
  if (clusters.includes(from)) return version;
  throw new Error(`the brokers of ${from} know only the clusters ${clusters.join(', ')}: give it its name in Pulsar`);
}

export function cursorsIn(facts: Replication | undefined, to: string): ReadonlyMap<number, CursorRecord> {
  const empty: CursorRecord = { session: 0, drained: false, skipped: [], checkpoints: new Map() };
  const cursors = facts?.cursors.get(to) ?? [];
  return new Map(Array.from(cursors, ([partition, settled]) => [partition, { ...empty, ...(settled && { settled }) }]));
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
  const hasOtherDoubt = options.sinceMs !== undefined && result.holdsSinceMs !== undefined;
  return isEmpty && !hasOtherDoubt ? { ...result, doubtCode: 'emptySource' } : result;
}

export function noMessageText(cluster: string): string {
  return `${cluster} stores no message of the topic`;
}
